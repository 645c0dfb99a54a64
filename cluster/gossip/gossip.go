package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/internal/pause"
	"rollcall/internal/wheel"
)

// Config configures Start. Self, Cluster, Bind, Log, Registerer, Now and Changed are required.
type Config struct {
	Self       topology.Member // this member, including the address of its data port
	Name       string          // this member's name, shown to operators
	Version    string          // the version of this member's program, shown to operators
	Cluster    string
	Bind       string           // host:port to listen on, for UDP and TCP; port 0 picks a free port
	Advertise  string           // host:port at which others reach Bind, which may then be a wildcard; port 0 means Bind's port
	Keys       string           // path of the file of base64 keys, primary key first; optional only on loopback addresses
	Join       []string         // the seeds: host:port, dns:name:port, or file:path with one seed on each line
	Met        []netip.AddrPort // the members known in the last run; a node without seeds that reaches none of them starts alone
	MetFile    string           // file in which the members' addresses are saved for the next start; may be empty
	Expect     int              // the search for members goes on while fewer are alive
	Log        *slog.Logger
	Registerer prometheus.Registerer
	Now        func() time.Time
	// Changed receives each new list of live members, including this one, sorted by id. Calls never overlap.
	Changed   func([]topology.Member)
	Fatal     func(error)          // shuts the process down after an unrecoverable error; if nil, Gossip panics
	Transport memberlist.Transport // if nil, UDP and TCP at Bind are used; Close shuts it down
	SyncTime  func() time.Duration // returns the sync latency of this member's disk, for the others' SyncTimes; must not block
	// MayStartAlone reports whether the node can do without seeds that do not answer. It may be nil, and must not block.
	MayStartAlone func() bool
	// Answers reports whether a member still answers on its data port. It must not block.
	Answers func(id string) bool
	// IsMember reports whether a node belongs to the cluster. One that does not is passed to Changed, but is neither
	// counted nor in the Status. If IsMember is nil, all nodes belong. It must not block.
	IsMember func(topology.Member) bool
	// Refuse returns the reason why the node at a gossip address must be kept out of the gossip, or nil. It may be nil,
	// and must not block.
	Refuse func(m topology.Member, addr string) error
}

// Gossip is this node's membership in the cluster and its view of the other members.
type Gossip struct {
	config   Config
	tuning   tuning
	name     string // this process's name in memberlist
	started  time.Time
	addr     netip.AddrPort
	seeds    []seed
	met      atomic.Pointer[[]netip.AddrPort] // addresses of the members met so far
	written  atomic.Bool                      // the addresses in met have been saved to Config.MetFile
	writing  sync.Mutex                       // held while met, written and that file change
	keys     *keys                            // nil without encryption
	dice     *rand.Rand                       // random numbers; used only by the seek goroutine
	roster   roster
	warnings *logging.Limited
	panics   *logging.Panics
	metrics  *metrics
	list     *memberlist.Memberlist

	expect      atomic.Int64 // see Config.Expect
	strangers   strangers
	joined      atomic.Bool
	forgot      atomic.Bool                      // an operator has made this node forget a member
	lastJoin    atomic.Pointer[string]           // the error of the last search for members; nil after a success
	excluded    atomic.Pointer[error]            // why this node must leave the cluster; nil if it need not
	resolved    atomic.Pointer[seedList]         // the seeds of the last search; nil before the first has ended
	searched    atomic.Pointer[[]netip.AddrPort] // the targets of the last search; nil while none is needed
	dirty       chan struct{}                    // signals that the member list may have changed
	news        chan struct{}                    // signals that memberlist has something to tell
	redescribed chan struct{}                    // signals that this member's own description has changed

	ctx     context.Context
	stop    context.CancelFunc
	working sync.WaitGroup

	ending      sync.Mutex // held by Leave and Close
	leaving     atomic.Bool
	keysRefused atomic.Bool
	closed      bool
	announce    chan struct{} // semaphore that prevents concurrent calls of memberlist's UpdateNode
}

