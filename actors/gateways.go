package actors

import (
	"sync"
	"sync/atomic"

	"rollcall/presence"
	"rollcall/shard"
)

// gateway is one gateway process as the owners on this node know it, shared by
// all its registrations.
type gateway struct {
	name    string
	sums    sums
	viewers viewers
}

const viewerShards = 64

// viewers are the users of a gateway's endpoints that are registered on this node.
// Registrations name them by the endpoint's number and hold no pointer, which the
// garbage collector would follow: there are millions of them.
type viewers [viewerShards]struct {
	mu sync.Mutex
	of map[uint32]viewer // by endpoint
}

type viewer struct {
	id            presence.UserID
	registrations int
}

// add counts one more registration of an endpoint.
func (v *viewers) add(endpoint uint32, id presence.UserID) {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[uint32]viewer{}
	}
	s.of[endpoint] = viewer{id, s.of[endpoint].registrations + 1}
}

func (v *viewers) remove(endpoint uint32) {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.of[endpoint]
	if x.registrations--; x.registrations <= 0 {
		delete(s.of, endpoint)
		return
	}
	s.of[endpoint] = x
}

// at is the user of an endpoint that is registered.
func (v *viewers) at(endpoint uint32) presence.UserID {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[endpoint].id
}

// gateways interns them by name. The one that is asked for exists; one whose
// process is no more is forgotten with its member.
type gateways struct {
	mu     sync.RWMutex
	byName map[string]*gateway
}

func (g *gateways) of(name string) *gateway {
	g.mu.RLock()
	x := g.byName[name]
	g.mu.RUnlock()
	if x != nil {
		return x
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if x = g.byName[name]; x != nil {
		return x
	}
	if g.byName == nil {
		g.byName = map[string]*gateway{}
	}
	x = &gateway{name: name}
	g.byName[name] = x
	return x
}

func (g *gateways) known(name string) *gateway {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.byName[name]
}

func (g *gateways) forget(names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range names {
		delete(g.byName, n)
	}
}

// sums has, for each shard, a sum over the registrations of a gateway with the shard's users.
// The gateway and the owners keep one each; where the two differ a registration was lost.
type sums [shard.Count]atomic.Uint64

// change replaces one user's part.
func (s *sums) change(shard uint16, from, to uint64) {
	if from != to {
		s[shard].Add(to - from)
	}
}

// sumShare is one user's part: endpoints is the sum of the spread numbers of the
// endpoints that are registered, version the newest that the gateway was sent.
func sumShare(user, endpoints uint64, v presence.Version) uint64 {
	if endpoints == 0 {
		return 0
	}
	return shard.SplitMix(user ^ shard.SplitMix(endpoints) ^ shard.SplitMix(uint64(v)+1))
}
