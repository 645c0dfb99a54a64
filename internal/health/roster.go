package health

import (
	"slices"
	"strings"
	"time"
)

// maxRoster limits the members that a roster keeps after gossip has dropped them.
const maxRoster = 1024

// Roster is a node's lasting record of the members of its cluster. Gossip drops a dead member after a day, and at every
// restart. A roster keeps it until it returns, a new member takes its place, or an operator forgets it.
type Roster struct {
	Began   time.Time `json:"began"` // time of the first update
	Entries []Entry   `json:"members"`
}

// Entry is a member in a roster.
type Entry struct {
	Member
	Replaced bool `json:"replaced,omitempty"` // the member is gone, but the cluster no longer needs it back
}

// Update records the members that gossip lists now, including this node.
func (r *Roster) Update(listed []Member, now time.Time) {
	if r.Began.IsZero() {
		r.Began = now
	}
	isListed := make(map[string]bool, len(listed))
	var newcomers []Member
	stores := 0
	for _, m := range listed {
		isListed[m.ID] = true
		if m.Live() && m.Stores {
			stores++
		}
		switch i := slices.IndexFunc(r.Entries, func(e Entry) bool { return e.ID == m.ID }); {
		case i >= 0:
			r.Entries[i] = Entry{m, r.Entries[i].Replaced && !m.Live()}
		case m.Live():
			newcomers = append(newcomers, m)
			fallthrough
		default:
			r.Entries = append(r.Entries, Entry{Member: m})
		}
	}
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Live() && !isListed[e.ID] { // this node has restarted and has not met the member since
			e.State, e.Since = Dead, now
		}
		// A member that has left on purpose need not come back if it stored no users, or if enough nodes remain for all
		// copies.
		if e.State == Left && (!e.Stores || stores >= fullCopies) {
			e.Replaced = true
		}
	}
	for _, m := range newcomers {
		r.replaceWith(m)
	}
	r.Entries = slices.DeleteFunc(r.Entries, func(e Entry) bool { return e.Replaced && !isListed[e.ID] })
	r.Entries = r.Entries[max(len(r.Entries)-len(listed)-maxRoster, 0):]
}

// replaceWith marks one departed member as replaced by the new member m. The departed member must have been gone when m
// started, and m must have all its roles. One with the same name as m is preferred.
func (r *Roster) replaceWith(m Member) {
	fits := func(e Entry) bool {
		return !e.Live() && !e.Replaced && m.Started.After(e.Since) && (m.Stores || !e.Stores) && (m.Gateway || !e.Gateway)
	}
	i := slices.IndexFunc(r.Entries, func(e Entry) bool { return fits(e) && e.Name == m.Name })
	if i < 0 {
		i = slices.IndexFunc(r.Entries, fits)
	}
	if i >= 0 {
		r.Entries[i].Replaced = true
	}
}

// Absent returns the members that are gone and have not been replaced.
func (r *Roster) Absent() (absent []Member) {
	for _, e := range r.Entries {
		if !e.Live() && !e.Replaced {
			absent = append(absent, e.Member)
		}
	}
	return absent
}

// Forget removes and returns the members that have the given name or id and are gone.
func (r *Roster) Forget(member string) (forgotten []Member) {
	r.Entries = slices.DeleteFunc(r.Entries, func(e Entry) bool {
		meant := !e.Live() && (e.ID == member || strings.EqualFold(e.Label(), member))
		if meant {
			forgotten = append(forgotten, e.Member)
		}
		return meant
	})
	return forgotten
}

// absentees merges the rosters of the nodes that answered, and returns the absent members by id.
//
// A node that was down may not know that a member has been replaced or forgotten. So if gossip no longer lists a
// member, one node can overrule the others: the member is left out if a node that already kept a roster when the member
// disappeared does not report it as absent.
func absentees(listed []Node) map[string]Member {
	answered := where(listed, hasFigures)
	absent := map[string]Member{}
	for _, n := range answered {
		for _, m := range n.Figures.Absent {
			if known, ok := absent[m.ID]; !ok || m.Since.Before(known.Since) {
				absent[m.ID] = m
			}
		}
	}
	for id, m := range absent {
		if slices.ContainsFunc(listed, func(n Node) bool { return n.ID == id }) {
			continue
		}
		for _, n := range answered {
			witness := n.Figures.RemembersSince.Before(m.Since)
			if witness && !slices.ContainsFunc(n.Figures.Absent, func(a Member) bool { return a.ID == id }) {
				delete(absent, id)
			}
		}
	}
	return absent
}