// Start opens the gossip port and returns. The search for the seeds continues in the background until one is reached.
func Start(c Config) (*Gossip, error) {
	g, err := start(c, tuned)
	if err == nil {
		wheel.MoveGrid(time.Now()) // memberlist's probes then wake the process no more often than its other periodic work
	}
	return g, err
}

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
	g.working.Go(g.pingAbsent)
	g.working.Go(g.tell)
	g.working.Go(g.spreadNews)
	if g.keys != nil {
		g.working.Go(g.rereadKeys)
	}
	if g.joined.Load() {
		g.touch()
	}
	return g, nil
}

func prepare(c Config, t tuning) (_ *Gossip, err error) {
	if c.Log == nil || c.Registerer == nil || c.Now == nil || c.Changed == nil {
		return nil, errors.New("gossip: Log, Registerer, Now and Changed are required")
	}
	g := &Gossip{
		config: c, tuning: t, name: c.Self.Name(), started: c.Now(),
		dirty: make(chan struct{}, 1), redescribed: make(chan struct{}, 1), announce: make(chan struct{}, 1),
		news: make(chan struct{}, 1),
	}
	g.SetExpect(c.Expect)
	for _, s := range c.Join {
		parsed, err := parseSeed(s)
		if err != nil {
			return nil, err
		}
		g.seeds = append(g.seeds, parsed)
	}
	g.met.Store(new(slices.Clone(c.Met)))
	g.joined.Store(len(g.seeds)+len(c.Met) == 0)
	g.dice = rand.New(rand.NewPCG(cmp.Or(t.seed, rand.Uint64()), 0))
	profile := Profile{Name: c.Name, Version: c.Version}
	if c.Keys != "" {
		if g.keys, err = openKeys(c.Keys); err != nil {
			return nil, err
		}
		profile.Keys = g.keys.fingerprints()
	}
	meta, err := encode(c.Cluster, c.Self, profile)
	if err != nil {
		return nil, err
	}
	g.warnings = logging.NewLimited(c.Log, c.Now)
	g.panics = logging.NewPanics(c.Log, nil, c.Fatal)
	g.roster = roster{
		cluster: c.Cluster, now: c.Now, answers: c.Answers, isMember: c.IsMember, meta: meta, peers: map[string]*record{},
		self: Peer{Member: c.Self, Profile: profile, State: Alive, Since: c.Now()},
	}
	g.metrics = newMetrics(g)
	return g, nil
}

func (g *Gossip) open(at, advertise netip.AddrPort) error {
	logs := &logs{
		log: g.config.Log, panics: g.panics, refuse: g.refuse, suspected: g.suspected, streamed: g.streamed, refuted: g.refuted,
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

// Addr returns the host:port at which other members reach this node's gossip port.
func (g *Gossip) Addr() string { return g.addr.String() }

// Update changes this member's own description and gossips it. Changes to the id and the incarnation are ignored. An
// invalid description is logged and discarded.
func (g *Gossip) Update(f func(*topology.Member)) {
	if err := g.roster.update(f); err != nil {
		g.config.Log.Error("ignored an invalid change to this member's description", "error", err)
		return
	}
	g.touch()
	wake(g.redescribed)
}

// Leave announces that this member is leaving. It returns when at least one other member has been told, or with an
// error after the timeout. The node keeps answering probes until Close, which should follow. Later calls do nothing.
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
		g.pause(min(5*g.tuning.spread, timeout/6)) // allow time for repeats of the announcement, since datagrams can be lost
	}
	return nil
}

// Close closes the port and waits for the goroutines. Unlike Leave, it tells no other member. It is idempotent.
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

