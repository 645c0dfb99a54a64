package protocol

import (
	"time"

	"rollcall/shard"
)

// Times of comparing.
const (
	sweepEvery  = 60 * time.Second
	roundTime   = time.Second            // how long an answer to Roots is waited for; doubles up to roundMax while none comes in time
	roundWait   = 500 * time.Millisecond // before the next round, when one brought nothing
	roundMax    = 5 * time.Second        // to which the wait doubles
	roundPace   = 50 * time.Millisecond  // between rounds at least
	notifyWait  = 200 * time.Millisecond // from the reason for a MaybeStale to its sending
	notifyAgain = time.Second            // doubles up to roundMax
)

// peer is another member in the current view. Of each shard of this member's
// sets it is in one of four states: compared (in none of todo and pulling), to
// be compared, asked for in the round under way, to be pulled.
type peer struct {
	name        Member
	suspected   bool
	incarnation uint64 // of its stay in this view, 0: not known
	knowsView   bool   // it knows that this member is in this view

	lastStored time.Duration // when a commit was last on its disk

	caughtUp     shard.Set // what p had of these, after it was in this view, is on the disk here
	toCompare    shard.Set // to be compared
	pulling      shard.Set // differ, are being pulled or wait for it
	differedOnce shard.Set // caught up, and differed in the last round: a change may have been on its way

	round        uint64 // under way; 0: none
	asked        Roots
	changedSince shard.Set     // of asked: the answer does not count
	roundBegan   time.Duration // when the last round began
	roundAt      time.Duration // when the next round is to begin, or the one under way is given up
	roundBackoff time.Duration
	roundTimeout time.Duration // with the next round; 0: roundTime
	sweepAt      time.Duration // when all is to be compared again

	sweeping    bool   // not yet through since all was to be compared
	feedMark    uint64 // what p said in the first answer since then
	hasFeedMark bool

	maybeStale    shard.Set     // p is to be told that it may have missed something
	notifyAt      time.Duration // when it is to be told
	notifyBackoff time.Duration

	caughtUpTo []uint64 // per shard that p is not to hold: the digest up to which all is here; nil: none
}

func (p *peer) due() time.Duration {
	due := never
	switch {
	case p.round != 0 || p.wantsRound():
		due = p.roundAt
	case p.sweepAt != 0 && p.pulling.Len() == 0:
		due = p.sweepAt
	}
	if p.maybeStale.Len() > 0 {
		due = min(due, p.notifyAt)
	}
	return due
}

// wantsRound says whether a round is wanted: at least one in each view, so that p
// hears of this member's coming.
func (p *peer) wantsRound() bool { return !p.knowsView || p.toCompare.Len() > 0 }

// compareSoon lets the next round begin, unless one is under way.
func (p *peer) compareSoon(now time.Duration) {
	if p.round == 0 {
		p.roundAt = max(now, min(p.roundAt, p.roundBegan+roundPace))
		p.roundBackoff = roundWait
	}
}

// sweep begins to compare all that this member is to hold with a peer.
func (m *Machine) sweep(p *peer) {
	p.toCompare = m.view.mine
	p.sweepAt = 0
	if p.toCompare.Len() > 0 {
		p.sweepAt = m.elapsed + m.jitter(sweepEvery)
		p.sweeping, p.hasFeedMark = true, false
	}
	p.roundBackoff = roundWait
	p.roundAt = m.elapsed
	m.tickPeer(p)
}

func (m *Machine) tickPeer(p *peer) {
	switch {
	case p.round != 0:
		if p.roundAt <= m.elapsed {
			p.round = 0
			p.roundTimeout = min(2*(p.roundAt-p.roundBegan), roundMax)
			m.backOff(p)
		}
	case p.wantsRound():
		if p.roundAt <= m.elapsed {
			m.startRound(p)
		}
	case p.sweepAt != 0 && p.sweepAt <= m.elapsed && p.pulling.Len() == 0:
		m.sweep(p)
	}
	m.sendMaybeStale(p)
}

// backOff lets the next round wait longer than the last.
func (m *Machine) backOff(p *peer) {
	p.roundAt = m.elapsed + m.jitter(p.roundBackoff)
	p.roundBackoff = min(2*p.roundBackoff, roundMax)
}

// startRound asks whether p has something else of the shards that are to be
// compared. Those of which no digest is known here yet wait.
func (m *Machine) startRound(p *peer) {
	n := p.toCompare.Len()
	asked := Roots{View: m.view.incarnation, Table: m.view.table, Shards: make([]uint16, 0, n), Roots: make([]uint64, 0, n)}
	for s := range p.toCompare.All() {
		if root, known := m.cfg.Digests.Root(s); known && !m.extra.dropping.Has(s) {
			asked.Shards = append(asked.Shards, s)
			asked.Roots = append(asked.Roots, root)
		}
	}
	p.roundBegan = m.elapsed
	if len(asked.Shards) == 0 && p.knowsView {
		m.backOff(p)
		return
	}
	asked.Round = m.id()
	p.round, p.asked, p.changedSince = asked.Round, asked, shard.Set{}
	p.roundAt = m.elapsed + max(p.roundTimeout, roundTime)
	m.send(p.name, asked)
}

