package run

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rollcall/load/measure"
)

// roomTruth is the members of each room at one moment, sorted by MRI.
type roomTruth struct {
	truths truths
	rooms  map[int][]*Member
}

// Truth returns the truth at this moment. c may be nil.
func (c *Crowd) Truth(all truths) roomTruth {
	t := roomTruth{all, map[int][]*Member{}}
	if c == nil {
		return t
	}
	for _, m := range c.Members {
		room := m.stay.Load().room
		t.rooms[room] = append(t.rooms[room], m)
	}
	for _, members := range t.rooms {
		slices.SortFunc(members, func(a, b *Member) int { return cmp.Compare(a.mri, b.mri) })
	}
	return t
}

// doubtful reports whether it is right both to list the member and not to.
func (all truths) doubtful(m *Member) bool { return !all[m.User].Known || m.stay.Load().away }

// memberFlaw returns the flaw of a view that lacks the member's last move or change of typing.
func (all truths) memberFlaw(m *Member, shown, expected string) flaw {
	s := m.stay.Load()
	return flaw{user: m.User, shown: shown, expected: expected, since: cmp.Or(measure.Later(s.changed, s.entered), all.changed(m.User))}
}

// Flaw compares the window, states, typists and count that a member's device shows with the truth.
func (t roomTruth) Flaw(m *Member) (f flaw, wrong bool) {
	f, wrong = t.flaw(m)
	if wrong {
		f.room = m.Room()
	}
	return f, wrong
}

func (t roomTruth) flaw(m *Member) (f flaw, wrong bool) {
	v, room := &m.view, m.stay.Load().room
	if !m.Loaded() {
		f = t.truths.memberFlaw(m, "no view", "all members")
		f.user, f.since = nobody, measure.Later(f.since, v.lostAt)
		return f, true
	}
	last := ""
	for other := range v.listed {
		if s := other.stay.Load(); s.gone || s.room != room && !t.truths.doubtful(other) {
			return t.truths.memberFlaw(other, "a row", "the departure"), true
		}
		last = max(last, other.mri)
	}
	for _, other := range v.typing {
		if s := other.stay.Load(); (!s.typing || s.room != room) && !t.truths.doubtful(other) {
			return t.truths.memberFlaw(other, "typing", "its end"), true
		}
	}
	var certain int
	var changed time.Time
	for _, other := range t.rooms[room] {
		if t.truths.doubtful(other) {
			continue
		}
		certain++
		changed = measure.Later(changed, t.truths.memberFlaw(other, "", "").since)
		r, listed := v.listed[other]
		pushedOut := len(v.listed) == roomWindow && other.mri > last
		switch {
		case !listed && !pushedOut:
			return t.truths.memberFlaw(other, "no row", "the entry"), true
		case listed && r.state != t.truths[other.User].Expected:
			return t.truths.stateFlaw(other.User, r.state.String()), true
		case other.Typing() && len(v.typing) < maxTyping && !slices.Contains(v.typing, other):
			return t.truths.memberFlaw(other, "no typing", "its start"), true
		}
	}
	if all := len(t.rooms[room]); v.total < certain || v.total > all || len(v.listed) != min(v.total, roomWindow) || len(v.typing) > maxTyping {
		shown := fmt.Sprintf("%d members, %d rows and %d typists", v.total, len(v.listed), len(v.typing))
		return flaw{user: nobody, shown: shown, expected: "the count " + between(certain, all-certain), since: changed}, true
	}
	return f, false
}
