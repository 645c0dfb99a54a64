package protocol

import (
	"errors"
	"math/rand/v2"
	"time"

	"rollcall/shard"
)

// Errors with which a commit ends.
var (
	ErrUnconfirmed = errors.New("protocol: too few nodes have confirmed in time: the outcome is not known")
	ErrTooFew      = errors.New("protocol: fewer nodes are there than must hold a copy")
	ErrBusy        = errors.New("protocol: too much is under way: nothing was begun")
)

// Digests tells what the store has. Both must be quick.
type Digests interface {
	// Root is the digest of a shard, 0 for an empty one; false while it is not
	// known yet.
	Root(shard uint16) (root uint64, known bool)
	// Mark is a number of this node's own log of changes: none at or below it is
	// still to come.
	Mark() uint64
}

// Config of a Machine.
type Config struct {
	Ack     int // members that must have a commit before it ends; 0: all of its set
	Min     int // members that must be there for a commit to be tried
	Digests Digests
	Seed    uint64 // of jitter and of ids; another one for each process

	shards uint16 // fewer than shard.Count in tests
	bugs   bugs
}

// bugs are mistakes that the simulator must find.
type bugs struct {
	ackEarly      bool // a commit ends before another member has it
	dropEarly     bool // a shard is dropped without asking
	noReadRepair  bool // a new owner asks nobody
	anyTable      bool // answers of members in another view count
	ownerOnly     bool // a backup asks no more members than an owner does
	noIncarnation bool // a member that was in another view meanwhile is not compared anew
}

// Machine is one member's part of the protocol. Every input takes the time,
// which may jump: only its going forward counts. The outputs of an input
// are fetched by Take. One caller at a time.
type Machine struct {
	cfg     Config
	random  *rand.Rand
	nextID  uint64
	outputs []Output

	now          time.Time     // as the last input said
	elapsed      time.Duration // how much it has gone forward since New
	wake         time.Duration // when something of peers, pulls or extra replicas is due
	wakeOutdated bool          // wake is to be found anew

	view        *view
	commits     commits
	readRepairs readRepairs
	merges      map[uint64]merge
	pulls       pulls
	extra       extraReplicas
}

const (
	never = time.Duration(1<<63 - 1)
	// machineID marks ids that the machine gave.
	machineID = 1 << 63
	// maxMerges bounds the writes of deltas under way. The sender of more is
	// refused.
	maxMerges = 1 << 16
)

// New makes a machine that knows nobody: give it a view.
func New(c Config, now time.Time) *Machine {
	if c.shards == 0 {
		c.shards = shard.Count
	}
	m := &Machine{cfg: c, now: now, random: rand.New(rand.NewPCG(c.Seed, 4)), merges: map[uint64]merge{}}
	m.nextID = m.random.Uint64() | machineID
	m.view = &view{self: &peer{}}
	m.commits.init()
	m.readRepairs.init()
	m.extra.init()
	m.wake = never
	return m
}

// id is one that was never given before, not by an earlier process either.
func (m *Machine) id() uint64 {
	m.nextID = (m.nextID + 1) | machineID
	return m.nextID
}

func (m *Machine) put(o Output) {
	if m.outputs == nil {
		m.outputs = make([]Output, 0, 8)
	}
	m.outputs = append(m.outputs, o)
}

func (m *Machine) send(to Member, msg Message) { m.put(Send{to, msg}) }

// Take returns what is to be done since the last Take. The slice is the
// caller's.
func (m *Machine) Take() []Output {
	out := m.outputs
	m.outputs = nil
	return out
}

// jitter is a time of about d, by a fifth more or less.
func (m *Machine) jitter(d time.Duration) time.Duration {
	return d - d/5 + time.Duration(m.random.Int64N(int64(2*d/5)+1))
}

// at takes the time of an input. Work that is due by then is done first, so
// that nothing that comes too late is taken for an answer in time.
func (m *Machine) at(now time.Time) {
	if d := now.Sub(m.now); d > 0 {
		m.elapsed += d
	}
	m.now = now
	if m.elapsed >= m.due() {
		m.work()
	}
}

// Tick does what is due. Call it at Next; earlier and later ones do no harm.
func (m *Machine) Tick(now time.Time) { m.at(now) }

