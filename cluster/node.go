package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster/internal/local"
	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/shard"
	"rollcall/wheel"
)

// Types of the local actor runtime.
type (
	// Kind is the kind of a virtual actor.
	Kind = local.Kind
	// Address names a virtual actor. It is the same on every node.
	Address = local.Address
	// Mailbox queues an actor's messages and schedules its turns.
	Mailbox = local.Mailbox
	// TurnHooks are the methods that a mailbox calls on its actor in addition to Receive.
	TurnHooks = local.TurnHooks
	// Spawn creates the actor for one activation.
	Spawn = local.Spawn
	// Idle is the message that asks an unused virtual actor to passivate.
	Idle = local.Idle
)

// The kinds of virtual actors.
const (
	UserKind   = local.UserKind
	TenantKind = local.TenantKind
)

// ErrAddress is returned for a string that is not an actor's address.
var ErrAddress = local.ErrAddress

// Errors of Tell, Ask and Post. They carry the codes that clients see.
var (
	ErrOverloaded = messages.ErrOverloaded // the mailbox, or the way to the owner, is full
	ErrMoved      = messages.ErrMoved      // no owner took it for about two seconds
	ErrTimeout    = messages.ErrTimeout    // outcome unknown
	ErrClosed     = messages.ErrClosing    // the node shuts down, or the actor has ended
	ErrNoRoute    = messages.ErrMoved.With("the shard has no owner yet, send it again")
)

// Config of a Node. Self.ID, Log, Wheel, Now and Registerer are required.
type Config struct {
	Self       topology.Member
	Joining    bool // serves nothing before it is told who is there
	Log        *slog.Logger
	Wheel      *wheel.Wheel
	Now        func() time.Time
	Registerer prometheus.Registerer
	Spawn      map[Kind]Spawn
	Fatal      func(error) // ends the process in order; nil: a panic does it
	Replicas   Replication // nil: nobody else stores users
	Hooks
}

// Replication hears what concerns the copies of users on other nodes; package
// replication has the real one. No method may block.
type Replication interface {
	// SetTable takes every new table before shards change hands by it.
	SetTable(*topology.Table)
	// Suspect says, in order for each member, that it is suspected, or answers again. A
	// member that is held down and fails again is not suspected anew.
	Suspect(member string, suspected bool)
	// MarkOutOfSync says that another member has served these shards, and may have stored
	// what this one does not know.
	MarkOutOfSync(shards ...uint16)
}

// Hooks are what a node asks of the actors it hosts. None but Handoff may block,
// and any may be nil.
type Hooks struct {
	// Notify takes other nodes' states for this gateway's endpoints.
	Notify func(*messages.Notify)
	// Control receives the messages to this node itself that have no handler (see Handle).
	// reply may be called once, from any goroutine. It is nil if the sender expects no answer.
	Control func(from string, msg proto.Message, reply func(proto.Message))
	// Changed is told of every new table, one at a time.
	Changed func(Change)
	// Reregister names shards whose users may not know this gateway's endpoints any
	// more: messages to their owner were lost, or another node serves them now.
	Reregister func(shards shard.Set)
	// Handoff hands what the given activations of a shard know to its new owner. It
	// blocks until all is there or the context ends, and returns the number of
	// users handed over.
	Handoff func(ctx context.Context, shard uint16, active []*Mailbox) (int, error)
	// PaceHandoff blocks until the handoff of a shard with activations may begin, or the
	// context ends. A node that leaves does not call it.
	PaceHandoff func(context.Context) error
}

// Change is what another list of members means for this node.
type Change struct {
	Table *topology.Table
	Lost  shard.Set // shards whose new owner was handed nothing
	Gone  []string  // names of members that are no more
	New   []string  // ids of members that were not there before
}

// Links carries messages to other nodes without waiting for them; *peers.Peers
// is the real one. A message queued for a member that goes away comes back by
// Undelivered.
type Links interface {
	Send(to string, r *messages.Routed) error
	Return(to string, r *messages.Routed) error
	Notify(to string, n *messages.Notify) error
}

