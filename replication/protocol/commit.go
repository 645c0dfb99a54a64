package protocol

import (
	"slices"
	"time"

	"rollcall/shard"
)

const (
	// confirmTime is how long a commit waits for other members, and once more for
	// members that store others meanwhile.
	confirmTime = 2 * time.Second
	maxCommits  = 1 << 17
)

// writeState is how far the local write of a commit is.
type writeState uint8

const (
	writing writeState = iota
	written
	refused
)

// commit is one under way.
type commit struct {
	id, delta uint64 // delta: id of the deltas, another one in each view
	shard     uint16
	user      User
	data      any
	set       []*peer
	acked     uint8 // bits of set: have it on the disk; this member's is written
	answered  uint8 // bits of set: have answered, or need not
	write     writeState
	done      bool
	extended  bool              // its time was doubled
	timeout   deadline[*commit] // in no line any more: its time is over
}

type commits struct {
	byID    map[uint64]*commit
	byDelta map[uint64]*commit // those with other ids
	waiting deadlines[*commit]
	missed  shard.Set // with a commit that others stored and the disk here refused; it outlasts views
}

func (c *commits) init() {
	c.byID, c.byDelta = map[uint64]*commit{}, map[uint64]*commit{}
}

func (c *commits) due() time.Duration { return c.waiting.due() }

func (c *commits) ofDelta(id uint64) *commit {
	if id < machineID {
		return c.byID[id]
	}
	return c.byDelta[id]
}

// Commit begins to store data: Write here and a Delta to each other member of
// the shard's set. Done ends it. The id is the caller's: below 1<<63, and never
// used before, by an earlier process of this node neither.
func (m *Machine) Commit(now time.Time, id uint64, shard uint16, user User, data any) {
	m.at(now)
	set := m.view.set(shard)
	switch {
	case len(m.commits.byID) >= maxCommits || id >= machineID || m.commits.byID[id] != nil:
		m.put(Done{ID: id, Err: ErrBusy})
		return
	case len(set) == 0 || len(set) < m.cfg.Min:
		m.put(Done{ID: id, Err: ErrTooFew})
		return
	}
	c := &commit{id: id, delta: id, shard: shard, user: user, data: data, set: set}
	c.timeout.item = c
	m.commits.byID[id] = c
	m.commits.waiting.add(&c.timeout, m.elapsed+confirmTime)
	m.put(Write{ID: id, User: user, Data: data})
	var delta Message = Delta{ID: id, Shard: shard, User: user, Data: data}
	for i, p := range set {
		if p == m.view.self {
			c.answered |= 1 << i
			continue
		}
		m.send(p.name, delta)
	}
}

// quorum is how many members of a set must have a commit.
func (m *Machine) quorum(set int) int {
	if m.cfg.Ack == 0 {
		return max(set, m.cfg.Min)
	}
	return max(min(m.cfg.Ack, set), m.cfg.Min)
}

// check ends a commit that enough members have, and forgets one that nothing
// more will happen to.
func (m *Machine) check(c *commit) {
	copies, counted := 0, 0
	for i := range c.set {
		if c.acked&(1<<i) != 0 {
			counted++
		}
	}
	copies = counted
	if c.write == written && !slices.Contains(c.set, m.view.self) {
		copies++
	}
	if m.cfg.bugs.ackEarly && c.write == written {
		counted, copies = max(counted, m.quorum(len(c.set))), max(copies, m.quorum(len(c.set)))
	}
	over := c.timeout.queue == nil
	all := c.answered == uint8(1<<len(c.set)-1)
	switch {
	case c.done:
	case counted >= m.quorum(len(c.set)):
		c.done = true
		m.put(Done{ID: c.id, Copies: copies})
	case over, all && c.write == refused && counted == 0: // everybody has refused it
		c.done = true
		m.put(Done{ID: c.id, Err: ErrUnconfirmed, Copies: copies})
	}
	if c.done && c.write != writing && (all || over) {
		m.forget(c)
	}
}

// forget lets members of the set that have not got the commit compare. This is
// the moment for it: what this disk has of it is there.
func (m *Machine) forget(c *commit) {
	for i, p := range c.set {
		if c.acked&(1<<i) == 0 {
			m.notifyStale(p.name, c.shard)
		}
	}
	c.timeout.remove()
	delete(m.commits.byID, c.id)
	if c.delta != c.id {
		delete(m.commits.byDelta, c.delta)
	}
}

func (m *Machine) onCommitWritten(id uint64, ok bool) {
	c := m.commits.byID[id]
	if c == nil || c.write != writing {
		return
	}
	if ok {
		c.write, m.view.self.lastStored = written, m.elapsed
		if i := slices.Index(c.set, m.view.self); i >= 0 {
			c.acked |= 1 << i
		} else {
			m.extra.found(m.elapsed)
			m.wakeOutdated = true
		}
	} else {
		c.write = refused
		for i, p := range c.set {
			if c.acked&(1<<i) != 0 {
				m.onOwnMissed(p.name, c.shard)
			}
		}
	}
	m.check(c)
}

