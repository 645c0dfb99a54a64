package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"rollcall/cluster/clock"
	"rollcall/internal/files"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
)

const (
	sought     = 16               // one search contacts at most this many seeds, and at most this many missing members
	searchers  = 4                // number of addresses that are contacted concurrently
	startTime  = 10 * time.Second // unreachable seeds cause no warning for this long, since they may be starting too
	heartbeat  = time.Second      // longest time that the search for members sleeps
	stoppedFor = 2 * time.Second  // if the search's sleep overruns by more than this, the process was paused
)

// seek contacts the seeds until one is reached, and again whenever members are missing. After a pause of this process
// it searches even if no member is missing, because the others may have declared this node dead.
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
			if paused || !g.joined.Load() || g.incomplete() || g.resolved.Load() == nil && len(g.seeds)+len(*g.met.Load()) > 0 {
				failures = g.search(paused, failures)
				g.goAlone(begun)
			} else {
				g.lastJoin.Store(nil) // no search is needed, so clear the last error
				g.searched.Store(nil)
			}
			now = g.config.Now()
			next = now.Add(g.delay(failures))
		}
		pauses.Beat(now.Sub(begun))
		g.remember()
		if !g.awaitSearch(next.Sub(now)) {
			return
		}
	}
}

// awaitSearch sleeps until the next search is due, or for a heartbeat at most. It reports false if the Gossip is closed first.
func (g *Gossip) awaitSearch(due time.Duration) bool {
	if g.joined.Load() && due >= wheel.Beat {
		return wheel.Await(g.ctx, min(heartbeat, due))
	}
	return g.pause(min(heartbeat, max(due, time.Millisecond)))
}

// delay returns the time until the next search, with jitter.
func (g *Gossip) delay(failures int) time.Duration {
	d := g.tuning.rejoin
	if !g.joined.Load() {
		d = min(g.tuning.firstJoin<<min(failures, 10), g.tuning.lastJoin)
		return d/2 + time.Duration(g.dice.Int64N(int64(d)))
	}
	return d - d/10 + time.Duration(g.dice.Int64N(int64(d/5)))
}

// incomplete reports whether any known or expected member is missing.
func (g *Gossip) incomplete() bool {
	return len(g.roster.missing()) > 0 || g.count(Alive)+g.count(Suspect) < g.expected() ||
		len(g.seeds)+len(*g.met.Load()) > 0 && g.withoutMembers() || g.hasUnknownSeed() || g.seedsMayBeStale()
}

// hasUnknownSeed reports whether a seed leads to no live member. Such a seed may be a node that has lost its data and
// now runs as a cluster of its own, or one that this node must go on refusing.
func (g *Gossip) hasUnknownSeed() bool {
	s := g.SeedStatus()
	return !s.Met && len(s.Addrs) > 0
}

// withoutMembers reports whether no other member of this node's cluster is alive.
func (g *Gossip) withoutMembers() bool { return g.count(Alive)+g.count(Suspect) < 2 }

