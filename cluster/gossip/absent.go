package gossip

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rollcall/internal/wheel"
)

const (
	pingEvery = 500 * time.Millisecond
	// contactTimes limits the contacts with an address that keeps answering but does not join, such as a refused node.
	contactTimes = 3
)

// pingAbsent pings the addresses at which members are missing, and contacts those that begin to answer. A datagram is
// cheap and does not wait for TCP's timeouts, so this notices the end of a partition seconds before seek would.
func (g *Gossip) pingAbsent() {
	defer g.panics.All("the search for members")
	dice := rand.New(rand.NewPCG(rand.Uint64(), 0))
	var answers map[netip.AddrPort]int // how many pings in a row each address has answered
	for wheel.Await(g.ctx, pingEvery) && !g.leaving.Load() {
		before := answers
		answers = map[netip.AddrPort]int{}
		var back []netip.AddrPort
		for _, at := range g.answering(append(some(dice, g.absent()), g.suspects()...)) {
			if answers[at] = before[at] + 1; answers[at] <= contactTimes {
				back = append(back, at)
			}
		}
		_, _ = g.contact(back) // seek reports the failures
	}
}

// absent returns the addresses of dead members and of an ongoing search, except those at which a node is alive.
func (g *Gossip) absent() (addrs []netip.AddrPort) {
	if searched := g.searched.Load(); searched != nil {
		addrs = slices.Clone(*searched)
	}
	for _, p := range g.roster.missing() {
		if at, err := netip.ParseAddrPort(p.Gossip); err == nil && !slices.Contains(addrs, at) {
			addrs = append(addrs, at)
		}
	}
	all := g.roster.all()
	return slices.DeleteFunc(addrs, func(at netip.AddrPort) bool {
		return slices.ContainsFunc(all, func(p Peer) bool { return p.live() && p.Gossip == at.String() })
	})
}

// suspects returns the addresses of the members whose probe has failed. The news of that may have been lost with the probe. A
// contact tells such a member of the suspicion, so that it can refute it.
func (g *Gossip) suspects() (addrs []netip.AddrPort) {
	for _, p := range g.roster.all() {
		if at, err := netip.ParseAddrPort(p.Gossip); err == nil && p.State == Suspect {
			addrs = append(addrs, at)
		}
	}
	return addrs
}

// answering returns the addresses at which any process answers a ping.
func (g *Gossip) answering(addrs []netip.AddrPort) []netip.AddrPort {
	answered := make([]netip.AddrPort, len(addrs))
	var pinging sync.WaitGroup
	for i, at := range addrs {
		pinging.Go(func() {
			defer g.panics.All("the search for members")
			if _, err := g.list.Ping("", net.UDPAddrFromAddrPort(at)); err == nil {
				answered[i] = at
			}
		})
	}
	pinging.Wait()
	return slices.DeleteFunc(answered, func(at netip.AddrPort) bool { return !at.IsValid() })
}
