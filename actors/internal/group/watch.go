package group

import (
	"hash/maphash"
	"slices"

	"rollcall/internal/directory"
	"rollcall/internal/directory/groupcount"
	"rollcall/presence"
)

const (
	// PaceTicks is the minimum time between two frames that report changes of state.
	PaceTicks = 10
	// patienceTicks is how long frames wait for the states of a group's new members.
	patienceTicks = 3
	// MaxFrameBytes is the size of encoded members at which a frame is full. The rest follows at the next tick.
	MaxFrameBytes = 96 << 10
)

// watch is a running group watch. It remembers what its client was last sent.
type watch struct {
	viewer  *Viewer
	request *Request
	group   *group // nil when the watch has ended

	started    bool // the first frame was sent
	partial    bool // the last frame was full, so some members are still to be sent
	seesNobody bool
	summary    groupcount.Summary
	rows       []row
	sentAt     int64  // the tick of the last frame
	revision   uint64 // the group's revision when the client's view was last checked for changes
	edition    int    // the tenant's directory edition when the client's view was last checked
}

// row records what the client was last sent about one member.
type row struct {
	mri     string
	state   *presence.State
	profile uint64 // the hash of the directory fields that the client was sent
}

var profileSeed = maphash.MakeSeed()

// fail tells the client that the watch has ended.
func (w *watch) fail(err error) {
	w.viewer.forget(func(r *Request) bool { return r == w.request })
	w.viewer.conn.SendGroup(&Frame{Name: w.request.Name, Err: err})
}

// due reports whether the view may have changed and a frame may be sent now. Only changes of state are paced.
func (w *watch) due(tick int64) bool {
	g := w.group
	switch {
	case g.Pending() > 0 && tick-g.grownAt < patienceTicks:
		return false
	case !w.started, w.partial, w.edition != g.tenant.edition, w.summary.Pending > 0 && g.Pending() == 0,
		w.seesNobody != w.viewer.conn.SeesNobody():
		return true
	}
	return w.revision != g.Revision() && tick-w.sentAt >= PaceTicks
}

// update sends a frame if one is due and the viewer's view has changed.
func (s *Service) update(w *watch) {
	if !w.due(s.tick) || !w.viewer.conn.Ready() {
		return
	}
	g := w.group
	f := &Frame{Name: w.request.Name, Complete: !w.started, Offset: w.request.Window.Offset}
	w.seesNobody = w.viewer.conn.SeesNobody()
	f.Summary, s.window = s.tally.View(&g.Group, groupcount.Viewer{ID: w.viewer.id, SeesNobody: w.seesNobody}, &w.request.Window, s.window[:0])
	rows := w.compare(s.window, f)
	if !w.started || !slices.EqualFunc(rows, w.rows, func(a, b row) bool { return a.mri == b.mri }) {
		f.Order = make([]string, len(rows))
		for i := range rows {
			f.Order[i] = rows[i].mri
		}
	}
	if f.Order != nil || len(f.Members) > 0 || f.Summary != w.summary {
		w.viewer.conn.SendGroup(f)
		w.sentAt = s.tick
	}
	w.started, w.summary, w.rows, w.revision, w.edition = true, f.Summary, rows, g.Revision(), g.tenant.edition
}

// compare adds the new and changed members of a window to f, and returns the rows that the client will have after f.
// Once the frame is full, the returned rows stop before the next new member, and members that have changed keep their
// old rows. A later frame sends the rest.
func (w *watch) compare(window []groupcount.Member, f *Frame) []row {
	t, rows, size := w.group.tenant, make([]row, 0, len(window)), 0
	w.partial = false
	for i, m := range window {
		r, known := w.find(m.User.MRI, i)
		same := known && (r.state == m.State || *r.state == *m.State)
		if same && w.edition == t.edition && r.profile != 0 {
			rows = append(rows, r)
			continue
		}
		entry, _ := t.directory.Person(m.User)
		p := directory.PersonJSON(entry)
		switch profile := maphash.Comparable(profileSeed, p); {
		case same && profile == r.profile:
		case size < MaxFrameBytes:
			encoded := w.viewer.conn.EncodeMember(&p, m.State)
			f.Members, size, r = append(f.Members, encoded), size+len(encoded), row{m.User.MRI, m.State, profile}
		case known:
			w.partial, r.profile = true, 0 // a zero profile makes the next comparison send this member
		default:
			w.partial = true
			return rows
		}
		rows = append(rows, r)
	}
	return rows
}

// find returns the row that the client has for a member. The search begins around the index near, which is the member's
// position in the current window.
func (w *watch) find(mri string, near int) (row, bool) {
	for i := range w.rows {
		if r := w.rows[(max(near-1, 0)+i)%len(w.rows)]; r.mri == mri {
			return r, true
		}
	}
	return row{}, false
}
