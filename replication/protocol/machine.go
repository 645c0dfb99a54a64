package protocol

import (
	"errors"
	"math/rand/v2"
	"slices"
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

// View is what membership says at one moment.
type View struct {
	Table   uint64                      // hash of the shard table, the same on members that assign shards alike
	Self    Member                      //
	Members []Member                    // live ones that may hold copies, this one among them
	Sets    func(shard uint16) []Member // who is to hold a shard, the owner first; empty: nobody. At most eight count
}

const maxSet = 8

// view is what the machine makes of a View.
type view struct {
	table       uint64
	incarnation uint64 // of this stay in it
	self        *peer
	peers       []*peer // the others
	byName      map[Member]*peer
	sets        [][]*peer // by shard; this member is among them
	mine        shard.Set // shards whose sets this member is in
	stalePeers  []int32   // by shard: peers towards which it is not caught up, if it is one of mine
}

// set is empty for a shard that nobody is to hold, or that there is not.
func (v *view) set(shard uint16) []*peer {
	if int(shard) < len(v.sets) {
		return v.sets[shard]
	}
	return nil
}

// owner is nil for a shard that nobody is to hold.
func (v *view) owner(shard uint16) *peer {
	if set := v.set(shard); len(set) > 0 {
		return set[0]
	}
	return nil
}

func (v *view) outside(p *peer, shard uint16) bool { return !slices.Contains(v.set(shard), p) }

// SetView takes what membership says from now on. If it differs from before,
// this member compares all that it is to hold with every other again, whoever
// came or went: what was proven counts for one view only. Sets is called once
// for every shard and not kept.
func (m *Machine) SetView(now time.Time, v View) {
	m.at(now)
	old := m.view
	if old.table == v.Table && old.self.name == v.Self && old.same(v.Members) {
		return
	}
	next := newView(old, &v, m.cfg.shards)
	next.incarnation = m.id()
	m.view = next
	m.wakeOutdated = true
	m.pulls.cancel()
	m.extra.cancel(m.elapsed)
	if m.cfg.bugs.dropEarly {
		m.extra.nextRound = m.elapsed
	}
	m.resetCommits()
	m.resetReadRepairs()
	for _, p := range m.view.peers {
		m.sweep(p)
	}
}

func (v *view) same(members []Member) bool {
	return len(members) == len(v.peers)+1 && !slices.ContainsFunc(members, func(name Member) bool {
		return name != v.self.name && v.byName[name] == nil
	})
}

func newView(old *view, v *View, shards uint16) *view {
	next := &view{table: v.Table, self: old.self, byName: make(map[Member]*peer, len(v.Members))}
	if old.self.name != v.Self {
		next.self = &peer{name: v.Self}
	}
	for _, name := range v.Members {
		if name == v.Self || next.byName[name] != nil {
			continue
		}
		p := &peer{name: name}
		if was := old.byName[name]; was != nil {
			p.suspected = was.suspected
		}
		next.peers = append(next.peers, p)
		next.byName[name] = p
	}
	next.sets, next.stalePeers = make([][]*peer, shards), make([]int32, shards)
	all := make([]*peer, 0, 3*int(shards))
	for s := range shards {
		from := len(all)
		all = next.appendSet(all, v.Sets(s))
		next.sets[s] = all[from:len(all):len(all)]
		if slices.Contains(next.sets[s], next.self) {
			next.mine.Add(s)
			next.stalePeers[s] = int32(len(next.peers))
		}
	}
	return next
}

func (v *view) appendSet(all []*peer, names []Member) []*peer {
	from := len(all)
	for _, name := range names {
		p := v.byName[name]
		if name == v.self.name {
			p = v.self
		}
		if p != nil && len(all)-from < maxSet && !slices.Contains(all[from:], p) {
			all = append(all, p)
		}
	}
	return all
}

// holds says whether this member is to hold a shard.
func (m *Machine) holds(number uint16) bool { return number < shard.Count && m.view.mine.Has(number) }

// InSync says whether this member owns a shard and surely has all of it that
// any live member had. Then its own copy of a user is enough.
func (m *Machine) InSync(shard uint16) bool {
	return m.view.owner(shard) == m.view.self && m.view.stalePeers[shard] == 0
}

// Suspect says that a member does not answer, or answers again. A suspected one
// is neither asked nor pulled from.
func (m *Machine) Suspect(now time.Time, member Member, suspected bool) {
	m.at(now)
	p := m.view.byName[member]
	if p == nil || p.suspected == suspected {
		return
	}
	p.suspected = suspected
	m.wakeOutdated = true
	if suspected {
		m.stopWaitingFor(p)
		return
	}
	p.compareSoon(m.elapsed)
	m.startPulls()
}

// MarkOutOfSync forgets that this member has what others have of shards.
func (m *Machine) MarkOutOfSync(now time.Time, shards ...uint16) {
	m.at(now)
	m.wakeOutdated = true
	for _, s := range shards {
		if m.holds(s) {
			for _, p := range m.view.peers {
				m.markStale(p, s)
			}
		}
	}
}

// Compare has a shard compared with a member in the next round, and pulled if it differs.
// Unlike MarkOutOfSync it voids no proof and no answer under way, so it may be called for
// every delta. It does nothing while the shard is being pulled from the member: the caller
// checks again when a page is stored.
func (m *Machine) Compare(now time.Time, member Member, shard uint16) {
	m.at(now)
	p := m.view.byName[member]
	if p == nil || !m.holds(shard) || p.pulling.Has(shard) {
		return
	}
	p.toCompare.Add(shard)
	p.differedOnce.Add(shard) // the difference is known not to be a change on its way
	m.wakeOutdated = true
}

// MarkAllOutOfSync is MarkOutOfSync for every shard: this process was stopped for a while.
func (m *Machine) MarkAllOutOfSync(now time.Time) {
	m.at(now)
	m.wakeOutdated = true
	for s := range m.view.mine.All() {
		for _, p := range m.view.peers {
			m.markStale(p, s)
		}
	}
}

// deadlines holds things in the order in which they were added, which is that of
// their deadlines.
type deadlines[T any] struct{ first, last *deadline[T] }

// deadline is the place of a thing in a line.
type deadline[T any] struct {
	at         time.Duration
	item       T
	prev, next *deadline[T]
	queue      *deadlines[T] // nil: none
}

func (l *deadlines[T]) add(k *deadline[T], at time.Duration) {
	k.at, k.queue, k.prev, k.next = at, l, l.last, nil
	if l.last == nil {
		l.first = k
	} else {
		l.last.next = k
	}
	l.last = k
}

// remove takes a link out of the line that it is in, if any.
func (k *deadline[T]) remove() {
	l := k.queue
	if l == nil {
		return
	}
	if k.prev == nil {
		l.first = k.next
	} else {
		k.prev.next = k.next
	}
	if k.next == nil {
		l.last = k.prev
	} else {
		k.next.prev = k.prev
	}
	k.prev, k.next, k.queue = nil, nil, nil
}

func (l *deadlines[T]) due() time.Duration {
	if l.first == nil {
		return never
	}
	return l.first.at
}
