package room

import (
	"slices"
	"strings"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// person is a user who is a member of some of a worker's rooms.
type person struct {
	id     presence.UserID
	heldAt time.Time
	known  bool // the status has arrived
	status
	places []*member
}

// member is a person with all their entries in one room.
type member struct {
	room    *room
	person  *person
	entries []placed
	shown   *Member // as last put into a view
}

// placed is an entry with its source: a visit at this gateway, or the copy of another gateway's list.
type placed struct {
	*messages.RoomEntry
	visit *visit
	copy  *list
}

func (w *worker) onState(u presence.UserID, is status) {
	p := w.people[u]
	if p == nil || p.known && is.availability == p.availability && is.activity == p.activity && is.noteData == p.noteData &&
		slices.Equal(is.blocked, p.blocked) {
		return
	}
	wasVisible, blocked := p.visible(), p.blocked
	p.known, p.status = true, is
	for _, m := range p.places {
		m.room.changeBlocks(p, blocked, p.blocked)
		if wasVisible || p.visible() {
			m.room.invalidate()
		} else if len(m.room.readers) > 0 {
			m.room.unsettle()
		}
	}
}

func (r *room) find(mri string) (at int, found bool) {
	return slices.BinarySearchFunc(r.members, mri, func(m *member, mri string) int { return strings.Compare(m.person.id.MRI, mri) })
}

// full reports whether the room can take no further entry of a user.
func (r *room) full(mri string) bool {
	_, isMember := r.find(mri)
	return len(r.own.entries) >= maxEntries || !isMember && len(r.members) >= MaxMembers
}

// exchange replaces an entry among the members. Either entry may be nil.
func (r *room) exchange(before *messages.RoomEntry, after placed, now time.Time) {
	if after.RoomEntry != nil {
		m := r.join(after.Mri, now)
		m.entries = append(m.entries, after)
		r.count(m, after.RoomEntry, 1)
	}
	if before != nil {
		r.remove(before, after.copy)
	} else {
		r.dropSuperseded(after.Mri)
	}
}

// count notes that a member has gained (n is 1) or lost (-1) an entry. One who hides causes no look at the viewers.
func (r *room) count(m *member, e *messages.RoomEntry, n int) {
	r.worker.entries += n
	r.worker.charge(r.tenant, n*entryCost(e))
	if m.person.visible() {
		r.invalidate()
	}
}

// join returns the member with an MRI, which it adds if necessary.
func (r *room) join(mri string, now time.Time) *member {
	at, found := r.find(mri)
	if found {
		return r.members[at]
	}
	w, id := r.worker, presence.UserID{Tenant: r.tenant.id, MRI: mri}
	p := w.people[id]
	if p == nil {
		p = &person{id: id, heldAt: now}
		w.people[id] = p
		w.states.setHeld(id, w, true)
	}
	m := &member{room: r, person: p}
	p.places, r.members = append(p.places, m), slices.Insert(r.members, at, m)
	r.changeBlocks(p, nil, p.blocked)
	return m
}

// remove takes an entry of a copy, or of this gateway if that is nil, from its member.
func (r *room) remove(e *messages.RoomEntry, from *list) {
	at, _ := r.find(e.Mri)
	w, m := r.worker, r.members[at]
	i := slices.IndexFunc(m.entries, func(x placed) bool { return x.RoomEntry == e && x.copy == from })
	r.count(m, e, -1)
	if m.entries = slices.Delete(m.entries, i, i+1); len(m.entries) > 0 {
		return
	}
	r.members = slices.Delete(r.members, at, at+1)
	p := m.person
	r.changeBlocks(p, p.blocked, nil)
	if p.places = slices.DeleteFunc(p.places, func(other *member) bool { return other == m }); len(p.places) == 0 {
		delete(w.people, p.id)
		w.states.setHeld(p.id, w, false)
	}
}

// absent reports whether the entry only waits for its user's return.
func (e placed) absent() bool { return e.Absent || e.copy != nil && e.copy.lost() }

// superseded reports whether the user of an entry has entered the room again since, and is still there. An entry never
// yields to an earlier one, or two that become absent at once at different gateways could both end.
func (r *room) superseded(e *messages.RoomEntry) bool {
	at, _ := r.find(e.Mri)
	return slices.ContainsFunc(r.members[at].entries, func(other placed) bool { return other.Entered > e.Entered && !other.absent() })
}

// dropSuperseded removes the entries that only wait for a user who is back. They would outlast the user's next departure.
func (r *room) dropSuperseded(mri string) {
	at, _ := r.find(mri)
	for _, e := range slices.Clone(r.members[at].entries) {
		switch {
		case !r.superseded(e.RoomEntry):
		case e.visit != nil && !e.visit.absentUntil().IsZero():
			e.visit.withdraw()
		case e.copy != nil && e.copy.lost() && e.copy.entries[e.Id] == e.RoomEntry: // otherwise it is among the missing
			delete(e.copy.entries, e.Id)
			r.remove(e.RoomEntry, e.copy)
		}
	}
}
