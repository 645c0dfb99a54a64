package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/wheel"
)

// Config of Start. Only Credentials, Fatal and Met may be missing.
type Config struct {
	System      *actor.ActorSystem // not started remotely before
	Cluster     string
	Self        topology.Member // Addr is ignored: it follows from Bind and Advertise
	Bind        string          // host:port; port 0 is a free one
	Advertise   string          // host:port at which others reach Bind, which then needs a port and may be every address
	Credentials *Credentials    // nil: no encryption, on loopback addresses only
	Log         *slog.Logger
	Wheel       *wheel.Wheel
	Now         func() time.Time
	Registerer  prometheus.Registerer
	Fatal       func(error) // ends the process in order; nil: a panic does it
	Node        Node
	Clock       Clock
	// Met says that something was heard of a member's process for the first time: it was
	// connected to, so its certificate is good, or its clock is known. It must not block.
	Met func()
}

// Node is whom the messages are for, *cluster.Node. No method may block.
type Node interface {
	// Header is the epoch and the hash of the node's table, for each envelope.
	Header() (epoch, table uint64)
	// Receive takes the envelopes of a member, in the order in which it sent
	// them, one at a time. The envelope belongs to it; its Sent has become how many
	// ms later it came than the peer's fastest ones.
	Receive(from string, e *messages.Envelope)
	// Lost says that messages to or from a member have gone astray.
	Lost(member string)
	// Suspect says that a member does not answer: its connection broke, or it has
	// acknowledged nothing for 300 ms and two round trips; false when it does again,
	// or is a member no more. It is called in order for each member.
	Suspect(member string, suspected bool)
	// Undelivered gives back what was queued for a member that is no more, or
	// for its former process. It is called by SetMembers.
	Undelivered(to string, queued []*messages.Routed)
}

// Clock learns what the members' clocks show, *clock.Clock.
type Clock interface {
	// Heard takes a member's time, as unix ms, and how many ms its machine's clock is
	// ahead of that. It reports whether nothing was known of that clock before.
	Heard(member string, unix, offset int64) (first bool)
	// Offset is how far the clock of this machine is ahead of Now.
	Offset() time.Duration
}

// Peers are the other members and the way to them.
type Peers struct {
	config    Config
	wire      wire
	warnings  *ratelog.Log
	panics    *panics.Log
	metrics   *metrics
	streams   atomic.Uint64 // the newest number of a stream: they rise over all peers
	roster    atomic.Pointer[roster]
	inbound   inbounds
	unknown   unknownPeers
	started   time.Time
	closing   atomic.Bool
	closed    sync.Once
	done      chan struct{} // closed when nobody is listened to any more
	transport *transport    // nil in tests that bring a wire of their own
}

// wire carries frames to an address and drops the connection to it.
type wire struct {
	deliver func(addr string, f *messages.Frame)
	cut     func(addr string)
}

// roster is an immutable list of the other members.
type roster struct {
	byID    map[string]*peer
	byAddr  map[string]*peer
	changed chan struct{} // closed when there is a newer one
}

type peer struct {
	member topology.Member
	out    *outbox
	in     *inbound
}

// Status of one peer. Sent, Shed, Coalesced and Lost count messages and states
// since the peer's process became a member, Suspicions how often it was suspected;
// InFlight counts envelopes.
type Status struct {
	ID          string `json:"id"`
	State       string `json:"state"`
	Queued      int    `json:"queued"`
	QueuedBytes int    `json:"queuedBytes"`
	InFlight    int    `json:"inFlight"`
	Sent        uint64 `json:"sent"`
	Shed        uint64 `json:"shed"`
	Coalesced   uint64 `json:"coalesced"`
	Suspected   bool   `json:"suspected"`
	Suspicions  uint64 `json:"suspicions"`
	Lost        uint64 `json:"lost"`
}

