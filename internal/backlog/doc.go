// Package backlog starts deferrable work, such as logins, only as fast as a cluster finishes the
// work that it has accepted. People who are connected keep their latency, and newcomers wait.
//
// A Gate admits a batch, measures how long new work now waits in the queues, and sizes the next
// batch by that delay. It has no fixed rate, so it fits any machine and any cost of a login.
package backlog
