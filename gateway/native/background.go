package native

import (
	"time"

	"rollcall/cluster/order"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// goToBackground replaces the device's session by one that is Away and needs no connection. The endpoint closes the connection
// once that is stored.
func (s *stream) goToBackground(f *frame, w order.Write) error {
	if !f.Asleep || f.BackgroundMS < 0 {
		return messages.ErrBadRequest.With("backgroundMs must be positive, and come with asleep")
	}
	away := front.Source{Source: "client", Availability: presence.Away.String()}
	user, p, err := s.api.front.Publication(s.lease.identity(), &away, front.Origin{Endpoint: s.key.ID, Device: s.device})
	if err != nil {
		return err
	}
	policy := s.api.front.Actors.Policy(user.Tenant)
	lasts := time.Duration(min(f.BackgroundMS, policy.Background.Milliseconds())) * time.Millisecond

	m := &p.Mutations[0]
	session := m.Value.(presence.Session)
	session.Leased = false
	m.Value = session
	m.Expires = p.Received.Add(max(lasts, policy.Grace)).UnixMilli()
	return s.publishFor(user, f.ID, w, p)
}
