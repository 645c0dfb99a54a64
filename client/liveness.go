package client

import "time"

// The kernel of a hung node keeps its connections open, so the client asks the node itself.
const (
	// pingAfter, minPongWait and the first back-off add up to less than 10 s.
	pingAfter   = 5 * time.Second
	minPongWait = 3 * time.Second
	// A node may send updates and hear nothing. These two apply while frames arrive that are no
	// replies. They add up to less than the 28 s after which the node shows the device as gone.
	pingAfterReply = 10 * time.Second
	deafPongWait   = 12 * time.Second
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
	replied   time.Time // when the node last showed that it hears the client
	pinged    time.Time // zero: no ping is unanswered
	slowest   time.Duration
	slowestAt time.Time
}

// reply notes the answer to a frame of the client. Any such answer counts as the pong.
func (v *liveness) reply(now time.Time) {
	if took := now.Sub(v.pinged); !v.pinged.IsZero() && took > v.recent(now) {
		v.slowest, v.slowestAt = took, now
	}
	v.replied, v.pinged = now, time.Time{}
}

// recent returns the longest time that a pong has taken within pongMemory.
func (v *liveness) recent(now time.Time) time.Duration {
	if now.Sub(v.slowestAt) >= pongMemory {
		return 0
	}
	return v.slowest
}

// pingAt returns when the next ping is due.
func (v *liveness) pingAt() time.Time {
	return v.heard.Add(min(pingAfter, v.replied.Sub(v.heard)+pingAfterReply))
}

// deadline returns when the node is given up. No silence may last longer than limit.
func (v *liveness) deadline(limit time.Duration) time.Time {
	if v.pinged.IsZero() {
		return v.heard.Add(limit)
	}
	wait := max(minPongWait, pongWaitFactor*v.recent(v.pinged))
	pinged := v.pinged.Sub(v.heard)
	return v.heard.Add(min(limit, max(pinged, pingAfter)+wait, pinged+max(deafPongWait, wait)))
}
