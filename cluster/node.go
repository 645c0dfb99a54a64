package cluster

import (
	"context"
	"log/slog"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/shard"
	"rollcall/wheel"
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

	log          *slog.Logger
	hooks        Hooks
	handlers     handlers
	replicas     Replication // nil: there are none
	warnings     *ratelog.Log
	table        atomic.Pointer[topology.Table]
	assigned     atomic.Int64  // unix ms: when the table's members were
	highestEpoch atomic.Uint64 // the highest epoch in anybody's envelopes
	links        atomic.Pointer[Links]
	shards       shards
	rebalancer   rebalancer
	suspects     suspects
	resends      atomic.Int64
	run          *runQueues
	polls        *pollQueue
	dir          *directory
	calls        calls
	metrics      nodeMetrics
	panics       *panics.Log
	plain        atomic.Uint64
	closed       atomic.Bool

	spawning  sync.Mutex // of plain actors, which share one props
	next      *Mailbox
	nextActor actor.Actor
	props     *actor.Props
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
	n.run = startRunQueues(n.panics)
	n.polls = startPollQueue(n)
	n.props = actor.PropsFromProducer(
		func() actor.Actor { return n.nextActor },
		actor.WithMailbox(func() actor.Mailbox { return n.next }))
	n.calls.start(n)
	n.shards.start(n)
	n.rebalancer.start(n)
	n.suspects.start(n)
	n.dir = newDirectory(n, c.Spawn)
	n.table.Store(topology.NewTable(0, nil))
	if !c.Joining {
		n.SetMembers([]topology.Member{c.Self})
	}
	n.System.ProcessRegistry.RegisterAddressResolver(n.resolve)
	n.metrics.gauges(c.Registerer, n)
	n.dir.startSweeps()
	return n
}

// Connect gives the node its way to the others. From then on it hands over what
// it does not own.
func (n *Node) Connect(l Links) {
	n.links.Store(&l)
	n.rebalancer.begin()
}

// Table is the current shard table. It never changes once read.
func (n *Node) Table() *topology.Table { return n.table.Load() }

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
	n.dir.each(kind, func(m *Mailbox) { m.PostOwn(msg) })
}

// PostActive posts msg to the activation of an actor on this node, however full
// its mailbox is. It is false if there is none.
func (n *Node) PostActive(a Address, msg any) bool { return n.dir.postActive(a, msg) }

// SpawnPlain starts an actor that lives on this node only and is reached by its
// mailbox, not by an address.
func (n *Node) SpawnPlain(make func(*Mailbox) actor.Actor) (*Mailbox, error) {
	if n.closed.Load() {
		return nil, ErrClosed
	}
	id := n.plain.Add(1)
	m := n.newMailbox(id)
	n.spawning.Lock()
	defer n.spawning.Unlock()
	n.next, n.nextActor = m, make(m)
	_, err := n.System.Root.SpawnNamed(n.props, "p"+strconv.FormatUint(id, 36))
	return m, err
}

func (n *Node) newMailbox(seq uint64) *Mailbox {
	m := &Mailbox{node: n, queue: uint8(shard.Mix(seq) % uint64(len(n.run.queues)))}
	m.link.run = m
	return m
}

// Close lets the actors finish what is queued and waits for the run queues.
// Later messages are refused with ErrClosed.
func (n *Node) Close() {
	if n.closed.Swap(true) {
		return
	}
	n.rebalancer.close()
	n.suspects.close()
	n.Wheel.Stop(&n.shards.timer)
	n.Wheel.Stop(&n.dir.sweep)
	n.calls.close()
	n.polls.close()
	n.run.close()
	n.System.Shutdown()
}

func (n *Node) panicked(reason, msg any) {
	n.metrics.panics.Inc()
	n.log.Error("an actor panicked and was ended", "reason", reason,
		"message", messageName(msg), "stack", string(debug.Stack()))
}
