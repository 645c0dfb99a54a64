package actors

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/backlog"
	"rollcall/messages"
)

// barrierTimeout bounds the wait for another member's queues.
const barrierTimeout = 500 * time.Millisecond

// The minimum rates of background work at one node, per second.
const (
	minHandoffRate      = 20  // shards with active users that are handed over
	minPullRate         = 20  // pages that are fetched to repair copies
	minRegistrationRate = 100 // endpoints that register again
)

// BackgroundGate returns a gate for work that nobody waits for. It yields to publishes and logins,
// but admits minRate callers a second under any backlog.
func (s *System) BackgroundGate(minRate int) *backlog.Gate {
	return backlog.NewGate(backlog.Config{Target: backlog.Background, MinRate: minRate, Delay: s.Backlog})
}

// onBarrier answers when the work that is queued now is done.
func (s *System) onBarrier(m *messages.Barrier, reply func(proto.Message)) {
	if m.LoginsWait {
		s.logins.noteQueued(s.now())
	}
	s.node.GoAfterFlushes(func() { reply(m) })
}

// barriers measure how long new work waits in the queues of this node and of the other owners.
type barriers struct {
	mu    sync.Mutex
	count int                      // barriers so far; it picks the member for the next one
	least map[string]time.Duration // the shortest round trip, by member id
}

// Backlog waits until the work that is queued now is done, here and at one other owner, and returns
// how long that took beyond the network's round trip. The owners take turns.
func (s *System) Backlog(ctx context.Context) time.Duration {
	began := time.Now()
	delays := make(chan time.Duration, 2)
	s.node.GoAfterFlushes(func() { delays <- time.Since(began) })
	if id, ok := s.barriers.next(s.node); ok {
		s.node.AskNode(id, &messages.Barrier{LoginsWait: s.logins.queuedHere(s.now())}, barrierTimeout, func(any, error) {
			delays <- s.barriers.excess(id, time.Since(began))
		})
	} else {
		delays <- 0
	}
	var longest time.Duration
	for range cap(delays) {
		select {
		case d := <-delays:
			longest = max(longest, d)
		case <-ctx.Done():
			return time.Since(began)
		}
	}
	return longest
}

// next returns the next other owner that answers barriers.
func (b *barriers) next(n *cluster.Node) (id string, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	members := n.Table().Members
	for range members {
		b.count++
		m := &members[b.count%len(members)]
		if m.ID != n.ID && m.Roles&topology.Presence != 0 && m.Protocol >= ForwardProtocol && !n.Suspected(m.ID) {
			return m.ID, true
		}
	}
	return "", false
}

// excess returns by how much a round trip to a member exceeds the shortest one.
func (b *barriers) excess(id string, took time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if least, ok := b.least[id]; ok && least < took {
		return took - least
	}
	if b.least == nil {
		b.least = map[string]time.Duration{}
	}
	b.least[id] = took
	return 0
}