// search contacts seeds and missing members. It returns the number of consecutive searches that have reached nobody.
func (g *Gossip) search(paused bool, failures int) int {
	ctx, cancel := context.WithTimeout(g.ctx, g.tuning.lastJoin)
	defer cancel()
	seeds, err := g.tuning.lookup.resolve(ctx, g.seeds)
	addrs := g.targets(addressesOf(seeds), paused)
	g.searched.Store(&addrs)
	list := g.resolved.Load().next(seeds, err == nil)
	g.resolved.Store(list)
	answered, failed := g.contact(addrs)
	g.resolved.Store(list.after(answered))
	reached := len(answered)
	err = errors.Join(err, failed)
	g.metrics.joins.WithLabelValues("reached").Add(float64(reached))
	switch {
	case g.ctx.Err() != nil:
		return failures
	// If there is no address to contact and no error, the only seed is this node itself.
	case reached > 0, err == nil && len(addrs) == 0:
		g.lastJoin.Store(nil)
		if reached == 0 && !g.joined.Load() {
			g.config.Log.Info("the only seed is this node itself, so it starts alone")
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
	text := logging.Truncate(err.Error())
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

// targets returns the addresses to contact: the seeds and the dead members, or a random sample if there are many. If
// this process has just been paused, it includes the live members too.
func (g *Gossip) targets(seeds []netip.AddrPort, paused bool) []netip.AddrPort {
	addrs := some(g.dice, seeds)
	var others []netip.AddrPort
	for _, p := range g.roster.known() {
		at, bad := netip.ParseAddrPort(p.Gossip)
		if bad == nil && (p.State == Dead || paused && p.live()) {
			others = append(others, at)
		}
	}
	if !g.joined.Load() || g.withoutMembers() {
		others = append(others, *g.met.Load()...)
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
	return kept
}

func some(dice *rand.Rand, addrs []netip.AddrPort) []netip.AddrPort {
	dice.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs[:min(len(addrs), sought)]
}

// contact exchanges the complete membership state with each address. It returns those that answered, and the error
// of the last one that did not.
func (g *Gossip) contact(addrs []netip.AddrPort) (reached []netip.AddrPort, err error) {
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
					reached = append(reached, a)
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

// advice adds the most likely cause to an error from memberlist's Join.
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

// aloneAfter is how long a node without seeds searches for the members of its last run before it starts alone.
const aloneAfter = 3 * time.Second

// Met returns the members' addresses that an earlier run saved in a Config.MetFile. A missing or unreadable file gives
// no addresses and no error, since the file is only a convenience: it spares the operator from listing seeds.
func Met(file string) (addrs []netip.AddrPort) {
	seeds, _ := readSeeds(file)
	for _, s := range seeds {
		if ip, err := netip.ParseAddr(s.host); err == nil {
			addrs = append(addrs, netip.AddrPortFrom(ip, s.port))
		}
	}
	return addrs
}

// remember saves the other members' addresses to Config.MetFile when they have changed, omitting members that have
// left. It does not overwrite the file from the last run until this node has met another member.
func (g *Gossip) remember() {
	g.writing.Lock()
	defer g.writing.Unlock()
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
	if g.written.Load() && slices.Equal(met, *g.met.Load()) {
		return
	}
	text := bytes.NewBufferString("# Where the other members were seen: the node looks for them when it starts.\n")
	for _, at := range met {
		fmt.Fprintln(text, at)
	}
	if err := files.Rewrite(g.config.MetFile, text.Bytes()); err != nil {
		g.warnings.Warn("members", "could not save the addresses of the other members", "error", err)
		return
	}
	g.met.Store(&met)
	g.written.Store(true)
}

// goAlone lets a node that has found no member within aloneAfter start alone, if it needs none of its seeds.
func (g *Gossip) goAlone(since time.Time) {
	if g.joined.Load() || g.config.Now().Sub(since) < aloneAfter {
		return
	}
	needsSeeds := g.hasOtherSeeds() && (g.config.MayStartAlone == nil || !g.config.MayStartAlone())
	if !needsSeeds && !g.joined.Swap(true) {
		g.config.Log.Info("no member of the last run answers; the node starts without them, and the search goes on", "members", *g.met.Load())
		g.touch()
	}
}

const (
	maxSeeds    = 1000
	maxSeedFile = 64 << 10
)

// seed is a place to look for members: a host and a port, or a file that lists more seeds.
type seed struct {
	host string // an IP address, or a name whose addresses are all tried
	port uint16
	dns  bool // the seed was written as dns:name:port, as for a headless service of Kubernetes
	file string
}

// parseSeed parses host:port, dns:name:port or file:path.
func parseSeed(s string) (seed, error) {
	if path, ok := strings.CutPrefix(s, "file:"); ok {
		if path == "" {
			return seed{}, errors.New("gossip: file: needs a path")
		}
		return seed{file: path}, nil
	}
	host, port, err := net.SplitHostPort(strings.TrimPrefix(s, "dns:"))
	if err != nil {
		return seed{}, fmt.Errorf("gossip: the seed %q is not host:port, dns:name:port or file:path", logging.Truncate(s))
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return seed{}, fmt.Errorf("gossip: the seed %q has no port from 1 to 65535", logging.Truncate(s))
	}
	if ip, err := netip.ParseAddr(host); err == nil && unicast(ip) && ip.Zone() == "" || err != nil && host != "" && plain(host, 253) {
		return seed{host: host, port: uint16(n), dns: strings.HasPrefix(s, "dns:")}, nil
	}
	return seed{}, fmt.Errorf("gossip: the seed %q names no host that can be reached", logging.Truncate(s))
}

// resolver looks up the IP addresses of a host name.
type resolver func(ctx context.Context, name string) ([]netip.Addr, error)

func lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

// resolve returns the seeds with their addresses, and those in files instead of the files. A seed that fails has no
// addresses, and adds to the error.
func (r resolver) resolve(ctx context.Context, seeds []seed) (list []resolvedSeed, err error) {
	var errs []error
	for _, s := range seeds {
		if s.file != "" {
			lines, err := readSeeds(s.file)
			if err != nil {
				list = append(list, resolvedSeed{name: "file:" + s.file})
			}
			found, more := r.resolve(ctx, lines)
			list = append(list, found...)
			errs = append(errs, err, more)
			continue
		}
		ips, err := r.ips(ctx, s.host)
		if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound && s.dns {
			err = fmt.Errorf("%s (a headless service of Kubernetes needs publishNotReadyAddresses)", dns.Err)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("gossip: the seed %s: %w", s.host, err))
		}
		resolved := resolvedSeed{name: net.JoinHostPort(s.host, strconv.Itoa(int(s.port)))}
		for _, ip := range ips {
			resolved.addrs = append(resolved.addrs, netip.AddrPortFrom(ip.Unmap(), s.port))
		}
		list = append(list, resolved)
	}
	return list, errors.Join(errs...)
}

func (r resolver) ips(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	return r(ctx, host)
}

// ReadSeeds returns the seeds in a file as host:port. If some lines are invalid, it returns the rest and an error.
func ReadSeeds(path string) (addresses []string, err error) {
	list, err := readSeeds(path)
	for _, s := range list {
		addresses = append(addresses, net.JoinHostPort(s.host, strconv.Itoa(int(s.port))))
	}
	return addresses, err
}

// readSeeds reads a file with one seed on each line; # begins a comment. It returns the valid seeds even if there is an
// error. A file without seeds is an error too, so that a node does not conclude that the cluster has no members.
func readSeeds(path string) (list []seed, err error) {
	var errs []error
	b, err := files.ReadText(path)
	if errors.As(err, new(*files.NotTextError)) {
		// A crash may have damaged a part of the file of members.
		errs = append(errs, fmt.Errorf("gossip: seeds: %w", err))
	} else if err != nil {
		return nil, fmt.Errorf("gossip: seeds: %w", err)
	}
	if len(b) > maxSeedFile {
		return nil, fmt.Errorf("gossip: the seed file %q is larger than %d bytes", path, maxSeedFile)
	}
	for line := range strings.Lines(strings.ReplaceAll(string(b), "\r", "\n")) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" || len(list) >= maxSeeds {
			continue
		}
		s, err := parseSeed(line)
		if err == nil && s.file != "" {
			err = fmt.Errorf("gossip: the seed file %q names another file", path)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		list = append(list, s)
	}
	if len(list)+len(errs) == 0 {
		return nil, fmt.Errorf("gossip: the seed file %q names no seed", path)
	}
	return list, errors.Join(errs[:min(len(errs), 3)]...)
}