// onMissed is called when another member has something that the disk here has refused.
func (m *Machine) onMissed(from Member, shard uint16) {
	if p := m.view.byName[from]; p != nil && m.holds(shard) {
		m.markStale(p, shard)
		m.wakeOutdated = true
	}
}

// onOwnMissed is onMissed for a commit of this member. Members that lack the commit expect
// it from this one, so passOnMissed tells them when it is here.
func (m *Machine) onOwnMissed(from Member, shard uint16) {
	m.commits.missed.Add(shard)
	m.onMissed(from, shard)
}

// passOnMissed has the set compare a shard, once this member has recovered the commits
// that its disk refused.
func (m *Machine) passOnMissed(shard uint16) {
	if !m.commits.missed.Has(shard) || m.view.stalePeers[shard] > 0 {
		return
	}
	m.commits.missed.Remove(shard)
	for _, p := range m.view.set(shard) {
		m.notifyStale(p.name, shard)
	}
}

func (m *Machine) onAck(from Member, a Ack) {
	c := m.commits.ofDelta(a.ID)
	if c == nil || c.delta != a.ID {
		return
	}
	i := slices.IndexFunc(c.set, func(p *peer) bool { return p.name == from })
	if i < 0 || c.set[i] == m.view.self || c.acked&(1<<i) != 0 {
		return
	}
	c.answered |= 1 << i
	if a.OK {
		c.acked, c.set[i].lastStored = c.acked|1<<i, m.elapsed
		if c.write == refused {
			m.onOwnMissed(from, c.shard)
		}
	}
	m.check(c)
}

// expireCommits ends those whose time is over.
func (m *Machine) expireCommits() {
	for m.commits.due() <= m.elapsed {
		c := m.commits.waiting.first.item
		c.timeout.remove()
		if !c.done && !c.extended && m.isStoring(c) {
			c.extended = true
			m.commits.waiting.add(&c.timeout, m.elapsed+confirmTime)
			continue
		}
		m.check(c)
	}
}

// isStoring tells whether a member that has not got the commit yet has stored another
// one within the last half of its time: it has much to do.
func (m *Machine) isStoring(c *commit) bool {
	for i, p := range c.set {
		answered := c.answered&(1<<i) != 0
		if p == m.view.self {
			answered = c.write != writing
		}
		if !answered && p.lastStored != 0 && m.elapsed-p.lastStored < confirmTime/2 {
			return true
		}
	}
	return false
}

// resetCommits places the commits under way in a new view: members of the set
// that have not got them get them again, one that has left it does not count.
func (m *Machine) resetCommits() {
	ids := make([]uint64, 0, len(m.commits.byID))
	for id := range m.commits.byID {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		c := m.commits.byID[id]
		m.resend(c)
		m.check(c)
	}
}

func (m *Machine) resend(c *commit) {
	was, acked := c.set, c.acked
	c.set, c.acked, c.answered = m.view.set(c.shard), 0, 0
	if c.delta != c.id {
		delete(m.commits.byDelta, c.delta)
	}
	c.delta = m.id()
	m.commits.byDelta[c.delta] = c
	for i, p := range c.set {
		bit := uint8(1) << i
		if p == m.view.self {
			c.answered |= bit
			if c.write == written {
				c.acked |= bit
			}
			continue
		}
		if j := slices.IndexFunc(was, func(q *peer) bool { return q.name == p.name }); j >= 0 && acked&(1<<j) != 0 {
			c.acked, c.answered = c.acked|bit, c.answered|bit
			continue
		}
		m.send(p.name, Delta{ID: c.delta, Shard: c.shard, User: c.user, Data: c.data})
	}
}

func (m *Machine) onDelta(from Member, d *Delta) {
	if d.Shard >= shard.Count || len(m.merges) >= maxMerges {
		m.send(from, Ack{ID: d.ID})
		return
	}
	m.startMerge(merge{kind: mergeDelta, shard: d.Shard, from: from, id: d.ID}, d.Data)
}

// onDeltaMerged answers a delta. One that does not come from the owner comes from
// another view, or from a backup: the replica set there may differ.
func (m *Machine) onDeltaMerged(a *merge, ok bool) {
	m.send(a.from, Ack{ID: a.id, OK: ok})
	if !ok {
		m.onMissed(a.from, a.shard)
		return
	}
	if owner := m.view.owner(a.shard); owner == nil || owner.name == a.from {
		return
	}
	for _, p := range m.view.set(a.shard) {
		if p.name != a.from {
			m.notifyStale(p.name, a.shard)
		}
	}
}
