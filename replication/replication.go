package replication

import (
	"errors"
	"log/slog"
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
