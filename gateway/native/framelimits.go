package native

import (
	"slices"
	"time"

	"rollcall/actors/room"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/internal/limit"
	"rollcall/messages"
)

// Rate limits for the frames of one connection.
var (
	frameRate = limit.Rate{Count: 120, Per: time.Minute, Burst: 30}
	ackRate   = limit.Rate{Count: 20, Per: time.Second, Burst: 20} // further acks count against frameRate
	// A client that scrolls through a list changes its watches many times a second. Watch frames above this rate count
	// against frameRate.
	watchRate = limit.Rate{Count: 20, Per: time.Second, Burst: 20}
	// A client may swap all its rooms at once, or enter each twice after a withdrawal. Further frames count against watchRate.
	roomRate = limit.Rate{Count: room.MaxRooms, Per: 5 * time.Second, Burst: 2 * room.MaxRooms}
	// A client may report each key and each move of the pointer. Further reports count against frameRate.
	activityRate = limit.Rate{Count: 200, Per: time.Second, Burst: 1000}
	// WebSocket pings and pongs. The burst allows for pings that pile up in the socket while the node is paused.
	controlRate = limit.Rate{Count: 5, Per: time.Second, Burst: 100}
)

const (
	maxBadFrames  = 3  // this many unreadable frames in a minute end the connection
	maxOverRate   = 10 // this many rate-limited frames in a minute end the connection
	helloWithin   = 5 * time.Second
	expiryNotice  = 30 * time.Second
	activityEvery = time.Second // more frequent reports of activity say nothing new
)

// frameLimits holds the rate limiting state of one connection. Only the connection's reader uses it.
type frameLimits struct {
	frames, acks limit.Bucket
	watches      limit.Bucket
	controls     limit.Bucket
	rooms        limit.Bucket
	badFrames    violations
	overRate     violations
	activities   limit.Bucket
	activeAt     time.Time // when the last report of activity was passed on; zero if another frame may have undone it
	parted       bool      // a frame that should end the connection has been let through
}

// violations holds the times at which a client broke a rule during the last minute, oldest first.
type violations []time.Time

func (v *violations) add(now time.Time) int {
	recent := slices.DeleteFunc(*v, func(at time.Time) bool { return now.Sub(at) >= time.Minute })
	*v = append(recent, now)
	return len(*v)
}

// admit counts a frame against the rate limits. Over the limit, it returns an error for the client, or a CloseError if
// that has happened too often.
func (l *frameLimits) admit(kind string, now time.Time) error {
	if kind == typeEnterRoom || kind == typeLeaveRoom {
		if ok, _ := l.rooms.Take(now, roomRate); ok {
			return nil
		}
	}
	switch kind {
	case typeAck:
		if ok, _ := l.acks.Take(now, ackRate); ok {
			return nil
		}
	case typeWatch, typeUnwatch, typeWatchGroup, typeUnwatchGroup, typeEnterRoom, typeLeaveRoom:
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

// repeatsActivity reports whether a frame only repeats a recent report of activity, and can be dropped.
func (l *frameLimits) repeatsActivity(f *frame, now time.Time) bool {
	switch {
	case f.Type != typeActivity && f.Type != typePublish:
		return false
	case f.Type == typePublish || f.ID != 0 || !f.reportsUse():
		l.activeAt = time.Time{}
		return false
	case now.Sub(l.activeAt) >= activityEvery:
		l.activeAt = now
		return false
	}
	withinRate, _ := l.activities.Take(now, activityRate)
	return withinRate
}

// admitControl counts a WebSocket ping or pong. These have no error frame, so the first one over the
// rate ends the connection.
func (l *frameLimits) admitControl(now time.Time) error {
	if ok, _ := l.controls.Take(now, controlRate); !ok {
		return &wsconn.CloseError{Code: messages.CloseRate, Reason: front.ErrRate.Code}
	}
	return nil
}

// broken counts a frame that could not be decoded. It returns err, or a CloseError after too many such frames.
func (l *frameLimits) broken(err error, now time.Time) error {
	if l.badFrames.add(now) >= maxBadFrames {
		return &wsconn.CloseError{Code: wsconn.CodePolicy, Reason: "three bad frames in a minute"}
	}
	return err
}