// Start opens the data port and makes this process a member of protoactor's
// cluster, alone until SetMembers. The address of the port is Addr. It is called
// once for an actor system, and once in a process: protoactor's remote sets
// gRPC's global logger.
func Start(c Config) (*Peers, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	p := newPeers(c)
	t := newTransport(p)
	if err := t.open(); err != nil {
		return nil, err
	}
	p.config.Self.Addr = t.port.Addr()
	p.wire = wire{deliver: t.port.Deliver, cut: t.port.Cut}
	p.transport = t
	p.metrics.register(c.Registerer)
	if c.Credentials != nil {
		c.Credentials.register(c.Registerer)
	}
	return p, nil
}

func newPeers(c Config) *Peers {
	p := &Peers{config: c, done: make(chan struct{}), started: c.Now()}
	p.warnings = ratelog.New(c.Log, c.Now)
	p.panics = panics.New(c.Log, nil, c.Fatal)
	p.metrics = newMetrics(p)
	p.roster.Store(&roster{changed: make(chan struct{})})
	return p
}

// Addr is the host:port at which other members reach this one.
func (p *Peers) Addr() string { return p.config.Self.Addr }

// SetMembers makes a list of live members the one that is talked to. It is
// called by one goroutine. A list without this member is ignored, since
// protoactor would shut it out for good. New members get an outbox; what was
// queued for those that are gone comes back by Undelivered before the call ends.
func (p *Peers) SetMembers(list []topology.Member) {
	if p.closing.Load() {
		return
	}
	self := p.config.Self
	if !slices.ContainsFunc(list, func(m topology.Member) bool { return m.ID == self.ID }) {
		p.config.Log.Error("a list of members without this node was ignored", "members", len(list))
		return
	}
	old := p.roster.Load()
	now, fresh := p.nextRoster(old, list)
	p.roster.Store(now)
	if p.transport != nil {
		p.transport.setMembers(now, list)
	}
	close(old.changed)
	for id, was := range old.byID {
		if is := now.byID[id]; is == nil || is.out != was.out {
			p.drop(id, was.out)
		}
	}
	for _, n := range fresh { // only now, so that a member is suspected by one process's outbox at a time
		go n.out.run()
		n.out.poke()
	}
}

// drop ends the outbox of a process that is no member any more.
func (p *Peers) drop(id string, o *outbox) {
	queued := o.close()
	if o.reported {
		p.config.Node.Suspect(id, false)
	}
	if len(queued) > 0 {
		p.config.Node.Undelivered(id, queued)
	}
}

// nextRoster makes the next roster; a peer whose process is the same is kept.
func (p *Peers) nextRoster(old *roster, list []topology.Member) (now *roster, fresh []*peer) {
	now = &roster{byID: map[string]*peer{}, byAddr: map[string]*peer{}, changed: make(chan struct{})}
	for _, m := range list {
		if m.ID == p.config.Self.ID || m.Addr == "" {
			continue
		}
		was := old.byID[m.ID]
		if was == nil || was.member.Incarnation != m.Incarnation || was.member.Addr != m.Addr {
			was = &peer{out: newOutbox(p, m), in: p.inbound.of(m)}
			fresh = append(fresh, was)
		}
		n := &peer{member: m, out: was.out, in: was.in}
		now.byID[m.ID] = n
		if at := now.byAddr[m.Addr]; at == nil || at.member.Incarnation < m.Incarnation {
			now.byAddr[m.Addr] = n
		}
	}
	return now, fresh
}

// Send queues a message for a member: ErrNoPeer, ErrOverloaded, ErrTooLarge,
// ErrClosed. The message belongs to Peers from then on.
func (p *Peers) Send(to string, r *messages.Routed) error {
	o, err := p.outbox(to)
	if err != nil {
		return err
	}
	return o.put(r, false)
}

// Return is Send for a message that the member has sent here and that belongs
// elsewhere.
func (p *Peers) Return(to string, r *messages.Routed) error {
	o, err := p.outbox(to)
	if err != nil {
		return err
	}
	return o.put(r, true)
}

