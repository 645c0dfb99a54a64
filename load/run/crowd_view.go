package run

import (
	"fmt"
	"slices"
	"time"

	"rollcall/load/measure"
	"rollcall/messages"
)

// The most members and typists that a frame lists by default.
const roomWindow, maxTyping = 50, 10

// roomView is what a device shows of its room.
type roomView struct {
	since  time.Time // when the complete frame arrived; zero while it is awaited
	total  int
	listed map[*Member]roomRow
	typing []*Member

	kept      map[*Member]roomRow // members of an earlier connection's view who have not been listed again
	lostAt    time.Time           // when that connection was lost
	keptUntil time.Time
}

type roomRow struct {
	state shownState
	since time.Time // when the member was listed
}

// Loaded reports whether the device has its room's complete frame.
func (m *Member) Loaded() bool { return !m.view.since.IsZero() }

// Disconnect records that the device has lost its connection. Like the SDKs, it keeps showing the members. The
// member's last change is no longer timed, since the others may see it again after the reconnect.
func (m *Member) Disconnect(now time.Time) {
	m.change(func(s *stay) { s.changed = time.Time{} })
	if m.Loaded() {
		m.view.since, m.view.lostAt = time.Time{}, now
	}
}

// Apply updates the view, and returns the number of members that it loses although they have not left. It passes the delay
// of each move and change of typing to the callback.
func (m *Member) Apply(f *messages.RoomView, now time.Time, delay func(time.Duration)) (falseDepartures int, err error) {
	v, room := &m.view, m.stay.Load().room
	if f.Room != m.Room() || !f.Complete && !m.Loaded() {
		return 0, nil // of an earlier stay
	}
	gone := map[*Member]roomRow{}
	if f.Complete {
		v.restart(now, time.Duration(f.GraceMs)*time.Millisecond)
	} else if len(v.kept) > 0 && now.After(v.keptUntil) {
		gone, v.kept = v.kept, nil
	}
	shows := func(other *Member, right func(*stay) bool) {
		if s := other.stay.Load(); right(s) && s.changed.After(v.since) {
			delay(now.Sub(s.changed))
		}
	}
	for _, shown := range f.Members {
		other, err := m.identify(shown)
		if err != nil {
			return 0, err
		}
		r, known := v.listed[other]
		if r.state = measure.StateOf(shown.Availability, shown.Activity); !known {
			r.since = now
			// In a full window, somebody may be listed long after entering.
			shows(other, func(s *stay) bool { return s.room == room && s.changed.Equal(s.entered) && v.total < roomWindow })
		}
		v.listed[other] = r
		delete(v.kept, other)
	}
	for _, mri := range f.Left {
		other := m.named(mri)
		r, known := v.listed[other]
		if !known {
			return 0, fmt.Errorf("%s has left %s, but was not listed", mri, f.Room)
		}
		gone[other] = r
		delete(v.listed, other)
		shows(other, func(s *stay) bool { return s.room != room && s.changed.Equal(s.entered) })
	}
	v.total = int(f.Total)
	return v.countFalse(gone, room, now), m.applyTyping(f.Typing, shows)
}

// restart begins a new view, and keeps the members of the old one for the grace period.
func (v *roomView) restart(now time.Time, grace time.Duration) {
	for other, r := range v.kept {
		v.listed[other] = r
	}
	*v = roomView{since: now, listed: map[*Member]roomRow{}, kept: v.listed, keptUntil: v.lostAt.Add(grace)}
}

func (m *Member) identify(shown *messages.RoomMember) (*Member, error) {
	other := m.named(shown.User)
	if other == nil || shown.Data != other.data() {
		return nil, fmt.Errorf("%s with the data %s is no member", shown.User, shown.Data)
	}
	return other, nil
}

// applyTyping replaces the typists. A full list may have others waiting, so its changes are not timed.
func (m *Member) applyTyping(list []*messages.RoomMember, shows func(*Member, func(*stay) bool)) error {
	before, after := m.view.typing, make([]*Member, len(list))
	for i, shown := range list {
		var err error
		if after[i], err = m.identify(shown); err != nil {
			return err
		}
	}
	if m.view.typing = after; max(len(before), len(after)) >= maxTyping {
		return nil
	}
	for _, other := range slices.Concat(before, after) {
		if typing := slices.Contains(after, other); typing != slices.Contains(before, other) {
			shows(other, func(s *stay) bool { return s.typing == typing })
		}
	}
	return nil
}

// countFalse counts those among the members gone who have stayed in the room since they were listed, and whom no others
// have pushed out of a full window.
func (v *roomView) countFalse(gone map[*Member]roomRow, room int, now time.Time) (n int) {
	for other, r := range gone {
		pushedOut := len(v.listed) == roomWindow
		for listed := range v.listed {
			pushedOut = pushedOut && listed.mri < other.mri
		}
		if s := other.stay.Load(); !other.remote && s.room == room && s.entered.Before(r.since) && now.After(s.excusedUntil) && !pushedOut {
			n++
		}
	}
	return n
}
