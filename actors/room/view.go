package room

import (
	"slices"
	"strings"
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
	NoteData     string // the data of the person's note
}

// size returns an upper bound of the member's encoding, in bytes. Escapes may double a name.
func (m *Member) size() int {
	size := 128 + len(m.User) + 2*len(m.UserName) + len(m.Data)
	if m.NoteData != "" {
		size += len(`,"note":{"content":"","data":}`) + len(m.NoteData)
	}
	return size
}

// view holds the members who do not hide from everybody. It is immutable, and an unchanged member is the same pointer in
// the next view.
type view struct {
	members, typing []*Member // sorted by user
	widest          int       // the largest size of a member
}

var emptyView = &view{}

// sight is a room as one viewer sees it.
type sight struct {
	*view
	blockers []string // the members who hide from this viewer, sorted; never modified
	partial  bool     // members may be missing
}

func (s sight) equal(other sight) bool {
	return s.view == other.view && s.partial == other.partial && slices.Equal(s.blockers, other.blockers)
}

func search(members []*Member, user string) (at int, found bool) {
	return slices.BinarySearchFunc(members, user, func(m *Member, user string) int { return strings.Compare(m.User, user) })
}

func (s sight) total() int {
	total := len(s.members)
	for _, user := range s.blockers {
		if _, found := search(s.members, user); found {
			total--
		}
	}
	return total
}

// first returns the first n of all who are not blockers. The result may use scratch.
func (s sight) first(all []*Member, n int, scratch *[]*Member) []*Member {
	all = all[:min(len(all), n+len(s.blockers))]
	if len(s.blockers) > 0 {
		rest := (*scratch)[:0]
		for _, user := range s.blockers {
			if at, found := search(all, user); found {
				rest, all = append(rest, all[:at]...), all[at+1:]
			}
		}
		if len(rest) > 0 {
			all = append(rest, all...)
			*scratch = all
		}
	}
	return all[:min(len(all), n)]
}

// window returns the members whom a client with a window of size members is shown. The result may use scratch.
func (s sight) window(size int, scratch *[]*Member) []*Member {
	members := s.first(s.members, size, scratch)
	if len(members)*s.widest <= maxWindowBytes {
		return members
	}
	bytes := 0
	for i, m := range members {
		if bytes += m.size(); bytes > maxWindowBytes {
			return members[:i]
		}
	}
	return members
}

// Frame is one update of a client's view.
type Frame struct {
	Room string
	Err  error // if not nil, the visit has ended and the fields below are not set

	Complete bool          // the frame depends on no earlier one
	Grace    time.Duration // with Complete: the result of graceOfMissing
	Partial  bool          // members may be missing, because their gateway was lost
	Total    int
	Members  []*Member // those who are new in the window or have changed
	Left     []string  // the users who are no longer in the window
	Typing   []*Member

	// Encodings is for the connections, which share the frame: one for each wire format.
	Encodings [2][]byte

	gone []*Member // those of Left
}

// maxShared is the number of different frames in one update of a room that further viewers are compared with.
const maxShared = 16

// framer makes the frames of one update of a room. Viewers who are due the same frame share it, so it is encoded once.
type framer struct {
	made    []*Frame
	steps   map[step]*Frame
	draft   Frame
	scratch [4][]*Member
}

// step identifies the frame of the viewers whom no member has blocked.
type step struct {
	from, to               *view
	size                   int
	fromPartial, toPartial bool
	roster                 bool
}

func (fr *framer) reset() {
	clear(fr.steps)
	fr.made = emptied(fr.made)
}

// frame returns the frame that takes a client from one sight to another, or nil if they look the same to it. from has no
// view for the first frame.
func (fr *framer) frame(from, to sight, r *Request, grace time.Duration) *Frame {
	key, public := step{from.view, to.view, r.Size, from.partial, to.partial, r.roster}, len(from.blockers)+len(to.blockers) == 0
	if f, made := fr.steps[key]; public && made {
		return f
	}
	var f *Frame
	if fr.compare(from, to, r) {
		if fr.draft.Room = r.Room; fr.draft.Complete {
			fr.draft.Grace = grace
		}
		f = fr.shared()
	}
	if public {
		fr.steps[key] = f
	}
	return f
}

// compare sets the draft, and reports whether it tells the client anything.
func (fr *framer) compare(from, to sight, r *Request) bool {
	f := &fr.draft
	*f = Frame{Complete: from.view == nil, Partial: to.partial, Total: to.total(), Members: f.Members[:0], gone: f.gone[:0]}
	if f.Complete {
		from.view = emptyView
	}
	if r.roster {
		f.setChanges(from.members, to.members, func(_, _ *Member) bool { return true })
		return f.Complete || len(f.Members)+len(f.gone) > 0
	}
	f.setChanges(from.window(r.Size, &fr.scratch[0]), to.window(r.Size, &fr.scratch[1]), same)
	f.Typing = to.first(to.typing, MaxTyping, &fr.scratch[2])
	return f.Complete || len(f.Members)+len(f.gone) > 0 || from.partial != to.partial || from.total() != f.Total ||
		!slices.EqualFunc(from.first(from.typing, MaxTyping, &fr.scratch[3]), f.Typing, same)
}

func (f *Frame) setChanges(had, has []*Member, same func(a, b *Member) bool) {
	for _, m := range has {
		if len(had) > 0 && had[0] == m {
			had = had[1:]
			continue
		}
		for ; len(had) > 0 && had[0].User < m.User; had = had[1:] {
			f.gone = append(f.gone, had[0])
		}
		known := len(had) > 0 && had[0].User == m.User
		if !known || !same(had[0], m) {
			f.Members = append(f.Members, m)
		}
		if known {
			had = had[1:]
		}
	}
	f.gone = append(f.gone, had...)
}

// shared returns a frame that equals the draft.
func (fr *framer) shared() *Frame {
	d := &fr.draft
	for _, f := range fr.made {
		if f.Total == d.Total && f.Complete == d.Complete && f.Partial == d.Partial && f.Grace == d.Grace &&
			slices.Equal(f.Members, d.Members) && slices.Equal(f.gone, d.gone) && slices.Equal(f.Typing, d.Typing) {
			return f
		}
	}
	f := new(*d)
	f.Members, f.gone, f.Typing = copyOf(d.Members), copyOf(d.gone), copyOf(d.Typing)
	for _, m := range f.gone {
		f.Left = append(f.Left, m.User)
	}
	if len(fr.made) == maxShared {
		fr.made = slices.Delete(fr.made, 0, 1)
	}
	fr.made = append(fr.made, f)
	return f
}

// copyOf is like slices.Clone, but returns nil for an empty slice.
func copyOf(members []*Member) []*Member { return append([]*Member(nil), members...) }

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
	is := Member{m.person.id.MRI, newest.UserName, m.person.availability, m.person.activity, newest.Data, m.person.noteData}
	if m.shown == nil || *m.shown != is {
		m.shown = new(is)
	}
	return m.shown, typing
}

// view returns the current view.
func (r *room) view() *view {
	if r.public != nil {
		return r.public
	}
	v := &view{members: make([]*Member, 0, len(r.members))}
	for _, m := range r.members {
		if !m.person.visible() {
			continue
		}
		shown, typing := m.look()
		if v.members, v.widest = append(v.members, shown), max(v.widest, shown.size()); typing {
			v.typing = append(v.typing, shown)
		}
	}
	r.public = v
	return v
}
