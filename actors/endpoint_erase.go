package actors

import (
	"context"
	"slices"

	"rollcall/messages"
	"rollcall/presence"
)

// userErased tells an endpoint that its durable list is gone.
type userErased struct{ done chan<- struct{} }

// EndErased ends the endpoints on this gateway of a user whom Erase has erased, since each has a
// copy of its watch list. An endpoint that has a connection ends with it, and cannot be resumed.
func (s *System) EndErased(ctx context.Context, u presence.UserID) error {
	s.endpoints.mu.Lock()
	all := slices.Clone(s.endpoints.perUser[u])
	s.endpoints.mu.Unlock()
	for _, e := range all {
		done := make(chan struct{})
		e.mailbox.PostOwn(userErased{done})
		select {
		case <-done:
		case <-e.done():
		case <-ctx.Done():
			return messages.ErrTimeout
		}
	}
	return nil
}

func (e *endpoint) onErased(m userErased) {
	defer close(m.done)
	e.erased = true
	if !isOpen(e.client.conn) { // see onEvict
		e.client.onDetach(detach{e.client.epoch})
	}
	e.endIfErased()
}

// endIfErased ends an endpoint of an erased user that has lost its connection.
func (e *endpoint) endIfErased() {
	if e.erased && e.bye == nil && !e.client.lostAt.IsZero() {
		e.end()
	}
}