// publish calls Config.Changed when the member list has changed. It combines changes that come in quick succession.
func (g *Gossip) publish() {
	defer g.panics.All("the list of members")
	var last []topology.Member
	var held <-chan time.Time // fires when a dead member that is still listed must be checked again; nil if there is none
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
		joined := g.joined.Load() // read first, so that the list has the nodes that the search has found
		list, after := g.roster.members()
		held = nil
		if after > 0 {
			held = time.After(after)
		}
		if !joined || topology.Same(last, list) {
			continue
		}
		if !g.written.Load() {
			g.remember() // the file marks the data directory as a member's, before the node acts as one
		}
		last = list
		g.metrics.changes.Inc()
		g.config.Changed(slices.Clone(list))
	}
}

// tell gossips this member's own description whenever it changes.
func (g *Gossip) tell() {
	defer g.panics.All("the description of this member")
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.redescribed:
		}
		for !g.leaving.Load() && g.advertise(time.Second) != nil {
			// Try again. Either no member was reached, or memberlist dropped the update because it was refuting a
			// suspicion of this node at the same time.
			if !g.pause(g.tuning.debounce) {
				return
			}
		}
		g.revisitStrangers()
	}
}

func (g *Gossip) advertise(timeout time.Duration) error {
	g.announce <- struct{}{}
	defer func() { <-g.announce }()
	g.hurry()
	return g.list.UpdateNode(max(timeout, time.Millisecond))
}

