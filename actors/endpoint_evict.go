package actors

import (
	"context"
	"slices"

	"rollcall/presence"
)

// evict asks an endpoint to end if it has no connection.
type evict struct{ ended chan<- bool }

// Evict ends one of a user's endpoints on this gateway that waits for its client to come back,
// and reports whether a place is free. The newest goes first: a program that restarts
// replaces itself, not the user's other devices. The durable list and the device's session stay,
// so a client that does come back only cannot resume.
func (s *System) Evict(ctx context.Context, u presence.UserID) bool {
	s.endpoints.mu.Lock()
	all := slices.Clone(s.endpoints.perUser[u])
	s.endpoints.mu.Unlock()
	if len(all) < s.policies.Of(u.Tenant).Quotas.Endpoints {
		return true
	}
	for _, e := range slices.Backward(all) {
		ended := make(chan bool, 1)
		e.mailbox.PostOwn(evict{ended})
		select {
		case ok := <-ended:
			if ok {
				return true
			}
		case <-e.done():
			return true
		case <-ctx.Done():
			return false
		}
	}
	return false
}

func (e *endpoint) onEvict(m evict) {
	// A client has the answer to its close frame before the endpoint is told of the end.
	if !isOpen(e.client.conn) {
		e.client.onDetach(detach{e.client.epoch})
	}
	if !e.client.lostAt.IsZero() {
		e.end()
	}
	m.ended <- e.ended
}