// Node is this process as a member: its actor system, its activations and its
// way to everybody else's.
type Node struct {
	ID     string // lasting
	Name   string // of this process
	System *actor.ActorSystem
	Wheel  *wheel.Wheel
	Now    func() time.Time

	log        *slog.Logger
	hooks      Hooks
	handlers   handlers
	replicas   Replication // nil: there are none
	warnings   *ratelog.Log
	assigned   atomic.Int64 // unix ms: when the table's members were
	links      atomic.Pointer[Links]
	shards     shards
	rebalancer rebalancer
	suspects   suspects
	resends    atomic.Int64
	actors     *local.Runtime
	ingress    ingress
	calls      calls
	metrics    nodeMetrics
	panics     *panics.Log
	closed     atomic.Bool
}

// NewNode starts the run queues and registers the virtual address space. Unless
// it is joining, the node owns every shard until SetMembers says otherwise.
func NewNode(c Config) *Node {
	quiet := slog.New(slog.DiscardHandler) // protoactor logs whole messages
	system := actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }),
		// Dead letters, which nobody logs, start a goroutine that would outlive the node by a second.
		actor.WithDeadLetterThrottleInterval(time.Millisecond))
	n := &Node{
		ID: c.Self.ID, Name: c.Self.Name(), Wheel: c.Wheel, Now: c.Now, log: c.Log, hooks: c.Hooks, replicas: c.Replicas,
		System:   system,
		warnings: ratelog.New(c.Log, c.Now),
		metrics:  newNodeMetrics(c.Registerer),
	}
	n.panics = panics.New(c.Log, n.metrics.panics.Inc, c.Fatal)
	n.actors = local.Start(local.Config{
		System: system, Spawn: c.Spawn, Wheel: c.Wheel, Now: c.Now, Log: c.Log, Panics: n.panics,
		Metrics: n.metrics.actors(), Accepts: n.shards.takes, Resend: n.reroute,
	})
	n.calls = calls{local.NewCalls[*packet](c.Wheel, n.panics), n}
	n.ingress = ingress{n}
	n.shards = shards{
		self: n.ID, now: c.Now, wheel: c.Wheel, log: c.Log, panics: n.panics, metrics: &n.metrics,
		suspects: &n.suspects, actors: n.actors, router: n,
	}
	n.shards.start()
	n.rebalancer.start(n)
	n.suspects.start(n)
	if !c.Joining {
		n.SetMembers([]topology.Member{c.Self})
	}
	n.System.ProcessRegistry.RegisterAddressResolver(n.resolve)
	n.metrics.gauges(c.Registerer, n)
	return n
}

// Connect gives the node its way to the others. From then on it hands over what
// it does not own.
func (n *Node) Connect(l Links) {
	n.links.Store(&l)
	n.rebalancer.begin()
}

// Header is the epoch and the hash of the current shard table, for envelopes.
func (n *Node) Header() (epoch, table uint64) {
	t := n.Table()
	return t.Epoch, t.Hash()
}

// AssignedAt is when shards were last assigned to other members than before.
func (n *Node) AssignedAt() time.Time { return time.UnixMilli(n.assigned.Load()) }

// Owned are the shards that a member owns.
func (n *Node) Owned(id string) (set shard.Set) {
	t := n.Table()
	for i := range uint16(shard.Count) {
		if o, ok := t.Owner(i); ok && o.ID == id {
			set.Add(i)
		}
	}
	return set
}

// Each posts msg to every activation of a kind on this node, however full its
// mailbox is. One that begins during the call may miss it.
func (n *Node) Each(kind Kind, msg any) {
	n.actors.Each(kind, func(m *Mailbox) { m.PostOwn(msg) })
}

// PostActive posts msg to the activation of an actor on this node, however full
// its mailbox is. It is false if there is none.
func (n *Node) PostActive(a Address, msg any) bool { return n.actors.PostActive(a, msg) }

// SpawnPlain starts an actor that lives on this node only and is reached by its
// mailbox, not by an address.
func (n *Node) SpawnPlain(make func(*Mailbox) actor.Actor) (*Mailbox, error) {
	if n.closed.Load() {
		return nil, ErrClosed
	}
	return n.actors.SpawnPlain(make)
}

