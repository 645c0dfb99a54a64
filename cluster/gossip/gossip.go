package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/panics"
)

// Config of Start. Only Self, Cluster, Bind, Log, Registerer, Now and Changed are needed.
type Config struct {
	Self       topology.Member // with the address of its data port
	Name       string          // of this member, for operators
	Version    string          // of its program
	Cluster    string
	Bind       string           // host:port, UDP and TCP; port 0 is a free one
	Advertise  string           // host:port at which others reach Bind, which may then be every address; port 0 is that of Bind
	Keys       string           // file of base64 keys of 32 bytes, the one to use first; without it on loopback addresses only
	Join       []string         // host:port, dns:name:port, or file:path with one of these on each line
	Met        []netip.AddrPort // members of before: they are looked for as well, and a node without seeds that finds none is the first
	MetFile    string           // where they are written down for the next start; empty: nowhere
	Expect     int              // members that Ready wants to see
	Log        *slog.Logger
	Registerer prometheus.Registerer
	Now        func() time.Time
	// Changed gets every new list of live members, sorted by id, this one among
	// them. One goroutine calls it, and waits for it.
	Changed   func([]topology.Member)
	Fatal     func(error)          // ends the process in order; nil: a panic does it
	Transport memberlist.Transport // nil: UDP and TCP at Bind; it is shut down by Close
	SyncTime  func() time.Duration // of this member's disk, for the others' SyncTimes; must not wait
	// Answers reports whether a member still answers on its data port. It must not wait.
	Answers func(id string) bool
}

// Gossip is this node's place among the members.
type Gossip struct {
	config   Config
	tuning   tuning
	name     string // memberlist's for this process
	started  time.Time
	addr     netip.AddrPort
	seeds    []seed
	met      []netip.AddrPort // members of before; of seek only, as written
	written  bool             // they are in the file
	keys     *keys            // nil without encryption
	dice     *rand.Rand       // of seek only
	roster   roster
	warnings *ratelog.Log
	panics   *panics.Log
	metrics  *metrics
	list     *memberlist.Memberlist

	joined      atomic.Bool
	forgot      atomic.Bool            // an operator has dropped a member
	lastJoin    atomic.Pointer[string] // why a search for members failed last
	excluded    atomic.Pointer[error]  // see exclusion
	dirty       chan struct{}          // the list may have changed
	redescribed chan struct{}          // this member's own description has changed

	ctx     context.Context
	stop    context.CancelFunc
	working sync.WaitGroup

	ending   sync.Mutex // held by Leave and Close
	leaving  atomic.Bool
	closed   bool
	announce chan struct{} // has a place for one: memberlist's UpdateNode is not for two at a time
}

// Start opens the port and returns; the search for the seeds goes on in the
// background until one is reached.
func Start(c Config) (*Gossip, error) { return start(c, tuned) }

func start(c Config, t tuning) (*Gossip, error) {
	g, err := prepare(c, t)
	if err != nil {
		return nil, err
	}
	at, advertise, err := g.addresses()
	if err != nil {
		return nil, err
	}
	if err := g.open(at, advertise); err != nil {
		return nil, err
	}
	g.metrics.register(c.Registerer)
	g.ctx, g.stop = context.WithCancel(context.Background())
	g.working.Go(g.publish)
	g.working.Go(g.seek)
	g.working.Go(g.tell)
	if g.keys != nil {
		g.working.Go(g.rereadKeys)
	}
	if g.joined.Load() {
		g.touch()
	}
	return g, nil
}

