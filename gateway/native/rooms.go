package native

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"rollcall/actors/room"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
	"rollcall/presence"
)

// defaultRoomSize is the number of members that are listed for a client that names none.
const defaultRoomSize = 50

// maxDataAge is the age at which a member's data gets no older.
const maxDataAge = 366 * 24 * time.Hour

// roomFields are the fields of the frames enterRoom and leaveRoom, except for the size and the data, which they share with
// watchGroup and publish.
type roomFields struct {
	Room      string `json:"room"`
	DataAgeMS *int64 `json:"dataAgeMs"`
	Typing    bool   `json:"typing"`
	Listen    bool   `json:"listen"`
	Grant     string `json:"grant"`
}

func (s *stream) enterRoom(f *frame) error {
	if s.ownOnly {
		return errOwnOnly
	}
	id := s.lease.identity()
	if !f.Listen && (id.Application || !id.Scopes.Has(auth.PresenceReadWrite)) {
		return messages.ErrForbidden.With("only a user's token with Presence.ReadWrite can be a member of a room: set listen")
	}
	r := room.Request{Room: f.Room, Size: f.sizeOr(defaultRoomSize), Typing: f.Typing, Listen: f.Listen}
	if f.DataAgeMS != nil {
		r.DataAge = new(time.Duration(min(max(*f.DataAgeMS, 0), maxDataAge.Milliseconds())) * time.Millisecond)
	}
	var err error
	if r.Data, err = front.CompactData(f.Data); err != nil {
		return err
	}
	if r.Allowed, err = s.rightTo(f.Room, f.Grant); err != nil {
		return err
	}
	if s.rooms == nil {
		s.rooms = s.api.front.Actors.NewRoomVisitor(front.Viewer(id), memberName(id), s)
	}
	if err := s.rooms.Enter(r); err != nil {
		return err
	}
	s.done(f.ID)
	return nil
}

// memberName returns the userName of the caller's member. A backend that signs its own tokens finds its user by that, even
// if the id is a UUID.
func memberName(id *auth.Identity) string {
	if guid, ok := id.User.GUID(); ok && id.UserName == "" && presence.IsOwnGUID(id.Tenant) {
		return guid
	}
	return id.UserName
}

var errRoomNotGranted = messages.ErrForbidden.With("the token does not allow this room: list it in the claim sees.rooms")

// rightTo returns a function that returns an error unless the connection's current token or the given one allows a room.
// token may be empty.
func (s *stream) rightTo(room, token string) (func() error, error) {
	var extra *auth.Identity
	if token != "" {
		ctx, cancel := context.WithTimeout(s.api.ctx, helloWithin)
		defer cancel()
		var err error
		if extra, err = s.verify(ctx, token); err != nil {
			return nil, err
		}
		if front.EndpointOwner(extra) != s.key.User {
			return nil, messages.ErrForbidden.With("grant: the token is another user's")
		}
		if extra.Grant == nil || !extra.Grant.SeesRoom(room) {
			extra = nil
		}
	}
	return func() error {
		switch {
		case s.lease.identity().Grant.SeesRoom(room):
			return nil
		case extra == nil:
			return errRoomNotGranted
		case !s.api.front.Now().Before(extra.Expires):
			return auth.ErrExpired
		}
		return s.api.front.Verifier.Recheck(extra)
	}, nil
}

func (s *stream) leaveRoom(f *frame) error {
	if f.Room == "" {
		return messages.ErrBadRequest.With("room: name the room to leave")
	}
	if s.rooms != nil {
		s.rooms.Leave(f.Room)
	}
	s.done(f.ID)
	return nil
}

// SendRoom queues a frame of a room. Flush writes it.
func (s *stream) SendRoom(f *room.Frame) {
	s.meter.Add(usage.Deliveries, max(len(f.Members), 1))
	s.queue(func(b []byte) []byte { return append(b, s.codec.room(f)...) })
}

// absence records until when the session of a sleeping or silent device lasts.
type absence struct{ until atomic.Int64 } // in Unix ms; 0 while the device is there

// SetAbsence is called by the connection's endpoint, with the zero time when the device is back.
func (a *absence) SetAbsence(until time.Time) { a.until.Store(max(until.UnixMilli(), 0)) }

// AbsentUntil returns the time of the last SetAbsence.
func (a *absence) AbsentUntil() time.Time {
	if ms := a.until.Load(); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// navigationGrace is how long the entries of a page that the browser has left wait for it, since it may only be reloading.
const navigationGrace = 5 * time.Second

// closeRooms lets the entries of a closed connection wait for as long as its client may take to return.
func (s *stream) closeRooms(why error) {
	switch end, _ := errors.AsType[*wsconn.CloseError](why); {
	case end != nil && end.ByPeer && (end.Code == wsconn.CodeGoingAway || end.Reason == "navigation"):
		s.rooms.CloseWithin(navigationGrace)
	case s.api.front.Verifier.Recheck(s.lease.identity()) != nil:
		s.rooms.CloseWithin(room.TokenGrace)
	default:
		s.rooms.Close()
	}
}