// Notify queues a state for a gateway. While it waits it gives way, endpoint by
// endpoint, to newer states of its publisher. The state belongs to Peers from
// then on; its list of endpoints may be shared and is not changed.
func (p *Peers) Notify(to string, n *messages.Notify) error {
	o, err := p.outbox(to)
	if err != nil {
		return err
	}
	return o.notify(n)
}

// age is how long this process runs, in ms, from 1.
func (p *Peers) age() uint64 {
	return uint64(max(p.config.Now().Sub(p.started).Milliseconds(), 0)) + 1
}

func (p *Peers) outbox(to string) (*outbox, error) {
	if p.closing.Load() {
		return nil, ErrClosed
	}
	if n := p.roster.Load().byID[to]; n != nil {
		return n.out, nil
	}
	return nil, ErrNoPeer
}

func (p *Peers) met() {
	if p.config.Met != nil {
		p.config.Met()
	}
}

// HasMet says whether a member's present process was ever connected to.
func (p *Peers) HasMet(id string) bool {
	n := p.roster.Load().byID[id]
	return n != nil && n.out.met.Load()
}

// Status of every peer, by id.
func (p *Peers) Status() []Status {
	byID := p.roster.Load().byID
	all := make([]Status, 0, len(byID))
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		all = append(all, byID[id].out.status())
	}
	return all
}

// flushTime is how long Close waits for what is queued.
const flushTime = time.Second

// Close sends what is queued, for a second at most, and ends every connection
// and goroutine, within five. Neither Node nor Met is called once it has returned. It must
// not overlap with SetMembers.
func (p *Peers) Close() {
	p.closed.Do(func() {
		p.closing.Store(true)
		p.flush()
		close(p.done)
		for _, n := range p.roster.Load().byID {
			n.out.close()
		}
		if p.transport != nil {
			p.transport.close()
		}
	})
}

func (p *Peers) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	for {
		busy := false
		for _, n := range p.roster.Load().byID {
			s := n.out.status()
			busy = busy || s.State == stateNames[connected] && s.Queued+s.InFlight > 0
		}
		if !busy || pause.For(ctx, 5*time.Millisecond) != nil {
			return
		}
	}
}

func (c *Config) validate() error {
	switch {
	case c.System == nil, c.Log == nil, c.Wheel == nil, c.Now == nil, c.Registerer == nil, c.Node == nil, c.Clock == nil:
		return errors.New("peers: System, Log, Wheel, Now, Registerer, Node and Clock are required")
	case c.Self.ID == "" || c.Self.Incarnation == 0:
		return errors.New("peers: this member needs an id and an incarnation")
	}
	if err := validCluster(c.Cluster); err != nil {
		return err
	}
	return validBind(c.Bind, c.Credentials != nil, c.Advertise != "")
}

// validBind checks the address of the data port.
func validBind(bind string, secure, advertised bool) error {
	host, _, err := net.SplitHostPort(bind)
	if err != nil {
		return fmt.Errorf("peers: the data port's address %q is not host:port: %w", bind, err)
	}
	ip := net.ParseIP(host)
	switch {
	case !advertised && (host == "" || ip.IsUnspecified()):
		return fmt.Errorf("peers: %q is no address that others can reach: give the one of the cluster's network", bind)
	case !secure && host != "localhost" && (ip == nil || !ip.IsLoopback()):
		return fmt.Errorf("peers: %q is not a loopback address: certificates are required (give a directory of secrets)", bind)
	}
	return nil
}

// validCluster checks a name that is part of an identity in certificates.
func validCluster(name string) error {
	if name == "" || len(name) > 64 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return fmt.Errorf("peers: the cluster's name %q must be 1 to 64 of a-z 0-9 . - _", ratelog.Truncate(name))
	}
	return nil
}