func (g *Gossip) rereadKeys() {
	defer g.panics.All("the gossip keys")
	g.keys.others = func() []Peer {
		return slices.DeleteFunc(g.roster.known(), func(p Peer) bool { return p.ID == g.config.Self.ID || !p.live() || p.Profile.Keys == "" })
	}
	last := ""
	for wheel.Await(g.ctx, g.tuning.rereadKeys) {
		err := g.keys.reload(g.config.Now())
		g.keysRefused.Store(err != nil)
		if err != nil && err.Error() != last {
			g.config.Log.Error("reloading the gossip keys failed; keeping the previous keys", "error", err)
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

// KeysRefused reports whether the node keeps its previous keys because the key file is invalid or would cut it off.
func (g *Gossip) KeysRefused() bool { return g.keysRefused.Load() }

func (g *Gossip) refuse(from, reason, why string) {
	g.metrics.refusals.WithLabelValues(reason).Inc()
	g.warnings.Warn(from, "refused a message on the gossip port", "reason", reason, "why", logging.Truncate(why))
}

func (g *Gossip) suspected(name string) {
	g.hurry()
	g.metrics.suspicions.Inc()
	if g.roster.answered(name, false) {
		g.config.Log.Info("a member does not answer", "member", topology.NodeOf(name))
	}
}

// refuted is called when this node has denied that it is suspected or dead.
func (g *Gossip) refuted() {
	g.hurry()
	g.metrics.refuted.Inc()
}

// streamed records that the named member answered a probe over TCP but not over UDP.
func (g *Gossip) streamed(name string) {
	g.metrics.streamed.Inc()
	if at, ok := g.roster.streamed(name); ok {
		g.config.Log.Warn("gossip reaches a member by TCP only, so changes spread slowly: allow UDP in both directions", "member", topology.NodeOf(name), "gossip", at)
	}
}

func (g *Gossip) touch() { wake(g.dirty) }

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Status is a node's view of the cluster's membership.
type Status struct {
	Addr     string // host:port of this node's gossip port
	Members  []Peer // sorted by id; includes members that are gone but not yet forgotten
	Seeds    []string
	Joined   bool
	LastJoin string // the error of the last search for members; empty if it succeeded
	Expect   int
	Health   int // memberlist's health score: 0 is healthy, up to 7 if this node is slow to handle probes
}

// Status returns this node's view of the members.
func (g *Gossip) Status() Status {
	return Status{
		Addr: g.Addr(), Members: g.roster.known(), Seeds: slices.Clone(g.config.Join), Joined: g.joined.Load(),
		LastJoin: g.joinError(), Expect: g.expected(), Health: g.health(),
	}
}

// SetExpect changes Config.Expect.
func (g *Gossip) SetExpect(members int) { g.expect.Store(int64(members)) }

func (g *Gossip) expected() int { return int(g.expect.Load()) }

// Search returns nil once this node has reached a member or can do without one, and until then what it has tried.
func (g *Gossip) Search() error {
	if g.joined.Load() {
		return nil
	}
	text := fmt.Sprintf("no seed of %q was reached yet, so this node waits for a second one", g.config.Join)
	if len(g.seeds) == 0 {
		text = "no member of the last run was reached yet"
	}
	if last := g.joinError(); last != "" {
		text += "; the last attempt: " + last
	}
	return errors.New(text)
}

// Exclusion returns the reason why this node cannot be a member beside the nodes that it has found, or nil.
func (g *Gossip) Exclusion() error {
	if newer, ok := g.roster.successor(); ok {
		return fmt.Errorf("a newer process of this node's store is a member at %s: stop this one", newer.Addr)
	}
	return g.exclusion()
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

// alone reports whether this node is the only one in the list.
func (g *Gossip) alone() bool {
	list, _ := g.roster.members()
	return len(list) < 2
}

func (g *Gossip) health() int { return g.list.GetHealthScore() }

// tuning holds the timing parameters. Only tests change them.
type tuning struct {
	probe      time.Duration // interval between probes, each of one member
	timeout    time.Duration // timeout of a direct probe
	spread     time.Duration // interval between the rounds that spread news
	debounce   time.Duration // delay between a change and the call of Config.Changed
	rereadKeys time.Duration
	firstJoin  time.Duration // delay after the first failed join; it doubles with each failure
	lastJoin   time.Duration // upper limit of that delay, and the timeout for resolving the seeds
	rejoin     time.Duration // interval between searches for missing members
	lookup     resolver
	seed       uint64 // seed of the random numbers; 0 picks a random seed
}

// With these timings, all members usually learn of a killed member within 2 s. With 16 members it can take over 3 s,
// because probes are in random order. A probe fails after 0.25 s. The member is then suspected for 0.75 s (0.9 s with
// 16 members) if another member confirms the suspicion, and twice as long if not.
//
// The probe interval must be more than twice the probe timeout, because the negative answers to indirect probes take
// that long to arrive. Without them, the probing member considers itself unhealthy.
//
// While there is news, rounds are frequent, so that a suspected member can refute the suspicion in time. Each member repeats an
// update for two rounds. With only one round, one of nine members would miss one update in twenty until the next
// exchange of the complete state.
var tuned = tuning{
	probe: wheel.Beat, timeout: 110 * time.Millisecond, spread: 50 * time.Millisecond,
	debounce: 100 * time.Millisecond, rereadKeys: 2 * time.Second,
	firstJoin: 250 * time.Millisecond, lastJoin: 5 * time.Second, rejoin: 4 * time.Second,
	lookup: lookup,
}

const (
	suspicionMult    = 3 // length of a suspicion, in probe intervals
	suspicionMaxMult = 2 // factor by which an unconfirmed suspicion lasts longer
	spreadTo         = 4 // number of members that each gossip round is sent to
	repeats          = 8 // how often each member repeats an update; doubled with 10 or more members
	streamTimeout    = 3 * time.Second
	fullExchange     = 10 * time.Second // interval between exchanges of the complete state with another member
)

func (t *tuning) memberlist(at netip.AddrPort) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.BindAddr, c.BindPort = at.Addr().String(), int(at.Port())
	c.AdvertisePort = c.BindPort
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = t.probe, t.timeout, t.probe
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = suspicionMult, suspicionMaxMult
	c.GossipNodes, c.RetransmitMult = spreadTo, repeats
	c.PushPullInterval, c.TCPTimeout = fullExchange, streamTimeout
	c.EnableCompression = false // the messages are too small to benefit
	return c
}

// pause sleeps for d. It reports false if the Gossip is closed first.
func (g *Gossip) pause(d time.Duration) bool { return pause.For(g.ctx, d) == nil }
