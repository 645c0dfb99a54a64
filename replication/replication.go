package replication

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/persistence/history"
	"rollcall/presence"
	"rollcall/replication/protocol"
	"rollcall/shard"
	"rollcall/wheel"
)

// Config of a Replicator. Disk, Node, Self, Wheel and Now are required.
type Config struct {
	Disk       Disk
	Node       uint64 // identity of the store
	Self       topology.Member
	Ack        int // nodes that must have a commit before it ends; 0: all that hold the user
	Min        int // nodes that must be there for a commit to be tried
	Wheel      *wheel.Wheel
	Now        func() time.Time
	Log        *slog.Logger          // nil: none
	Registerer prometheus.Registerer // nil: no metrics
	Fatal      func(error)           // ends the process in order; nil: a panic does it
	History    *history.Log          // gets the history of the commits that are stored here; nil: none is kept
}

// orders is how many locks the shards share, a power of two.
const orders = 64

// Replicator is this node's part in replication. All methods may be called from
// any goroutine.
type Replicator struct {
	cfg            Config
	metrics        *metrics
	panics         *panics.Log
	sender         sender
	readers        readers
	pullPacer      pullPacer
	view           atomic.Pointer[view]
	onRemoteChange func(persistence.Commit)
	running        sync.WaitGroup

	// order is held while the commits of a shard are numbered, given to the disk
	// and queued for the others, so that all get them in one order. No callback
	// is called with it held.
	order [orders]sync.Mutex

	mu          sync.Mutex // of the machine and all below; held for no callback and no I/O
	machine     *protocol.Machine
	lastID      uint64
	commits     map[uint64]*commit
	byPart      map[uint64]*commit // by the ids of their parts, for those too large for a message
	unwritten   unwritten
	readRepairs readRepairs
	feedSync    feedSync
	feedGaps    feedGaps
	closing     bool          // nothing new is taken
	closed      bool          // everything has been answered
	idle        chan struct{} // closed when no commit is left, while closing

	timer    wheel.Timer
	timerAt  time.Time // the moment of timer; zero: not armed
	tickDue  atomic.Bool
	diskFull diskFull

	warnings *ratelog.Log
}

// New makes a Replicator that serves this node alone, until SetTable.
func New(c Config) (*Replicator, error) {
	if c.Disk == nil || c.Wheel == nil || c.Now == nil || c.Self.ID == "" {
		return nil, errors.New("replication: the configuration needs Disk, Wheel, Now and Self")
	}
	if c.Ack < 0 || c.Ack > topology.Replicas || c.Min < 0 || c.Min > topology.Replicas {
		return nil, errors.New("replication: a user is held by three nodes: Ack and Min must be 0 to 3")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	now := c.Now()
	r := &Replicator{
		cfg: c, idle: make(chan struct{}), lastID: uint64(now.UnixNano()),
		commits: map[uint64]*commit{}, unwritten: unwritten{}, byPart: map[uint64]*commit{},
	}
	r.machine = protocol.New(protocol.Config{
		Ack: c.Ack, Min: c.Min, Digests: digests{c.Disk}, Seed: c.Node ^ r.lastID,
	}, now)
	r.warnings = ratelog.New(c.Log, c.Now)
	r.readRepairs.init()
	r.timer.Target = (*ticks)(r)
	r.diskFull.init(r)
	r.sender.init()
	r.readers.init()
	table := topology.NewTable(0, []topology.Member{alone(c.Self)})
	r.view.Store(newView(table))
	var err error
	if r.metrics, err = newMetrics(c.Registerer, r); err != nil {
		return nil, err
	}
	r.panics = panics.New(c.Log, r.metrics.panics.Inc, c.Fatal)
	r.SetTable(table)
	c.Disk.OnLoss(func(shard uint16) { r.MarkOutOfSync(shard) })
	r.running.Go(r.run)
	r.readers.start(&r.running, r.panics)
	return r, nil
}

// alone is a member as it serves without others.
func alone(m topology.Member) topology.Member {
	m.Roles |= topology.Presence
	m.Leaving = false
	return m
}

// digests shows the machine the store.
type digests struct{ disk Disk }

func (d digests) Root(shard uint16) (uint64, bool) { return d.disk.Root(shard) }
func (d digests) Mark() uint64                     { return d.disk.FeedMark() }

// Start gives the way to the other members, by id, and says who is told of
// foreign changes that were stored; merged may be called by any goroutine and
// must not block. It is called once, before the first SetTable.
func (c *Replicator) Start(send func(to string, m proto.Message) error, merged func(persistence.Commit)) {
	c.mu.Lock()
	c.onRemoteChange = merged
	c.mu.Unlock()
	c.sender.connect(send)
}

// CommitPolicy stores a policy on this node only.
func (c *Replicator) CommitPolicy(p presence.Policy, done func(error)) {
	c.cfg.Disk.CommitPolicy(p, func(err error) {
		if err == nil {
			c.cfg.History.Append(history.PolicyRecord(p))
		}
		done(err)
	})
}

// LocalCopy is what this node has stored of a user. It reads in the caller's goroutine.
func (c *Replicator) LocalCopy(u presence.UserID) (persistence.Commit, error) {
	stored, _, err := c.cfg.Disk.Copy(u)
	return stored, err
}

// History is that of the Config.
func (c *Replicator) History() *history.Log { return c.cfg.History }

// Min is how many nodes must be there for a commit to be tried.
func (c *Replicator) Min() int { return c.cfg.Min }

// Policies are those stored on this node.
func (c *Replicator) Policies() ([]presence.Policy, error) { return c.cfg.Disk.Policies() }

// step gives the machine an input and carries out what it wants done. No lock
// may be held.
func (c *Replicator) step(in func(m *protocol.Machine, now time.Time)) { c.carryOut(c.input(in)) }

func (c *Replicator) input(in func(m *protocol.Machine, now time.Time)) (t pendingWork) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return t
	}
	now := c.cfg.Now()
	in(c.machine, now)
	return c.collect(now)
}

