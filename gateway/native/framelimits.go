package native

import (
	"slices"
	"time"

	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/limit"
	"rollcall/messages"
)

// Limits of the frames of one connection.
var (
	frameRate = limit.Rate{Count: 120, Per: time.Minute, Burst: 30}
	ackRate   = limit.Rate{Count: 20, Per: time.Second, Burst: 20} // more count as frames
	// A list that scrolls changes its watches many times a second. More count as frames.
	watchRate = limit.Rate{Count: 20, Per: time.Second, Burst: 20}
	// The burst covers the pings that wait in a socket while the node is paused.
	controlRate = limit.Rate{Count: 5, Per: time.Second, Burst: 100}
)

const (
	maxBadFrames = 3  // bad frames in a minute: the last one ends the connection
	maxOverRate  = 10 // frames over the rate in a minute
	helloWithin  = 5 * time.Second
	expiryNotice = 30 * time.Second
)

// frameLimits count what a connection has sent lately. They are used by its reader alone.
type frameLimits struct {
	frames, acks limit.Bucket
	watches      limit.Bucket
	controls     limit.Bucket
	badFrames    violations
	overRate     violations
}

// violations are the moments of the last minute at which something happened that
// should not, oldest first.
type violations []time.Time

func (v *violations) add(now time.Time) int {
	recent := slices.DeleteFunc(*v, func(at time.Time) bool { return now.Sub(at) >= time.Minute })
	*v = append(recent, now)
	return len(*v)
}

// admit counts a frame. A refusal is what to tell the client; after too many
// the connection ends.
func (l *frameLimits) admit(kind string, now time.Time) error {
	switch kind {
	case typeAck:
		if ok, _ := l.acks.Take(now, ackRate); ok {
			return nil
		}
	case typeWatch, typeUnwatch:
		if ok, _ := l.watches.Take(now, watchRate); ok {
			return nil
		}
	}
	ok, wait := l.frames.Take(now, frameRate)
	if ok {
		return nil
	}
	if l.overRate.add(now) >= maxOverRate {
		return &wsconn.CloseError{Code: messages.CloseRate, Reason: front.ErrRate.Code}
	}
	return front.ErrRate.After(wait)
}

// admitControl counts a WebSocket ping or pong. These have no error frame, so the first one over the
// rate ends the connection.
func (l *frameLimits) admitControl(now time.Time) error {
	if ok, _ := l.controls.Take(now, controlRate); !ok {
		return &wsconn.CloseError{Code: messages.CloseRate, Reason: front.ErrRate.Code}
	}
	return nil
}

// broken counts a frame that could not be read.
func (l *frameLimits) broken(err error, now time.Time) error {
	if l.badFrames.add(now) >= maxBadFrames {
		return &wsconn.CloseError{Code: wsconn.CodePolicy, Reason: "three bad frames in a minute"}
	}
	return err
}