func prepare(c Config, t tuning) (*Gossip, error) {
	if c.Log == nil || c.Registerer == nil || c.Now == nil || c.Changed == nil {
		return nil, errors.New("gossip: Log, Registerer, Now and Changed are required")
	}
	meta, err := encode(c.Cluster, c.Self)
	if err != nil {
		return nil, err
	}
	g := &Gossip{
		config: c, tuning: t, name: c.Self.Name(), started: c.Now(),
		dirty: make(chan struct{}, 1), redescribed: make(chan struct{}, 1), announce: make(chan struct{}, 1),
	}
	for _, s := range c.Join {
		parsed, err := parseSeed(s)
		if err != nil {
			return nil, err
		}
		g.seeds = append(g.seeds, parsed)
	}
	g.met = slices.Clone(c.Met)
	g.joined.Store(len(g.seeds)+len(g.met) == 0)
	g.dice = rand.New(rand.NewPCG(cmp.Or(t.seed, rand.Uint64()), 0))
	profile := Profile{Name: c.Name, Version: c.Version}
	if c.Keys != "" {
		if g.keys, err = openKeys(c.Keys); err != nil {
			return nil, err
		}
		profile.Keys = g.keys.fingerprints()
	}
	g.warnings = ratelog.New(c.Log, c.Now)
	g.panics = panics.New(c.Log, nil, c.Fatal)
	g.roster = roster{
		cluster: c.Cluster, now: c.Now, answers: c.Answers, meta: profile.appendTo(meta), peers: map[string]*record{},
		self: Peer{Member: c.Self, Profile: profile, State: Alive, Since: c.Now()},
	}
	g.metrics = newMetrics(g)
	return g, nil
}

// open starts memberlist.
func (g *Gossip) open(at, advertise netip.AddrPort) error {
	logs := &logs{
		log: g.config.Log, panics: g.panics, refuse: g.refuse, suspected: g.suspected, streamed: g.streamed,
		refuted: func() { g.metrics.refuted.Inc() },
	}
	transport, from := g.config.Transport, netip.Addr{}
	if transport == nil {
		port, err := openPort(at, logs)
		if err != nil {
			return err
		}
		transport, from, advertise = port, at.Addr(), withPort(advertise, port.GetAutoBindPort())
	}
	limited := limitTransport(transport, from, g.refuse, g.panics)
	limited.advertise = advertise
	logs.transport.Store(limited)
	ip, port, err := limited.FinalAdvertiseAddr("", 0)
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: %w", err), limited.Shutdown())
	}
	known, _ := netip.AddrFromSlice(ip)
	g.addr = netip.AddrPortFrom(known.Unmap(), uint16(port))
	c := g.tuning.memberlist(g.addr)
	c.Name, c.Label, c.Transport, c.Logger = g.name, g.config.Cluster, limited, logs.logger()
	if g.keys != nil {
		c.Keyring = g.keys.ring
	}
	d := delegate{g}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict, c.Ping = d, d, d, d, d, d
	g.roster.self.Gossip = g.addr.String()
	if g.list, err = memberlist.Create(c); err != nil {
		return errors.Join(fmt.Errorf("gossip: %w", err), limited.Shutdown())
	}
	return nil
}

// Addr is the host:port at which other members reach this one's gossip.
func (g *Gossip) Addr() string {
	return net.JoinHostPort(g.addr.Addr().String(), strconv.Itoa(int(g.addr.Port())))
}

// Update changes this member's own description and gossips it. The id and the
// incarnation stay. An invalid description is logged and dropped.
func (g *Gossip) Update(f func(*topology.Member)) {
	if err := g.roster.update(f); err != nil {
		g.config.Log.Error("this member cannot be described so", "error", err)
		return
	}
	g.touch()
	wake(g.redescribed)
}

// Leave tells the others that this member goes, and returns when one of them
// was told, or after the timeout with an error. It stays able to answer them
// until Close, which should follow. Later calls do nothing.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.ending.Lock()
	defer g.ending.Unlock()
	if g.closed || g.leaving.Swap(true) {
		return nil
	}
	g.Update(func(m *topology.Member) { m.Leaving = true })
	if !g.alone() {
		if err := g.advertise(timeout / 3); err == nil {
			g.pause(min(2*g.tuning.spread, timeout/6))
		}
	}
	if err := g.list.Leave(max(timeout/3, time.Millisecond)); err != nil {
		return fmt.Errorf("gossip: nobody was told that this member leaves: %w", err)
	}
	g.roster.leave()
	if !g.alone() {
		g.pause(min(5*g.tuning.spread, timeout/6)) // it is told a few times: datagrams get lost
	}
	return nil
}