// Go runs f on a run queue, after the work that is queued there now. f must not block. A panic in f
// is logged and ends only f.
func (n *Node) Go(f func()) { n.actors.Go(f) }

// GoAfterFlushes is like Go, but first lets pending flushes and network input run. Use it to do long
// work in small pieces.
func (n *Node) GoAfterFlushes(f func()) { n.actors.GoAfterFlushes(f) }

// Waiting returns the number of this node's requests that wait for a reply.
func (n *Node) Waiting() (waiting int) { return n.calls.Len() }

// Close lets the actors finish what is queued and waits for the run queues.
// Later messages are refused with ErrClosed.
func (n *Node) Close() {
	if n.closed.Swap(true) {
		return
	}
	n.rebalancer.close()
	n.suspects.close()
	n.Wheel.Stop(&n.shards.timer)
	n.calls.Close()
	n.actors.Close()
	n.System.Shutdown()
}

// SetMembers makes a list of live members, this node among them and sorted by
// id, the one that shards are assigned by. It is called by one goroutine. A
// list without this node is ignored: it would make the node forget itself.
func (n *Node) SetMembers(list []topology.Member) {
	old := n.Table()
	if !slices.ContainsFunc(list, func(m topology.Member) bool { return m.ID == n.ID }) {
		n.log.Error("a list of members without this node was ignored", "members", len(list))
		return
	}
	if topology.Same(old.Members, list) {
		return
	}
	t := topology.NewTable(0, list)
	c := Change{Table: t}
	ended := map[string]bool{} // ids of members whose process has ended
	for _, m := range old.Members {
		if now, ok := t.Member(m.ID); !ok || now.Name() != m.Name() {
			c.Gone = append(c.Gone, m.Name())
			ended[m.ID] = true
		}
	}
	for _, m := range list {
		if was, ok := old.Member(m.ID); !ok || was.Name() != m.Name() {
			c.New = append(c.New, m.ID)
		}
	}
	n.assigned.Store(n.Now().UnixMilli())
	if n.replicas != nil {
		n.replicas.SetTable(t)
	}
	c.Lost = n.shards.assign(old, t)
	n.log.Info("members", "epoch", t.Epoch, "live", len(list), "new", c.New, "gone", c.Gone,
		"own", t.Shards(n.ID), "lost", c.Lost.Len())
	if len(ended) > 0 {
		n.calls.resend(ended)
		n.suspects.forget(ended)
	}
	if n.shards.leaving() {
		n.suspects.endHoldDowns()
	}
	if n.hooks.Changed != nil {
		n.hooks.Changed(c)
	}
	n.rebalancer.wake()
}

// Status is what a node says about its part in the cluster.
type Status struct {
	Table       *topology.Table
	Served      int
	Waiting     int
	Importing   int
	Holding     int
	Exporting   int
	Backups     int       // of those held: the owner is suspected
	Suspected   []string  // ids of members that do not answer
	Delivering  shard.Set // served and held
	UnderWay    int       // shards being handed over now
	Done        int       // shards handed over since the start
	Users       int       // users handed over since the start
	Conflicts   int
	Activations int
	Settled     bool // no shard waits or is to be handed over
}

// Status is taken without stopping anything: its parts may be of slightly
// different moments.
func (n *Node) Status() Status {
	c := n.shards.count()
	s := Status{
		Table: n.Table(), Served: c[stateServing], Waiting: c[stateWaiting], Importing: c[stateImporting], Holding: c[stateHolding],
		Exporting: c[stateExporting], Delivering: n.shards.delivering(), UnderWay: int(n.rebalancer.doing.Load()),
		Done: int(n.rebalancer.done.Load()), Users: int(n.rebalancer.users.Load()),
		Conflicts: int(n.rebalancer.conflicts.Load()), Activations: n.actors.Count(),
	}
	s.Backups = n.shards.countBackups()
	s.Suspected = slices.Sorted(maps.Keys(*n.suspects.set.Load()))
	s.Settled = s.Waiting+s.Importing+s.Holding+s.Exporting+s.UnderWay == 0
	return s
}
