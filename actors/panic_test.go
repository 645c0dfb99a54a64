package actors

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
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

// Whoever waits behind somebody else's panic gets its turn: for a list, for a policy,
// for what the others know.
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

	policy, err := messages.FromPolicy(presence.DefaultPolicy(foreign))
	if err != nil {
		t.Fatal(err)
	}
	policy.Version = 1
	w.policies.table.Store(&map[presence.TenantID]*tenantPolicy{foreign: nil})
	learnt := make(chan error, 1)
	w.policySync.learn(&messages.Policies{Policies: []*messages.Policy{policy}}, func(err error) { learnt <- err })
	if err := <-learnt; !errors.Is(err, messages.ErrInternal) {
		t.Errorf("an odd policy was answered with %v", err)
	}
	w.policies.table.Store(&map[presence.TenantID]*tenantPolicy{})

	h, ready := &w.policySync, make(chan struct{})
	h.mu.Lock()
	h.complete.Store(false)
	h.waiting = []func(){func() { panic("as told") }, func() { close(ready) }}
	h.mu.Unlock()
	h.proceed()
	<-ready
}
