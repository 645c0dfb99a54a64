package gossip

import (
	"net/netip"
	"slices"
	"sync"
)

// strangers holds the addresses of the nodes that Config.Refuse has kept out since this node's description last changed.
type strangers struct {
	mu    sync.Mutex
	addrs []netip.AddrPort
}

func (s *strangers) add(at netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.addrs) < maxMembers && !slices.Contains(s.addrs, at) {
		s.addrs = append(s.addrs, at)
	}
}

// revisitStrangers contacts the refused nodes again, because this node may have joined their cluster. Gossip would not
// mention them before its next full exchange.
func (g *Gossip) revisitStrangers() {
	g.strangers.mu.Lock()
	defer g.strangers.mu.Unlock()
	addrs := g.strangers.addrs
	if g.strangers.addrs = nil; len(addrs) > 0 && !g.leaving.Load() {
		g.working.Go(func() {
			defer g.panics.All("the search for members")
			_, _ = g.contact(addrs) // a node that is still refused is reported by the delegate
		})
	}
}
