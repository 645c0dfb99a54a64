package run

import (
	"slices"
	"time"
)

// Stay is where a member has ended one part of a test, and what its device shows.
type Stay struct {
	User    int32
	MRI     string
	Slot    int
	Room    int
	Away    bool
	Gone    bool
	Typing  bool
	Changed time.Time

	Viewer   int       // an index into ending.Viewers, or noViewer
	LoadedAt time.Time // zero without a view
	LostAt   time.Time
	Total    int
	Listed   map[int32]shownState
	Typists  []int32
}

// noViewer is the viewer of a member whose device the scenario keeps away.
const noViewer = -1

// Stay returns the member's present stay.
func (m *Member) Stay(viewer int) *Stay {
	own, v := m.stay.Load(), &m.view
	s := &Stay{
		User: m.User, MRI: m.mri, Slot: m.slot, Room: own.room, Away: own.away, Gone: own.gone, Typing: own.typing, Changed: own.changed,
		Viewer: viewer, LoadedAt: v.since, LostAt: v.lostAt, Total: v.total, Listed: map[int32]shownState{},
	}
	for other, r := range v.listed {
		s.Listed[other.User] = r.state
	}
	for _, other := range v.typing {
		s.Typists = append(s.Typists, other.User)
	}
	return s
}

// crowdOf returns the members that have ended with the stays of all parts, in their order.
func crowdOf(all []*Stay) (*Crowd, error) {
	type key struct {
		user int32
		slot int
	}
	c, seats := &Crowd{}, map[key]*Member{}
	for _, s := range all {
		m := &Member{User: s.User, mri: s.MRI}
		m.stay.Store(&stay{room: s.Room, away: s.Away, gone: s.Gone, typing: s.Typing, changed: s.Changed})
		c.Members = append(c.Members, m)
		seats[key{s.User, s.Slot}] = m
	}
	for i, s := range all {
		v := roomView{since: s.LoadedAt, lostAt: s.LostAt, total: s.Total, listed: map[*Member]roomRow{}}
		for user, state := range s.Listed {
			v.listed[seats[key{user, s.Slot}]] = roomRow{state: state}
		}
		for _, user := range s.Typists {
			v.typing = append(v.typing, seats[key{user, s.Slot}])
		}
		if _, unknown := v.listed[nil]; unknown || slices.Contains(v.typing, nil) {
			return nil, errDamagedEnding
		}
		c.Members[i].view = v
	}
	return c, nil
}