// pendingWork is what is to be done after an input, outside the lock.
type pendingWork struct {
	outputs  []protocol.Output
	finished []finished
}

// collect collects what the machine wants done; called with mu held.
func (c *Replicator) collect(now time.Time) (t pendingWork) {
	t.outputs = c.machine.Take()
	for _, o := range t.outputs {
		switch o := o.(type) {
		case protocol.Done:
			if e, ok := c.finish(&o, now); ok {
				t.finished = append(t.finished, e)
			}
		case protocol.Send:
			if d, ok := o.Message.(protocol.Delta); ok {
				d.Data.(*commit).sent++
			}
		case protocol.Complete:
			c.feedSync.complete(c.cfg.Disk, o)
		}
	}
	c.rearm()
	return t
}

// carryOut does what the machine wants done. No lock may be held.
func (c *Replicator) carryOut(t pendingWork) {
	c.replicate(t.outputs)
	var group []mergeJob
	for _, o := range t.outputs {
		group = c.do(o, group)
	}
	if len(group) > 0 {
		c.mergeAll(group)
	}
	for i := range t.finished {
		t.finished[i].callBack(c)
	}
}

// do is the boundary at which a panic over one of the outputs ends: the others are of
// other users.
func (c *Replicator) do(o protocol.Output, group []mergeJob) (grown []mergeJob) {
	grown = group
	defer c.panics.One("what is to be done for one user")
	switch o := o.(type) {
	case protocol.Send:
		c.send(&o)
	case protocol.Merge:
		return c.merge(group, &o)
	case protocol.ServeFetch:
		c.serveFetch(o)
	case protocol.ServePull:
		c.servePull(o)
	case protocol.Drop:
		c.drop(o)
	}
	return group
}

// ticks is the Replicator as the target of its timer.
type ticks Replicator

// Fire is called by the wheel: the goroutine does the work.
func (t *ticks) Fire(*wheel.Timer, time.Time) {
	t.tickDue.Store(true)
	t.sender.wakeUp()
}

// run sends what is queued and gives the machine the time.
func (c *Replicator) run() {
	defer c.panics.All("the queue to other nodes")
	for range c.sender.wake {
		c.work()
		if c.sender.ended() {
			return
		}
	}
}

func (c *Replicator) work() {
	defer c.panics.One("its work")
	if c.tickDue.Swap(false) {
		c.step(func(m *protocol.Machine, now time.Time) {
			c.timerAt = time.Time{}
			m.Tick(now)
		})
		c.diskFull.check(c.cfg.Now())
	}
	c.flush()
}

// rearm sets the timer; called with mu held. A timer that fires too early does
// no harm, so it is only ever moved forward.
func (c *Replicator) rearm() {
	next := c.machine.Next()
	if next.IsZero() || !c.timerAt.IsZero() && !next.Before(c.timerAt) {
		return
	}
	c.timerAt = next
	c.cfg.Wheel.Schedule(&c.timer, next)
}

// closeTime is how long commits under way may take to end when the node closes.
const closeTime = time.Second

// Close ends what is under way and waits for the goroutines. Commits that have
// not ended within a second end with messages.ErrUnconfirmed, later calls with
// messages.ErrClosing. The Disk must be open until then.
func (c *Replicator) Close() {
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		c.running.Wait()
		return
	}
	c.closing = true
	if len(c.commits) == 0 {
		close(c.idle)
	}
	c.mu.Unlock()
	timeout := time.NewTimer(closeTime)
	defer timeout.Stop()
	select {
	case <-c.idle:
	case <-timeout.C:
	}
	c.mu.Lock()
	c.closed = true
	left, waiting := c.commits, c.readRepairs.clear()
	c.commits = nil
	c.mu.Unlock()
	for _, cm := range left {
		cm.done(0, messages.ErrUnconfirmed)
	}
	for _, then := range waiting {
		then(repairResult{}, messages.ErrClosing)
	}
	c.cfg.Wheel.Stop(&c.timer)
	c.diskFull.stop()
	c.pullPacer.close()
	c.readers.close()
	c.sender.close()
	c.running.Wait()
	c.metrics.close()
}

