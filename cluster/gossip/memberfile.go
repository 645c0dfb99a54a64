package gossip

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"
)

// aloneAfter is how long a node without seeds looks for the members that it has met
// before, until it goes on without them.
const aloneAfter = 3 * time.Second

// Met reads the addresses that a file of members names. One that is missing or cannot be
// read names nobody: it only saves the operator from naming them.
func Met(file string) (addrs []netip.AddrPort) {
	seeds, _ := readSeeds(file)
	for _, s := range seeds {
		if ip, err := netip.ParseAddr(s.host); err == nil {
			addrs = append(addrs, netip.AddrPortFrom(ip, s.port))
		}
	}
	return addrs
}

// remember writes down where the other members are, without those that have left, when
// that has changed. Until anybody is met the file stays.
func (g *Gossip) remember() {
	peers := g.roster.known()
	if g.config.MetFile == "" || len(peers) < 2 && !g.forgot.Load() || g.leaving.Load() {
		return
	}
	var met []netip.AddrPort
	for _, p := range peers {
		if at, err := netip.ParseAddrPort(p.Gossip); err == nil && at != g.addr && p.State != Left {
			met = append(met, at)
		}
	}
	if g.written && slices.Equal(met, g.met) {
		return
	}
	text := bytes.NewBufferString("# Where the other members were seen: the node looks for them when it starts.\n")
	for _, at := range met {
		fmt.Fprintln(text, at)
	}
	half := g.config.MetFile + ".new"
	err := os.WriteFile(half, text.Bytes(), 0o600)
	if err == nil {
		err = os.Rename(half, g.config.MetFile)
	}
	if err != nil {
		g.warnings.Warn("members", "the addresses of the other members could not be written down", "error", err)
		return
	}
	g.met, g.written = met, true
}

// goAlone ends the search of a node without seeds that has found nobody.
func (g *Gossip) goAlone(since time.Time) {
	if len(g.seeds) == 0 && !g.joined.Load() && g.config.Now().Sub(since) >= aloneAfter && !g.joined.Swap(true) {
		g.config.Log.Warn("none of the members of before answers: this node serves without them and goes on looking", "members", g.met)
		g.touch()
	}
}
