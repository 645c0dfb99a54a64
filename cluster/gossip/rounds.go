package gossip

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
)

// memberlist's own rounds of gossip tick even when there is nothing to tell, so they are as rare as its probes and share their
// wake-up. News must spread faster. Every ping carries the news that waits, so a node that has some makes rounds of pings.

// hurry is called when memberlist has news to tell, or is about to. It may be called under memberlist's locks.
func (g *Gossip) hurry() { wake(g.news) }

// spreadNews makes a round at every tuning.spread, from a call of hurry until the news has been repeated often enough.
func (g *Gossip) spreadNews() {
	defer g.panics.All("the spreading of news")
	dice := rand.New(rand.NewPCG(rand.Uint64(), 0))
	var rounds sync.WaitGroup
	defer rounds.Wait()
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.news:
		}
		wait := g.tuning.spread / 10 // for memberlist to queue the news
		others := g.liveOthers()
		for owed := repeatsAmong(len(others) + 1); owed > 0 && len(others) > 0 && g.pause(wait); {
			dice.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
			told := slices.Clone(others[:min(spreadTo, len(others))])
			rounds.Go(func() {
				defer g.panics.All("the spreading of news")
				g.answering(told)
			})
			owed -= len(told)
			wait = g.tuning.spread
		}
	}
}

// repeatsAmong returns how often memberlist repeats an update in a cluster of that size.
func repeatsAmong(members int) int {
	if members >= 10 {
		return 2 * repeats
	}
	return repeats
}

// liveOthers returns the gossip addresses of the other members that are alive or suspected.
func (g *Gossip) liveOthers() (addrs []netip.AddrPort) {
	for _, p := range g.roster.all() {
		if at, err := netip.ParseAddrPort(p.Gossip); err == nil && p.live() && at != g.addr {
			addrs = append(addrs, at)
		}
	}
	return addrs
}