// view is a table as the protocol needs it.
type view struct {
	table *topology.Table
	names map[string]protocol.Member // of members that may hold copies, by id
}

func newView(t *topology.Table) *view {
	v := &view{table: t, names: make(map[string]protocol.Member, len(t.Members))}
	for i := range t.Members {
		if m := &t.Members[i]; m.Roles&topology.Presence != 0 { // one that leaves still has what it had
			v.names[m.ID] = protocol.Member(m.Name())
		}
	}
	return v
}

func (v *view) set(shard uint16) []protocol.Member {
	set := v.table.ReplicaSet(shard)
	names := make([]protocol.Member, len(set))
	for i := range set {
		names[i] = v.names[set[i].ID]
	}
	return names
}

func (v *view) members() []protocol.Member {
	list := make([]protocol.Member, 0, len(v.names))
	for i := range v.table.Members {
		if name, ok := v.names[v.table.Members[i].ID]; ok {
			list = append(list, name)
		}
	}
	return list
}

// name is the member behind an id. One that is not known is called by its id:
// it is answered, but nothing is believed of it.
func (v *view) name(id string) protocol.Member {
	if name, ok := v.names[id]; ok {
		return name
	}
	return protocol.Member(id)
}

// SetTable says who holds what from now on. It is called by one goroutine.
func (c *Replicator) SetTable(t *topology.Table) {
	v := newView(t)
	self := protocol.Member(c.cfg.Self.Name())
	members := v.members()
	if !slices.Contains(members, self) {
		members = append(members, self)
	}
	c.view.Store(v)
	c.sender.retain(t)
	c.step(func(m *protocol.Machine, now time.Time) {
		c.readRepairs.invalidate()
		c.feedSync.reset(c.cfg.Disk, t, c.cfg.Self.ID, members, self)
		m.SetView(now, protocol.View{Table: t.Hash(), Self: self, Members: members, Sets: v.set})
	})
}

// Suspect says that a member does not answer, or answers again.
func (c *Replicator) Suspect(id string, suspected bool) {
	name, ok := c.view.Load().names[id]
	if !ok {
		return
	}
	c.step(func(m *protocol.Machine, now time.Time) {
		c.readRepairs.invalidate()
		m.Suspect(now, name, suspected)
	})
}

// MarkOutOfSync makes this node compare shards with everybody again, and read repair
// their users until that is done.
func (c *Replicator) MarkOutOfSync(shards ...uint16) {
	for _, s := range shards {
		if s >= shard.Count {
			return
		}
	}
	c.step(func(m *protocol.Machine, now time.Time) {
		c.readRepairs.invalidate()
		m.MarkOutOfSync(now, shards...)
	})
}

// MarkAllOutOfSync is MarkOutOfSync for every shard: after this process stood still, say.
func (c *Replicator) MarkAllOutOfSync() {
	c.step(func(m *protocol.Machine, now time.Time) {
		c.readRepairs.invalidate()
		m.MarkAllOutOfSync(now)
	})
}

// InSync says whether this node surely has all that any member has of a
// shard.
func (c *Replicator) InSync(shard uint16) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machine.InSync(shard)
}

// durability is the size of the smallest set of a shard that the member owns.
// All sets have one size: as many as there are, up to topology.Replicas.
func (v *view) durability(id string) int {
	if v.table.Shards(id) == 0 {
		return 0
	}
	least := topology.Replicas
	for shard := range uint16(shard.Count) {
		if owner, ok := v.table.Owner(shard); ok && owner.ID == id {
			return min(least, len(v.table.ReplicaSet(shard)))
		}
	}
	return 0
}

// Disk is the store under a Replicator: *persistence.Store, or one in memory.
// Its methods are documented there.
type Disk interface {
	Commit(c persistence.Commit, done func(error)) // numbers c.Feed before it returns, unless it refuses
	Merge(cs []persistence.Commit, feed []persistence.FeedEntry, done func(changed []bool, err error))
	Load(u presence.UserID, done func(persistence.Loaded, error))
	LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error))
	Subscriptions(u presence.UserID, done func([]presence.Element, error))
	Copy(u presence.UserID) (persistence.Commit, bool, error)
	Root(shard uint16) (root uint64, known bool)
	Have(shard uint16) ([]byte, error)
	Differing(shard uint16, have []byte, after presence.UserID, ends []persistence.FeedEnd, maxBytes int) (persistence.Part, error)
	Drop(shard uint16, root uint64, done func(dropped bool, err error))
	FeedEnds(shard uint16) []persistence.FeedEnd
	FeedMark() uint64
	FeedComplete(origin, mark uint64)
	FeedHolds(shards shard.Set)
	CommitPolicy(p presence.Policy, done func(error))
	Policies() ([]presence.Policy, error)
	Writable() bool
	Large(u presence.UserID) bool      // others are not to wait for what is stored of this user
	Backlogged(u presence.UserID) bool // a change of this user would wait too long
	OnLoss(f func(shard uint16))
}
