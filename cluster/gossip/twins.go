package gossip

import "time"

// twinTime is longer than it takes to notice the death of a process that was restarted at another address.
const twinTime = 10 * time.Second

// Twins returns the pairs of processes that run from copies of one data directory, the older one first. Only the newer
// one is a member.
func (g *Gossip) Twins() [][2]Peer { return g.roster.twins() }

func (r *roster) twins() (pairs [][2]Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := map[string]Peer{r.self.ID: r.self}
	for _, p := range r.peers {
		other, seen := first[p.ID]
		switch {
		case p.State != Alive || r.now().Sub(p.Since) < twinTime:
		case !seen:
			first[p.ID] = p.Peer
		case other.Addr == p.Addr:
		case other.Incarnation < p.Incarnation:
			pairs = append(pairs, [2]Peer{other, p.Peer})
		default:
			pairs = append(pairs, [2]Peer{p.Peer, other})
		}
	}
	return pairs
}
