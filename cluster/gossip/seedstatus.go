package gossip

import (
	"net/netip"
	"slices"
)

// seedList holds the addresses of the seeds.
type seedList struct {
	addrs    []netip.AddrPort
	complete bool // all seeds were resolved
	tried    bool // a search has ended
}

// SeedStatus says where a node's seeds lead.
type SeedStatus struct {
	Tried   bool     // a search for members has ended
	Dynamic bool     // a dns: seed may gain addresses at any time
	Met     bool     // every seed has an address, and a live member at each
	Addrs   []string // the seeds' addresses, without this node's
	Nodes   []string // the ids of the live nodes at those addresses, including nodes that are not members
}

// SeedStatus returns the state of the seeds, with the addresses that the last search has used.
func (g *Gossip) SeedStatus() SeedStatus {
	list := g.resolved.Load()
	if list == nil {
		return SeedStatus{Dynamic: g.hasDNSSeed(), Met: len(g.seeds) == 0}
	}
	s := SeedStatus{Tried: list.tried, Dynamic: g.hasDNSSeed(), Met: list.complete}
	all, members := g.roster.all(), g.roster.known()
	for _, at := range list.addrs {
		if at == g.addr {
			continue
		}
		addr := at.String()
		there := func(p Peer) bool { return p.live() && p.Gossip == addr }
		s.Addrs, s.Met = append(s.Addrs, addr), s.Met && slices.ContainsFunc(members, there)
		for _, p := range all {
			if there(p) {
				s.Nodes = append(s.Nodes, p.ID)
			}
		}
	}
	return s
}

func (g *Gossip) hasDNSSeed() bool {
	return slices.ContainsFunc(g.seeds, func(s seed) bool { return s.dns })
}

// hasOtherSeeds reports whether a seed may lead to another node than this one.
func (g *Gossip) hasOtherSeeds() bool {
	s := g.SeedStatus()
	return s.Dynamic || !s.Met || len(s.Addrs) > 0
}

// seedsMayBeStale reports whether a node has appeared that is no member, and may be at a new address of a dns: seed.
func (g *Gossip) seedsMayBeStale() bool {
	return g.hasDNSSeed() && g.config.IsMember != nil &&
		slices.ContainsFunc(g.roster.all(), func(p Peer) bool { return p.live() && !g.config.IsMember(p.Member) })
}
