package protocol

import (
	"slices"
	"time"

	"rollcall/shard"
)

const (
	// confirmTime is how long a commit waits for its replicas. The wait is doubled if a missing replica is busy storing
	// other commits.
	confirmTime = 2 * time.Second
	maxCommits  = 1 << 17
)

// writeState is the progress of a commit's local write.
type writeState uint8

const (
	writing writeState = iota
	written
	refused
)

// commit is the state of one pending Machine.Commit call.
type commit struct {
	id, delta uint64 // delta is the ID in its Delta messages, which changes with each view
	shard     uint16
	user      User
	data      any
	set       []*peer
	acked     uint8 // bit i: set[i] has the commit on disk
	answered  uint8 // bit i: set[i] has answered, or is this member
	write     writeState
	done      bool
	extended  bool              // the timeout has already been extended once
	timeout   deadline[*commit] // in no queue once the commit has timed out
}

type commits struct {
	byID    map[uint64]*commit
	byDelta map[uint64]*commit // commits whose delta ID differs from their own ID
	waiting deadlines[*commit]
	missed  shard.Set // shards with a commit that only other disks stored; kept across views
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

// Commit starts to store data. It outputs a Write for this member, a Delta for each other member of the shard's replica
// set, and eventually Done. The caller chooses id, which must be below 1<<63 and never used before, not even by an
// earlier process of this node.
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

// quorum returns how many members of a replica set of the given size must store a commit.
func (m *Machine) quorum(set int) int {
	if m.cfg.Ack == 0 {
		return max(set, m.cfg.Min)
	}
	return max(min(m.cfg.Ack, set), m.cfg.Min)
}

// check outputs Done once a commit has reached its quorum or has failed, and forgets the commit when no more answers
// are expected.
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
	case over, all && c.write == refused && counted == 0: // timed out, or refused by all replicas
		c.done = true
		m.put(Done{ID: c.id, Err: ErrUnconfirmed, Copies: copies})
	}
	if c.done && c.write != writing && (all || over) {
		m.forget(c)
	}
}

// forget removes a commit, and tells the replicas that did not acknowledge it to compare the shard. The local write has
// finished by now, so a comparison will find the commit if this disk took it.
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

// onMissed marks a shard as stale because another member has data that the local disk refused.
func (m *Machine) onMissed(from Member, shard uint16) {
	if p := m.view.byName[from]; p != nil && m.holds(shard) {
		m.markStale(p, shard)
		m.wakeOutdated = true
	}
}

// onOwnMissed is onMissed for one of this member's own commits. Replicas that lack the commit expect to get it from
// this member, so passOnMissed notifies them once it has been recovered.
func (m *Machine) onOwnMissed(from Member, shard uint16) {
	m.commits.missed.Add(shard)
	m.onMissed(from, shard)
}

// passOnMissed tells a shard's replicas to compare it, once this member has recovered the commits that its disk
// refused.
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

// expireCommits ends the commits that have timed out, or extends their timeout once.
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

// isStoring reports whether a replica that has not answered yet stored another commit within the last confirmTime/2.
// Such a replica is busy, not dead.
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

// resetCommits adapts the pending commits to a new view. They are sent again to the replicas that have not acknowledged
// them, and acknowledgements from former replicas no longer count.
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

// onDeltaMerged acknowledges or refuses a delta. If it did not come from the owner, its sender is a backup or has
// another view, and may have missed some replicas. Those are told to compare the shard.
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
