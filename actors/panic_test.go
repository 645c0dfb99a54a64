package actors

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
)

// What one user has said ends no node: it is refused.
func TestPanicOverOneUserIsItsOwn(t *testing.T) {
	w := start(t)
	if _, err := w.handoffs.move(t.Context(), alice, nil); !errors.Is(err, errHandoffPanicked) {
		t.Errorf("a user without anything to say was moved: %v", err)
	}
	if got := w.metric("rollcall_request_panics_total"); got != 1 {
		t.Errorf("%v panics counted", got)
	}
}

// A list request that panics is answered and frees its place for the next one.
func TestPanicLeavesNobodyWaiting(t *testing.T) {
	w := start(t)
	got := make(chan listAnswer, 2)
	m, err := w.node.SpawnPlain(func(*cluster.Mailbox) actor.Actor {
		return actor.ReceiveFunc(func(c actor.Context) {
			if s, ok := c.Message().(listAnswer); ok {
				got <- s
			}
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	e := newEndpoint(w.System, EndpointKey{User: alice, ID: "x"}, 1)
	e.mailbox = m
	w.listLimiter.active = maxListRequests - 1
	e.watches.requestList(nil, func(func(any, error)) { panic("as told") })
	if s := <-got; !errors.Is(s.err, messages.ErrInternal) || w.listLimiter.active != maxListRequests-1 {
		t.Errorf("a request that panicked was answered with %v, %d are under way", s.err, w.listLimiter.active)
	}
}