// Close ends everything without telling the others: Leave does that. It waits
// for the goroutines. Later calls do nothing.
func (g *Gossip) Close() error {
	g.stop()
	g.ending.Lock()
	defer g.ending.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	err := g.list.Shutdown()
	g.working.Wait()
	g.metrics.unregister(g.config.Registerer)
	return err
}

// publish calls Changed when the list has changed, soon after and once for what
// comes together.
func (g *Gossip) publish() {
	defer g.panics.All("the list of members")
	var last []topology.Member
	var held <-chan time.Time // a holdTime ends; nil: there is none
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.dirty:
		case <-held:
		}
		if last != nil && !g.pause(g.tuning.debounce) {
			return
		}
		select {
		case <-g.dirty:
		default:
		}
		if err := g.exclusion(); err != nil {
			g.end(err)
			return
		}
		if newer, ok := g.roster.successor(); ok {
			g.warnings.Error(newer.Gossip, "a newer process of this node's store is a member: stop this one")
		}
		list, after := g.roster.members()
		held = nil
		if after > 0 {
			held = time.After(after)
		}
		if !g.joined.Load() || topology.Same(last, list) {
			continue
		}
		last = list
		g.metrics.changes.Inc()
		g.config.Changed(slices.Clone(list))
	}
}

// tell gossips this member's own description when it has changed.
func (g *Gossip) tell() {
	defer g.panics.All("the description of this member")
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.redescribed:
		}
		for !g.leaving.Load() && g.advertise(time.Second) != nil {
			// Nobody was told, or a refutation came between and memberlist dropped the update.
			if !g.pause(g.tuning.debounce) {
				return
			}
		}
	}
}

func (g *Gossip) advertise(timeout time.Duration) error {
	g.announce <- struct{}{}
	defer func() { <-g.announce }()
	return g.list.UpdateNode(max(timeout, time.Millisecond))
}

func (g *Gossip) rereadKeys() {
	defer g.panics.All("the gossip keys")
	last := ""
	for g.pause(g.tuning.rereadKeys) {
		err := g.keys.reload(g.config.Now())
		if err != nil && err.Error() != last {
			g.config.Log.Error("the keys stay as they were", "error", err)
		}
		last = ""
		if err != nil {
			last = err.Error()
		}
		if now := g.keys.fingerprints(); g.roster.setKeys(now) {
			g.config.Log.Info("the gossip keys have changed: the first encrypts, all decrypt", "fingerprints", now)
			g.Update(func(*topology.Member) {})
		}
	}
}

func (g *Gossip) refuse(from, reason, why string) {
	g.metrics.refusals.WithLabelValues(reason).Inc()
	g.warnings.Warn(from, "refused what came to the gossip port", "reason", reason, "why", ratelog.Truncate(why))
}

func (g *Gossip) suspected(name string) {
	g.metrics.suspicions.Inc()
	if g.roster.answered(name, false) {
		g.config.Log.Info("a member does not answer", "member", topology.NodeOf(name))
	}
}

// streamed takes a probe that only TCP has answered.
func (g *Gossip) streamed(name string) {
	g.metrics.streamed.Inc()
	if at, ok := g.roster.streamed(name); ok {
		g.config.Log.Warn("gossip reaches a member by TCP only, so news takes seconds: open UDP, both ways", "member", topology.NodeOf(name), "gossip", at)
	}
}

func (g *Gossip) touch() { wake(g.dirty) }

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Status is what a node says about the members.
type Status struct {
	Addr     string // of its own gossip
	Members  []Peer // by id, with those that are gone and not forgotten
	Seeds    []string
	Joined   bool
	LastJoin string // why the last search for members reached nobody; empty if it reached one
	Expect   int
	Health   int // 0 is well; up to 7 if this node is late with its own work
}

// Status of the members, as this node sees them.
func (g *Gossip) Status() Status {
	return Status{
		Addr: g.Addr(), Members: g.roster.known(), Seeds: slices.Clone(g.config.Join), Joined: g.joined.Load(),
		LastJoin: g.joinError(), Expect: g.config.Expect, Health: g.health(),
	}
}

