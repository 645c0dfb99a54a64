package native

import (
	"sync/atomic"
	"time"
)

// attention is what a stream knows of whether somebody looks at its client. The endpoint holds a quiet client's updates and
// writes its pongs, and the viewer of groups asks the stream.
type attention struct {
	quiet atomic.Bool
	// inRoom is set while the client is in a room. It must then go on pinging, because a room does not wait longer for the
	// members of a lost gateway.
	inRoom atomic.Bool
	// groupsDue is set from a pong until the changes of the groups have followed it.
	groupsDue atomic.Bool
}

// admit counts a frame against the rate limits. The ping that ends a quiet time is never refused, since the client would
// show old states. The ping that began that time has been counted.
func (s *stream) admit(f *frame, now time.Time) error {
	acknowledgesMore := (f.Type == typeAck || f.Type == typePing) && s.acks.note(f.Seq)
	switch {
	case f.Type == typePing && !f.Quiet && s.quiet.Load():
		return nil
	case f.Type == typeAck && acknowledgesMore:
		// There are no more of these than the node has sent batches.
		return nil
	case (f.Type == typeBye || f.Type == typeActivity && f.BackgroundMS != 0) && !s.limits.parted:
		// The app is about to stop, and cannot repeat its last frame.
		s.limits.parted = true
		return nil
	}
	return s.limits.admit(f.Type, now)
}

func (s *stream) ping(f *frame) error {
	wasQuiet := s.quiet.Swap(f.Quiet)
	if wasQuiet && !f.Quiet && s.groups != nil {
		s.groupsDue.Store(true)
		s.groups.Refresh()
	}
	if wasQuiet || f.Quiet {
		s.link.Ping(f.Seq, f.Quiet)
		return nil
	}
	s.send(s.plainPong)
	s.pings.notePing(s.api.front.Now())
	if f.Seq == 0 {
		return nil
	}
	return s.link.Ack(f.Seq)
}

func (s *stream) plainPong(b []byte) []byte { return s.codec.pong(b, 0) }

// noteRooms is called after the client has entered or left a room.
func (s *stream) noteRooms() {
	inRoom := s.rooms != nil && s.rooms.InAny()
	wasInRoom := s.inRoom.Swap(inRoom)
	if inRoom && !wasInRoom && s.quiet.Load() {
		s.link.Ping(0, true) // for a pong that makes the client ping again
	}
}

// Pong implements endpoint.QuietConn.
func (s *stream) Pong(pingAfter time.Duration) {
	if s.inRoom.Load() {
		pingAfter = 0
	}
	s.queue(func(b []byte) []byte { return s.codec.pong(b, pingAfter) })
	if s.quiet.Load() {
		s.groupsDue.Store(true)
	}
}

// Mute implements endpoint.QuietConn. The answers to a heartbeat are a WebSocket pong and an acknowledgement.
func (s *stream) Mute() { s.ws.Mute(0, s.codec.pingSize()) }

func (s *stream) mutePings() {
	if !s.quiet.Load() {
		s.ws.Mute(s.codec.pingSize())
	}
}

func (s *stream) beat() time.Duration { return s.api.front.Actors.Beat() }

// Unmute implements endpoint.QuietConn.
func (s *stream) Unmute() { s.ws.Unmute() }

// Attention is an optional method of group.Conn.
func (a *attention) Attention() (quiet, due bool) {
	return a.quiet.Load(), a.groupsDue.Load() && a.groupsDue.Swap(false)
}