// onRoots answers with what differs here.
func (m *Machine) onRoots(from Member, r *Roots) {
	d := Differs{Round: r.Round, View: m.view.incarnation, Table: m.view.table}
	if len(r.Shards) != len(r.Roots) || len(r.Shards) > shard.Count {
		return
	}
	if r.Table != d.Table && !m.cfg.bugs.anyTable {
		m.send(from, d)
		return
	}
	d.Mark = m.cfg.Digests.Mark()
	p := m.view.byName[from]
	for i, s := range r.Shards {
		if s >= shard.Count {
			continue
		}
		if p != nil {
			p.maybeStale.Remove(s)
		}
		switch root, known := m.cfg.Digests.Root(s); {
		case !known:
			d.Unknown = append(d.Unknown, s)
		case root != 0 && root != r.Roots[i]:
			d.Shards = append(d.Shards, s)
			d.Roots = append(d.Roots, root)
		}
	}
	m.send(from, d)
	if p != nil {
		m.noteIncarnation(p, r.View)
		p.compareSoon(m.elapsed)
		m.tickPeer(p)
	}
}

// noteIncarnation notes in which stay in this view p is. If it has been in another view
// meanwhile, it may have got there what nothing here tells of. Whatever it said
// in an earlier stay does not count: met returns false then.
func (m *Machine) noteIncarnation(p *peer, serial uint64) bool {
	switch {
	case serial < p.incarnation:
		return false
	case p.incarnation != 0 && serial > p.incarnation && !m.cfg.bugs.noIncarnation:
		for s := range m.view.mine.All() {
			m.markStale(p, s)
		}
	}
	p.incarnation = serial
	return true
}

// onDiffers ends a round.
func (m *Machine) onDiffers(from Member, d *Differs) {
	p := m.view.byName[from]
	if p == nil || p.round == 0 || d.Round != p.round {
		return
	}
	p.round = 0
	if m.elapsed-p.roundBegan <= roundTime {
		p.roundTimeout = 0
	}
	if d.Table != m.view.table && !m.cfg.bugs.anyTable || !m.noteIncarnation(p, d.View) {
		m.backOff(p)
		return
	}
	p.knowsView = true
	if !p.hasFeedMark {
		p.hasFeedMark, p.feedMark = true, d.Mark
	}
	listed, unknown := shard.SetOf(d.Shards), shard.SetOf(d.Unknown)
	open := p.toCompare.Len()
	for i, s := range p.asked.Shards {
		switch {
		case !p.toCompare.Has(s) || p.changedSince.Has(s) || unknown.Has(s):
		case !listed.Has(s):
			m.markCaughtUp(p, s)
			if root := p.asked.Roots[i]; root != 0 && m.view.outside(p, s) {
				p.noteCaughtUpTo(s, root)
			}
		case p.caughtUp.Has(s) && !p.differedOnce.Has(s):
			p.differedOnce.Add(s)
		default:
			p.toCompare.Remove(s)
			p.pulling.Add(s)
		}
	}
	voided := p.changedSince.Len() > 0
	p.asked, p.changedSince = Roots{}, shard.Set{}
	if p.toCompare.Len() < open {
		p.roundBackoff = roundWait
	}
	m.backOff(p)
	if voided {
		p.compareSoon(m.elapsed)
	}
	m.endSweep(p)
	m.tickPeer(p)
	m.tickPulls()
}

// markCaughtUp notes that all that p had of a shard is here.
func (m *Machine) markCaughtUp(p *peer, s uint16) {
	p.toCompare.Remove(s)
	p.differedOnce.Remove(s)
	if !p.caughtUp.Has(s) {
		p.caughtUp.Add(s)
		m.view.stalePeers[s]--
		m.passOnMissed(s)
	}
}

func (p *peer) noteCaughtUpTo(s uint16, root uint64) {
	if p.caughtUpTo == nil {
		p.caughtUpTo = make([]uint64, shard.Count)
	}
	p.caughtUpTo[s] = root
}

// markStale notes that p may have something of a shard of this member's that is
// not here. Answers under way do not count.
func (m *Machine) markStale(p *peer, s uint16) {
	if p.caughtUp.Has(s) {
		p.caughtUp.Remove(s)
		m.view.stalePeers[s]++
	}
	p.differedOnce.Remove(s)
	if p.pulling.Has(s) {
		m.pulls.markOutdated(p, s)
		return
	}
	p.toCompare.Add(s)
	if p.round != 0 {
		p.changedSince.Add(s)
		return
	}
	p.compareSoon(m.elapsed)
}

// endSweep says so when a sweep is through.
func (m *Machine) endSweep(p *peer) {
	if !p.sweeping || !p.hasFeedMark || p.toCompare.Len() > 0 || p.pulling.Len() > 0 {
		return
	}
	p.sweeping = false
	m.put(Complete{Peer: p.name, Mark: p.feedMark})
}

// notifyStale lets another member that is to hold a shard compare it with this one.
func (m *Machine) notifyStale(name Member, shard uint16) {
	p := m.view.byName[name]
	if p == nil || p.maybeStale.Has(shard) || m.view.outside(p, shard) {
		return
	}
	if p.maybeStale.Len() == 0 {
		p.notifyAt, p.notifyBackoff = m.elapsed+notifyWait, notifyAgain
	}
	p.maybeStale.Add(shard)
	m.wakeOutdated = true
}

// sendMaybeStale repeats what p is to be told until p compares.
func (m *Machine) sendMaybeStale(p *peer) {
	if p.maybeStale.Len() == 0 || p.notifyAt > m.elapsed {
		return
	}
	var b MaybeStale
	for s := range p.maybeStale.All() {
		b.Shards = append(b.Shards, s)
	}
	m.send(p.name, b)
	p.notifyAt = m.elapsed + m.jitter(p.notifyBackoff)
	p.notifyBackoff = min(2*p.notifyBackoff, roundMax)
}

func (m *Machine) onMaybeStale(from Member, b *MaybeStale) {
	p := m.view.byName[from]
	if p == nil {
		return
	}
	shards := shard.SetOf(b.Shards)
	for s := range shards.All() {
		if m.view.mine.Has(s) {
			m.markStale(p, s)
		}
	}
	m.tickPeer(p)
}
