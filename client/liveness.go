package client

import "time"

// Timing of pings. The client must ping, because the kernel of a hung node keeps its connections open.
const (
	// pingAfter, minPongWait and the first back-off add up to less than 10 s.
	pingAfter   = 5 * time.Second
	minPongWait = 3 * time.Second
	// These two apply while the node sends updates but no replies, so it may not be receiving. Their sum is below the
	// 28 s after which the node shows the device as gone.
	pingAfterReply = 10 * time.Second
	deafPongWait   = 12 * time.Second
	// pongWaitFactor is the ratio of the wait for a pong to the slowest recent one. It keeps the
	// client with a node that is busy or far away.
	pongWaitFactor = 4
	// pongMemory is how long a slow pong extends the wait.
	pongMemory = time.Minute
)

// liveness decides when to ping a node and when to give up on it.
type liveness struct {
	heard     time.Time
	heardWall time.Time // heard by the wall clock, which keeps running while the machine sleeps
	replied   time.Time // time of the node's last reply to a frame of the client
	pinged    time.Time // time of the unanswered ping; zero if there is none
	slowest   time.Duration
	slowestAt time.Time
}

// reply records that the node has answered a frame. Any answer counts as a pong.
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

// deadline returns the time at which to give up on the node. It is at most limit after the last frame.
func (v *liveness) deadline(limit time.Duration) time.Time {
	if v.pinged.IsZero() {
		return v.heard.Add(limit)
	}
	wait := max(minPongWait, pongWaitFactor*v.recent(v.pinged))
	pinged := v.pinged.Sub(v.heard)
	return v.heard.Add(min(limit, max(pinged, pingAfter)+wait, pinged+max(deafPongWait, wait)))
}
