package room

import (
	"slices"
	"time"

	"rollcall/presence"
)

// maxWindowBytes is the size of encoded members at which a window ends, even if it has fewer than were asked for.
const maxWindowBytes = 96 << 10

// Member is a person in a room, as every viewer who may see them does. It is immutable.
type Member struct {
	User         string // the MRI
	UserName     string
	Availability presence.Availability
	Activity     presence.Activity
	Data         string
}

// size returns an upper bound of the member's encoding, in bytes. Escapes may double a name.
func (m *Member) size() int { return 128 + len(m.User) + 2*len(m.UserName) + len(m.Data) }

// view is a room as some viewers see it. It is immutable, and an unchanged member is the same pointer in the next view.
type view struct {
	total   int
	members []*Member // the first ones, sorted by user
	typing  []*Member // the first ones, sorted by user
}

// Frame is one update of a client's view.
type Frame struct {
	Room string
	Err  error // if not nil, the visit has ended and the fields below are not set

	Complete bool          // the frame depends on no earlier one
	Grace    time.Duration // with Complete: how long a missing member may take to reconnect
	Total    int
	Members  []*Member // those who are new in the window or have changed
	Left     []string  // the users who are no longer in the window
	Typing   []*Member

	// Encodings is for the connections, which share the frame: one for each wire format.
	Encodings [2][]byte
}

// difference returns the frame that takes a client with a window of size members from one view to another, or nil if they
// look the same to it. from is nil for the first frame.
func difference(from, to *view, size int) *Frame {
	f := &Frame{Complete: from == nil, Total: to.total, Typing: to.typing}
	var had []*Member
	if from != nil {
		had = from.members[:min(size, len(from.members))]
	}
	for _, m := range to.members[:min(size, len(to.members))] {
		for ; len(had) > 0 && had[0].User < m.User; had = had[1:] {
			f.Left = append(f.Left, had[0].User)
		}
		known := len(had) > 0 && had[0].User == m.User
		if !known || !same(had[0], m) {
			f.Members = append(f.Members, m)
		}
		if known {
			had = had[1:]
		}
	}
	for _, m := range had {
		f.Left = append(f.Left, m.User)
	}
	if from != nil && len(f.Members)+len(f.Left) == 0 && from.total == to.total && slices.EqualFunc(from.typing, to.typing, same) {
		return nil
	}
	return f
}

func same(a, b *Member) bool { return a == b || *a == *b }

// visible reports whether colleagues may see the person in a room.
func (p *person) visible() bool {
	return p.availability != presence.Offline && p.availability != presence.PresenceUnknown
}

// look returns the member with the newest data of all entries, and whether they are typing.
func (m *member) look() (shown *Member, typing bool) {
	newest := m.entries[0]
	for _, e := range m.entries {
		if e.Changed > newest.Changed {
			newest = e
		}
		typing = typing || e.Typing && (e.copy == nil || !e.copy.lost())
	}
	is := Member{m.person.id.MRI, newest.UserName, m.person.availability, m.person.activity, newest.Data}
	if m.shown == nil || *m.shown != is {
		m.shown = new(is)
	}
	return m.shown, typing
}

// viewOf returns the view that has the visible members for whom sees returns true.
func viewOf(members []*member, sees func(*person) bool) *view {
	v, bytes := &view{members: make([]*Member, 0, min(len(members), MaxWindow))}, 0
	for _, m := range members {
		if !m.person.visible() || !sees(m.person) {
			continue
		}
		shown, typing := m.look()
		if v.total++; v.total <= MaxWindow {
			if bytes += shown.size(); bytes <= maxWindowBytes {
				v.members = append(v.members, shown)
			}
		}
		if typing && len(v.typing) < MaxTyping {
			v.typing = append(v.typing, shown)
		}
	}
	return v
}