// Next is when Tick is wanted, by the time of the last input; zero: not before
// another input.
func (m *Machine) Next() time.Time {
	due := m.due()
	if due == never {
		return time.Time{}
	}
	return m.now.Add(max(due-m.elapsed, 0))
}

func (m *Machine) due() time.Duration {
	if m.wakeOutdated {
		m.wakeOutdated = false
		m.wake = min(m.pulls.due(m), m.extra.due())
		for _, p := range m.view.peers {
			m.wake = min(m.wake, p.due())
		}
	}
	return min(m.wake, m.commits.due(), m.readRepairs.due())
}

// work does all that is due.
func (m *Machine) work() {
	m.wakeOutdated = true
	m.expireCommits()
	m.expireReadRepairs()
	for _, p := range m.view.peers {
		m.tickPeer(p)
	}
	m.tickPulls()
	m.tickExtra()
}

// merge is a write of what another member sent, or a drop.
type merge struct {
	kind  mergeKind
	shard uint16
	from  Member
	id    uint64 // of the delta
	fetch *fetch
	pull  *pull
}

type mergeKind uint8

const (
	mergeDelta mergeKind = iota
	mergeCopy
	mergePage
	dropShard
)

func (m *Machine) startMerge(a merge, data any) {
	id := m.id()
	m.merges[id] = a
	m.put(Merge{ID: id, From: a.from, Shard: a.shard, Data: data})
}

// Wrote ends the Write, the Merge or the Drop with this id: what it brought is
// on the disk, or was refused. Each of them must be ended, once.
func (m *Machine) Wrote(now time.Time, id uint64, ok bool) {
	m.at(now)
	if id < machineID {
		m.onCommitWritten(id, ok)
		return
	}
	a, found := m.merges[id]
	if !found {
		return
	}
	delete(m.merges, id)
	if ok && !m.holds(a.shard) { // the view may have changed meanwhile
		m.extra.found(m.elapsed)
		m.wakeOutdated = true
	}
	switch a.kind {
	case mergeDelta:
		m.onDeltaMerged(&a, ok)
	case mergeCopy:
		m.onCopyMerged(a.fetch, ok)
	case mergePage:
		m.onPageMerged(a.pull, ok)
	case dropShard:
		m.extra.dropping.Remove(a.shard)
		m.wakeOutdated = true
	}
}

// Receive takes a message of another member. Invalid parts are left out. A member that
// the view does not know is answered, but what it says of what it has does not
// count.
func (m *Machine) Receive(now time.Time, from Member, msg Message) {
	m.at(now)
	switch msg := msg.(type) {
	case Delta:
		m.onDelta(from, &msg)
		return
	case Ack:
		m.onAck(from, msg)
		return
	case Fetch:
		m.put(ServeFetch{To: from, ID: msg.ID, User: msg.User})
		return
	case Copy:
		m.onCopy(from, msg)
		return
	case Roots:
		m.onRoots(from, &msg)
	case Differs:
		m.onDiffers(from, &msg)
	case Pull:
		m.onPull(from, &msg)
	case Page:
		m.onPage(from, &msg)
	case ExtraReplicas:
		m.onExtraReplicas(from, &msg)
	case CaughtUp:
		m.onCaughtUp(from, &msg)
	case MaybeStale:
		m.onMaybeStale(from, &msg)
	}
	m.wakeOutdated = true
}

// Status counts what is under way. At rest all are zero.
type Status struct {
	Commits       int // that have not ended, or wait for the last members
	ReadRepairs   int // that have not ended, or wait for late members
	Merges        int // writes of what others sent, and drops
	Pulls         int // shards that are being filled from another member, or wait for it
	OutOfSync     int // shards to be held here of which another member may know more
	ExtraReplicas int // shards kept until others have all of them
	ToNotify      int // shards of which others are to be told that they may have missed something
}

// Status counts anew: it is not for every input.
func (m *Machine) Status() Status {
	s := Status{
		Commits: len(m.commits.byID), ReadRepairs: len(m.readRepairs.byFetch), Merges: len(m.merges),
		ExtraReplicas: m.countExtra(),
	}
	for _, n := range m.view.stalePeers {
		if n > 0 {
			s.OutOfSync++
		}
	}
	for _, p := range m.view.peers {
		s.Pulls += p.pulling.Len()
		s.ToNotify += p.maybeStale.Len()
	}
	return s
}
