package connstate

import (
	"cmp"
	"time"

	"rollcall/internal/clientrules"
)

const (
	minPongWait = 3 * time.Second
	// deafPongWait applies while the node sends updates but no replies, so it may not be receiving. With
	// clientrules.PingAfterReply it is below the 28 s after which the node shows the device as gone.
	deafPongWait = 12 * time.Second
	// longestRest bounds the time for which a pong frees a quiet client from pinging.
	longestRest = 30 * time.Second
	// pongWaitFactor is the ratio of the wait for a pong to the slowest recent one. It keeps the
	// client with a node that is busy or far away.
	pongWaitFactor = 4
	// pongMemory is how long a slow pong extends the wait.
	pongMemory = time.Minute
)

// Pings decides when a client pings its node, and when it gives up on it. A client must ping, because the kernel of a
// hung node keeps its connections open.
//
// The caller sets Heard at every frame, and Pinged when it sends a ping.
type Pings struct {
	After     time.Duration // the silence after which to ping, as the node has announced it; 0 if it has not
	Heard     time.Time
	replied   time.Time // time of the node's last reply to a frame of the client
	Pinged    time.Time // time of the unanswered ping; zero if there is none
	slowest   time.Duration
	slowestAt time.Time
	restUntil time.Time // no ping is needed before this time; zero unless a pong has said so
}

// Reply records that the node has answered a frame. Any answer counts as a pong.
func (v *Pings) Reply(now time.Time) {
	if took := now.Sub(v.Pinged); !v.Pinged.IsZero() && took > v.recent(now) {
		v.slowest, v.slowestAt = took, now
	}
	v.replied = now
	v.Pinged = time.Time{}
}

// recent returns the longest time that a pong has taken within pongMemory.
func (v *Pings) recent(now time.Time) time.Duration {
	if now.Sub(v.slowestAt) >= pongMemory {
		return 0
	}
	return v.slowest
}

// announced returns a time that a node has given in milliseconds.
func announced(ms int64, most time.Duration) time.Duration {
	return time.Duration(min(max(ms, 0), most.Milliseconds())) * time.Millisecond
}

// rest takes the pingAfterMs of a pong, or 0 if the client must ping as usual.
func (v *Pings) rest(ms int64, now time.Time) {
	v.restUntil = time.Time{}
	if ms > 0 {
		v.restUntil = now.Add(announced(ms, longestRest))
	}
}

func (v *Pings) after() time.Duration { return cmp.Or(v.After, clientrules.PingAfter) }

// PingAt returns when the next ping is due.
func (v *Pings) PingAt() time.Time {
	if !v.restUntil.IsZero() {
		return v.restUntil
	}
	return v.Heard.Add(min(v.after(), v.replied.Sub(v.Heard)+max(clientrules.PingAfterReply, v.after())))
}

// Deadline returns the time at which to give up on the node. It is at most limit after the last frame.
func (v *Pings) Deadline(limit time.Duration) time.Time {
	if v.Pinged.IsZero() {
		return v.Heard.Add(limit)
	}
	wait := max(minPongWait, pongWaitFactor*v.recent(v.Pinged))
	pinged := v.Pinged.Sub(v.Heard)
	return v.Heard.Add(min(limit, max(pinged, v.after())+wait, pinged+max(deafPongWait, wait)))
}
