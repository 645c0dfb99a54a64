package room

import (
	"slices"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
)

// People supplies the states of users. The Service is told of a change by OnState.
type People interface {
	// Hold starts to follow a user, until Release.
	Hold(presence.UserID)
	Release(presence.UserID)
	// State returns a user's public state, or nil if it is not known yet, and the hashes of the viewers whom they block.
	State(presence.UserID) (state *presence.State, blocked []uint64)
}

// person is a user who is a member of some of this gateway's rooms.
type person struct {
	id           presence.UserID
	availability presence.Availability
	activity     presence.Activity
	blocked      []uint64
	places       []*member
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

// OnState is called after a user's state or blocks may have changed.
func (s *Service) OnState(u presence.UserID) {
	p := s.people[u]
	if p == nil {
		return
	}
	state, blocked := s.states.State(u)
	if state == nil || state.Availability == p.availability && state.Activity == p.activity && slices.Equal(blocked, p.blocked) {
		return
	}
	p.availability, p.activity, p.blocked = state.Availability, state.Activity, blocked
	for _, m := range p.places {
		m.room.invalidate()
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
func (r *room) exchange(before *messages.RoomEntry, after placed) {
	r.invalidate()
	if after.RoomEntry != nil {
		m := r.join(after.Mri)
		if i := m.indexOf(before, after.copy); i >= 0 { // the usual case: a member types, or has new data
			m.entries = append(slices.Delete(m.entries, i, i+1), after)
			return
		}
		m.entries = append(m.entries, after)
		r.service.entries++
	}
	if before != nil {
		r.remove(before, after.copy)
	} else {
		r.dropSuperseded(after.Mri)
	}
}

// join returns the member with an MRI, which it adds if necessary.
func (r *room) join(mri string) *member {
	at, found := r.find(mri)
	if found {
		return r.members[at]
	}
	s, id := r.service, presence.UserID{Tenant: r.address.ID.Tenant, MRI: mri}
	p := s.people[id]
	if p == nil {
		p = &person{id: id}
		s.people[id] = p
		s.states.Hold(id)
		s.OnState(id)
	}
	m := &member{room: r, person: p}
	p.places, r.members = append(p.places, m), slices.Insert(r.members, at, m)
	return m
}

// indexOf returns -1 if the member lacks the entry.
func (m *member) indexOf(e *messages.RoomEntry, from *list) int {
	return slices.IndexFunc(m.entries, func(x placed) bool { return x.RoomEntry == e && x.copy == from })
}

// remove takes an entry of a copy, or of this gateway if that is nil, from its member.
func (r *room) remove(e *messages.RoomEntry, from *list) {
	at, _ := r.find(e.Mri)
	s, m := r.service, r.members[at]
	i := m.indexOf(e, from)
	s.entries--
	if m.entries = slices.Delete(m.entries, i, i+1); len(m.entries) > 0 {
		return
	}
	r.members = slices.Delete(r.members, at, at+1)
	p := m.person
	if p.places = slices.DeleteFunc(p.places, func(other *member) bool { return other == m }); len(p.places) == 0 {
		delete(s.people, p.id)
		s.states.Release(p.id)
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
		case e.visit != nil && !e.visit.visitor.absentUntil().IsZero():
			e.visit.withdraw()
		case e.copy != nil && e.copy.lost():
			delete(e.copy.entries, e.Id)
			r.exchange(e.RoomEntry, placed{copy: e.copy})
		}
	}
}
