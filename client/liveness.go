package client

import "time"

// The kernel of a hung node keeps its connections open, so the client asks the node itself.
// pingAfter, minPongWait and the first back-off add up to less than 10 s.
const (
	pingAfter   = 5 * time.Second
	minPongWait = 3 * time.Second
	// pongWaitFactor is the ratio of the wait for a pong to the slowest recent one. It keeps the
	// client with a node that is busy or far away.
	pongWaitFactor = 4
	// pongMemory is how long a slow pong extends the wait.
	pongMemory = time.Minute
)

// liveness decides when a node is pinged, and when it is given up.
type liveness struct {
	heard     time.Time
	heardWall time.Time // the same by the wall clock, which goes on while the machine sleeps
	pinged    time.Time // zero: no ping is unanswered
	slowest   time.Duration
	slowestAt time.Time
}

// hear notes a frame. Any frame answers a ping.
func (v *liveness) hear(now time.Time) {
	if took := now.Sub(v.pinged); !v.pinged.IsZero() && took > v.recent(now) {
		v.slowest, v.slowestAt = took, now
	}
	v.heard, v.heardWall, v.pinged = now, now.Round(0), time.Time{}
}

// recent returns the longest time that a pong has taken within pongMemory.
func (v *liveness) recent(now time.Time) time.Duration {
	if now.Sub(v.slowestAt) >= pongMemory {
		return 0
	}
	return v.slowest
}

// deadline returns when the node is given up. No silence may last longer than limit.
func (v *liveness) deadline(limit time.Duration) time.Time {
	if v.pinged.IsZero() {
		return v.heard.Add(limit)
	}
	wait := max(minPongWait, pongWaitFactor*v.recent(v.pinged))
	return v.heard.Add(min(limit, v.pinged.Sub(v.heard)+wait))
}