// Ready says why this node should get no traffic, or nil.
func (g *Gossip) Ready() error {
	visible := g.count(Alive) + g.count(Suspect)
	switch {
	case g.exclusion() != nil:
		return g.exclusion()
	case g.leaving.Load():
		return errors.New("gossip: this node leaves the cluster")
	case !g.joined.Load() && len(g.seeds) == 0:
		return errors.New("gossip: joining: the node looks for the members that it has met before")
	case !g.joined.Load():
		return fmt.Errorf("gossip: joining: no seed of %q was reached yet; a first node is started without seeds: %s",
			g.config.Join, g.joinError())
	case visible < g.config.Expect:
		return fmt.Errorf("gossip: this node sees %d members and expects %d, so the others must start without waiting for it "+
			"(Kubernetes: podManagementPolicy Parallel): %s", visible, g.config.Expect, g.joinError())
	}
	if newer, ok := g.roster.successor(); ok {
		return fmt.Errorf("gossip: a newer process of this node's store is a member at %s: stop this one", newer.Addr)
	}
	return nil
}

func (g *Gossip) joinError() string {
	if text := g.lastJoin.Load(); text != nil {
		return *text
	}
	return ""
}

func (g *Gossip) count(s State) (n int) {
	for _, p := range g.roster.known() {
		if p.State == s {
			n++
		}
	}
	return n
}

// alone says whether no other member is live.
func (g *Gossip) alone() bool {
	list, _ := g.roster.members()
	return len(list) < 2
}

func (g *Gossip) health() int { return g.list.GetHealthScore() }

// tuning is what only tests change.
type tuning struct {
	probe      time.Duration // one member is probed in each
	timeout    time.Duration // of a direct probe
	spread     time.Duration // between rounds of gossip
	debounce   time.Duration // from a change to Changed
	rereadKeys time.Duration
	firstJoin  time.Duration // pause after the first failure to join; it doubles
	lastJoin   time.Duration // and this is its bound
	rejoin     time.Duration // between searches for those out of sight
	lookup     resolver
	seed       uint64 // of the dice; 0: a new one
}

// With these a killed member is known as dead everywhere within 3 s, at 3 and at
// 16 members, mostly in 2 s: a probe fails after 0.25 s, and the suspicion lasts
// 0.75 s, or 0.9 s of 16, if one more member finds the same, and else twice as
// long. The nacks of indirect probes come after twice the timeout: they must
// come before the probe ends, or the prober takes itself for ill. Gossip is quick
// so that a suspect hears of it and refutes it in time, and each member repeats
// news in two rounds: after one, somebody in nine is left out one time in twenty,
// until the next full exchange.
var tuned = tuning{
	probe: 250 * time.Millisecond, timeout: 110 * time.Millisecond, spread: 50 * time.Millisecond,
	debounce: 100 * time.Millisecond, rereadKeys: 2 * time.Second,
	firstJoin: 250 * time.Millisecond, lastJoin: 5 * time.Second, rejoin: 10 * time.Second,
	lookup: lookup,
}

const (
	suspicionMult    = 3 // as many probes; with 3 members one of the two others has to agree
	suspicionMaxMult = 2 // how much longer a suspicion lasts in which nobody agrees
	spreadTo         = 4 // members in each round
	repeats          = 8 // of news by each member; 10 members and more repeat it twice as often
	streamTimeout    = 3 * time.Second
	fullExchange     = 10 * time.Second // between exchanges of all that two members know
)

func (t *tuning) memberlist(at netip.AddrPort) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.BindAddr, c.BindPort = at.Addr().String(), int(at.Port())
	c.AdvertisePort = c.BindPort
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = t.probe, t.timeout, t.spread
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = suspicionMult, suspicionMaxMult
	c.GossipNodes, c.RetransmitMult = spreadTo, repeats
	c.PushPullInterval, c.TCPTimeout = fullExchange, streamTimeout
	c.EnableCompression = false // what is sent is small
	return c
}

// pause sleeps for d. It reports false if the Gossip is closed first.
func (g *Gossip) pause(d time.Duration) bool { return pause.For(g.ctx, d) == nil }
