package native

import (
	"slices"

	"rollcall/actors/endpoint"
	"rollcall/cluster/order"
	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// A hello may have the device's state and the whole watch list. A client then does the same on each connection, whatever the
// node still knows of it, and its screen is current after one round trip.

var errListFull = messages.ErrWatchLimit.With("the endpoint's list is full, so these users are not watched")

// takeWishes handles those fields of a hello like frames of their own. An error ends the connection.
//
// w is the hello's own write. A new one would be later than the welcome, by whose time the client dates its next writes.
func (s *stream) takeWishes(hello *frame, w order.Write) error {
	if hello.Availability != "" {
		device := front.Source{Source: "client", Availability: hello.Availability, Activity: hello.Activity, IdleMS: hello.IdleMS}
		f := &frame{Type: typePublish, Source: device}
		if err := s.report(f, s.publish(f, w)); err != nil {
			return err
		}
	}
	if hello.WatchList == nil {
		return nil
	}
	f := &frame{Type: typeWatch, WatchList: hello.WatchList}
	return s.report(f, s.replaceList(f, w))
}

// replaceList makes the endpoint watch the users of a frame's watchList. It leaves out and reports those who cannot be watched,
// because the client would send the same list again.
func (s *stream) replaceList(f *frame, w order.Write) error {
	texts := parse.List(f.WatchList...)
	if s.ownOnly && len(texts) > 0 {
		return errOwnOnly
	}
	for {
		users, err := s.api.front.Targets(s.lease.identity(), texts, presence.MaxTargets, messages.ErrWatchLimit)
		if err == nil {
			return s.changeList(f, w, endpoint.WatchChange{Add: users, Replace: true}, texts)
		}
		refused, before := front.RefusedUsers(err), len(texts)
		texts = slices.DeleteFunc(texts, func(text string) bool { return slices.Contains(refused, text) })
		if len(texts) == before {
			return err
		}
		s.sendError(0, err)
	}
}
