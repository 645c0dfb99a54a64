package protocol

import (
	"slices"
	"time"

	"rollcall/shard"
)

const (
	// readRepairTime is how long a read repair waits for the members that it asked.
	readRepairTime = 500 * time.Millisecond
	// insistentTime is the same for a user of whom nothing is known here and nobody
	// was heard.
	insistentTime = 2 * time.Second
	// lateTime is how long answers that come after that are still taken.
	lateTime       = 10 * time.Second
	maxReadRepairs = 1 << 16
)

// fetch is the asking of members for one user.
type fetch struct {
	id           uint64 // of its messages
	caller       uint64 // of the caller; 0: Done is out, or another fetch is to bring it
	shard        uint16
	user         User
	waiting      []*peer // have not answered
	merging      int     // answers that are being written
	askSuspected bool    // waits for one answer also of those that are suspected
	answered     bool    // somebody has said what it knows, or had said so before
	provisional  bool
	incomplete   bool             // one that says nothing was not heard in this view either
	timeout      deadline[*fetch] // by deadline, in readRepairs.waiting or readRepairs.late
}

type readRepairs struct {
	byFetch map[uint64]*fetch
	waiting deadlines[*fetch]
	late    deadlines[*fetch]
}

func (g *readRepairs) init() { g.byFetch = map[uint64]*fetch{} }

func (g *readRepairs) due() time.Duration { return min(g.waiting.due(), g.late.due()) }

// ReadRepair asks every member that may know more of a user than this one. Done
// ends it, at the latest after half a second. The id is as that of Commit. A
// member that does not own the shard by its own view asks the whole set: what
// the owner has committed since the last comparison may have missed it.
//
// Where Done says NoAnswer, and the store here has nothing of the user, it is not
// known whether there is anything: askSuspected asks those that are suspected too, and
// waits up to two seconds for one of all to answer.
func (m *Machine) ReadRepair(now time.Time, id uint64, number uint16, user User, askSuspected bool) {
	m.at(now)
	if number >= shard.Count || len(m.readRepairs.byFetch) >= maxReadRepairs || m.cfg.bugs.noReadRepair {
		m.put(Done{ID: id, Provisional: !m.cfg.bugs.noReadRepair})
		return
	}
	wait := readRepairTime
	if askSuspected {
		wait = insistentTime
	}
	m.startFetch(&fetch{caller: id, shard: number, user: user, askSuspected: askSuspected}, m.elapsed+wait)
}

func (m *Machine) startFetch(f *fetch, deadline time.Duration) {
	f.id = m.id()
	notOwner := m.view.owner(f.shard) != m.view.self && !m.cfg.bugs.ownerOnly
	outside := !m.view.mine.Has(f.shard)
	for _, p := range m.view.peers {
		switch {
		case !outside && p.caughtUp.Has(f.shard) && (!notOwner || m.view.outside(p, f.shard)):
			f.answered = true
		case p.suspected && !f.askSuspected:
			f.fail(p)
		default:
			f.waiting = append(f.waiting, p)
			m.send(p.name, Fetch{ID: f.id, Shard: f.shard, User: f.user})
		}
	}
	f.timeout.item = f
	m.readRepairs.byFetch[f.id] = f
	m.readRepairs.waiting.add(&f.timeout, deadline)
	m.checkFetch(f)
}

// checkFetch ends a read repair when all has come, and forgets it when nothing more
// will.
func (m *Machine) checkFetch(f *fetch) {
	insists := f.askSuspected && !f.answered
	if f.merging > 0 || slices.ContainsFunc(f.waiting, func(p *peer) bool { return insists || !p.suspected }) {
		return
	}
	if len(f.waiting) > 0 {
		if f.timeout.queue != nil && f.caller != 0 {
			m.awaitLate(f)
		}
		return
	}
	m.endReadRepair(f)
	delete(m.readRepairs.byFetch, f.id)
}

// endReadRepair puts Done out. Missing answers may still come.
func (m *Machine) endReadRepair(f *fetch) {
	f.timeout.remove()
	if f.caller == 0 {
		return
	}
	for _, p := range f.waiting {
		f.fail(p)
	}
	provisional := f.provisional || f.merging > 0
	unheard := provisional && !f.answered
	m.put(Done{ID: f.caller, Provisional: provisional, NoAnswer: unheard, Incomplete: unheard && f.incomplete})
	f.caller = 0
}

func (m *Machine) onCopy(from Member, c Copy) {
	f := m.readRepairs.byFetch[c.ID]
	if f == nil {
		return
	}
	i := slices.IndexFunc(f.waiting, func(p *peer) bool { return p.name == from })
	if i < 0 {
		return
	}
	p := f.waiting[i]
	f.waiting = slices.Delete(f.waiting, i, i+1)
	if c.OK {
		f.answered = true
		f.merging++
		m.startMerge(merge{kind: mergeCopy, shard: f.shard, from: from, fetch: f}, c.Data)
		return
	}
	f.fail(p)
	m.checkFetch(f)
}

// fail notes that a member does not say what it has.
func (f *fetch) fail(p *peer) {
	f.provisional = true
	f.incomplete = f.incomplete || !p.caughtUp.Has(f.shard)
}

func (m *Machine) onCopyMerged(f *fetch, ok bool) {
	f.merging--
	if !ok {
		f.provisional = true
	}
	m.checkFetch(f)
}

func (m *Machine) expireReadRepairs() {
	for m.readRepairs.waiting.due() <= m.elapsed {
		m.awaitLate(m.readRepairs.waiting.first.item)
	}
	for m.readRepairs.late.due() <= m.elapsed {
		f := m.readRepairs.late.first.item
		f.timeout.remove()
		f.waiting = nil
		m.checkFetch(f)
	}
}

// awaitLate ends the read repair of a fetch, and keeps the fetch for late answers.
func (m *Machine) awaitLate(f *fetch) {
	m.endReadRepair(f)
	m.readRepairs.late.add(&f.timeout, m.elapsed+lateTime)
}

// stopWaitingFor ends the waiting for a member that is suspected.
func (m *Machine) stopWaitingFor(p *peer) {
	for k := m.readRepairs.waiting.first; k != nil; {
		f := k.item
		k = k.next
		if slices.Contains(f.waiting, p) {
			m.checkFetch(f)
		}
	}
}

// resetReadRepairs asks anew in a new view: the members to ask have changed, and what
// was answered before may lack what came since.
func (m *Machine) resetReadRepairs() {
	var again []*fetch
	for k := m.readRepairs.waiting.first; k != nil; k = k.next {
		again = append(again, k.item)
	}
	for _, f := range again {
		next := &fetch{caller: f.caller, shard: f.shard, user: f.user, askSuspected: f.askSuspected}
		deadline := f.timeout.at
		f.caller = 0
		m.awaitLate(f)
		m.checkFetch(f)
		m.startFetch(next, deadline)
	}
}
