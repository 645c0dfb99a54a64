package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"rollcall/cluster/clock"
	"rollcall/cluster/ratelog"
)

const (
	sought     = 16               // addresses that one search tries, seeds and missing members each
	searchers  = 4                // at a time
	startTime  = 10 * time.Second // in which seeds that were started together with this node may be missing
	heartbeat  = time.Second      // how often seek looks at the clock
	stoppedFor = 2 * time.Second  // a heartbeat that much late means that the process, or the machine, stood still
)

// seek joins the seeds until one is reached, and again while members are out of
// sight. After a standstill it asks even if all seem well: the others may have
// taken this node for dead meanwhile.
func (g *Gossip) seek() {
	defer g.panics.All("the search for members")
	failures := 0
	begun := g.config.Now()
	next := begun
	pauses := clock.PauseDetector{Limit: heartbeat + stoppedFor}
	for {
		now := g.config.Now()
		paused := pauses.Check(now.Sub(begun))
		if (paused || !now.Before(next)) && !g.leaving.Load() {
			if paused || !g.joined.Load() || g.incomplete() {
				failures = g.search(paused, failures)
				g.goAlone(begun)
			} else {
				g.lastJoin.Store(nil) // the others have found this node
			}
			now = g.config.Now()
			next = now.Add(g.delay(failures))
		}
		pauses.Beat(now.Sub(begun))
		g.remember()
		if !g.pause(min(heartbeat, max(next.Sub(now), time.Millisecond))) {
			return
		}
	}
}

// delay is the time to the next search.
func (g *Gossip) delay(failures int) time.Duration {
	d := g.tuning.rejoin
	if !g.joined.Load() {
		d = min(g.tuning.firstJoin<<min(failures, 10), g.tuning.lastJoin)
		return d/2 + time.Duration(g.dice.Int64N(int64(d)))
	}
	return d - d/10 + time.Duration(g.dice.Int64N(int64(d/5)))
}

// incomplete says whether members are out of sight.
func (g *Gossip) incomplete() bool {
	return len(g.roster.missing()) > 0 || g.count(Alive)+g.count(Suspect) < g.config.Expect ||
		len(g.seeds)+len(g.met) > 0 && g.alone() || g.strayed()
}

// strayed says whether an address among the seeds is no member's: a first node that has
// lost its data would serve alone there.
func (g *Gossip) strayed() bool {
	known := map[string]bool{g.Addr(): true}
	for _, p := range g.roster.known() {
		known[p.Gossip] = known[p.Gossip] || p.live()
	}
	return slices.ContainsFunc(g.seeds, func(s seed) bool {
		ip, err := netip.ParseAddr(s.host)
		return err == nil && !known[netip.AddrPortFrom(ip.Unmap(), s.port).String()]
	})
}

// search tries to reach seeds and missing members, and returns how many searches
// in a row have reached nobody.
func (g *Gossip) search(paused bool, failures int) int {
	ctx, cancel := context.WithTimeout(g.ctx, g.tuning.lastJoin)
	defer cancel()
	addrs, err := g.targets(ctx, paused)
	reached, failed := g.contact(addrs)
	err = errors.Join(err, failed)
	g.metrics.joins.WithLabelValues("reached").Add(float64(reached))
	switch {
	case g.ctx.Err() != nil:
		return failures
	case reached > 0, err == nil && len(addrs) == 0: // the only seed is this node itself
		g.lastJoin.Store(nil)
		if reached == 0 && g.config.Expect == 0 && !g.joined.Load() {
			g.config.Log.Warn("the only seed is this node itself, so it serves alone: set --expect 2 to wait for another, or 1 if that is meant")
		}
		if !g.joined.Swap(true) {
			g.touch()
		}
		return 0
	}
	if err == nil {
		err = errors.New("gossip: there is no seed")
	}
	g.metrics.joins.WithLabelValues("failed").Inc()
	text := ratelog.Truncate(err.Error())
	g.lastJoin.Store(&text)
	starting := g.config.Now().Sub(g.started) < startTime
	switch {
	case g.joined.Load() && !g.alone():
	case starting && failures == 0:
		g.config.Log.Info("no seed can be reached yet; the search goes on", "error", text)
	case !starting:
		g.warnings.Warn("seeds", "no seed can be reached; the search goes on", "error", text)
	}
	return failures + 1
}

// targets are the seeds and the missing members, some of each if there are many.
func (g *Gossip) targets(ctx context.Context, paused bool) ([]netip.AddrPort, error) {
	addrs, err := g.tuning.lookup.resolve(ctx, g.seeds)
	addrs = some(g.dice, addrs)
	var others []netip.AddrPort
	for _, p := range g.roster.known() {
		at, bad := netip.ParseAddrPort(p.Gossip)
		if bad == nil && (p.State == Dead || paused && p.live()) {
			others = append(others, at)
		}
	}
	if !g.joined.Load() || g.alone() {
		others = append(others, g.met...)
	}
	all := append(addrs, some(g.dice, others)...)
	seen := map[netip.AddrPort]bool{g.addr: true}
	kept := all[:0]
	for _, a := range all {
		if !seen[a] {
			seen[a] = true
			kept = append(kept, a)
		}
	}
	return kept, err
}

func some(dice *rand.Rand, addrs []netip.AddrPort) []netip.AddrPort {
	dice.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs[:min(len(addrs), sought)]
}

// contact exchanges all that is known with each address, and returns how many
// answered and what was wrong with the last one that did not.
func (g *Gossip) contact(addrs []netip.AddrPort) (reached int, err error) {
	var mu sync.Mutex
	var working sync.WaitGroup
	queue := make(chan netip.AddrPort, len(addrs))
	for _, a := range addrs {
		queue <- a
	}
	close(queue)
	for range min(searchers, len(addrs)) {
		working.Go(func() {
			defer g.panics.All("the search for members")
			for a := range queue {
				if g.ctx.Err() != nil {
					return
				}
				_, bad := g.list.Join([]string{a.String()})
				mu.Lock()
				if bad == nil {
					reached++
				} else {
					err = fmt.Errorf("gossip: join %s: %s", a, advice(bad))
				}
				mu.Unlock()
			}
		})
	}
	working.Wait()
	return reached, err
}

// advice says what memberlist's error of a join most likely means.
func advice(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	switch {
	case strings.Contains(text, "could decrypt"), strings.Contains(text, "is encrypted"), strings.Contains(text, "not encrypted"):
		return "the other side has another gossip key: give both the same key file (" + text + ")"
	case strings.HasSuffix(text, "EOF"):
		return "it hung up: is that the gossip port, and of the same cluster's name? (" + text + ")"
	}
	return text
}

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
