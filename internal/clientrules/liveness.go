package clientrules

import "time"

const (
	// PingAfter is the default of the silence after which a client pings. With it a client leaves a silent node within
	// 10 s, which include the wait for the pong and the first back-off.
	PingAfter = 5 * time.Second
	// MaxPingAfter is the longest such silence. With the longest wait for a pong it adds up to less than 28 s.
	MaxPingAfter = 15 * time.Second
	// moveTime covers the wait for a pong, the first back-off and a login at another node.
	moveTime = 5 * time.Second
)

// PingIntervals returns the silence after which an active client should ping, and one that nobody is looking at. Both let
// the client leave a hung node within the tenant's grace period, unless that is too short even for PingAfter.
func PingIntervals(configured, grace time.Duration) (active, idle time.Duration) {
	idle = min(max(grace-moveTime, min(configured, PingAfter)), MaxPingAfter)
	return min(configured, idle), idle
}

// PingAfterReply is the longest time for which a client takes updates as a sign of life. It then pings, because a node may
// send without receiving.
const PingAfterReply = 10 * time.Second

// LongestPingInterval returns the longest time between two pings of a client that is not quiet, whatever a node is set to.
func LongestPingInterval(grace time.Duration) time.Duration {
	_, idle := PingIntervals(MaxPingAfter, grace)
	return max(idle, PingAfterReply)
}
