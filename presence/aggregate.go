package presence

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// State is what a user's presence is at one moment. It is comparable.
type State struct {
	Availability       Availability
	Activity           Activity
	Device             Device // behind the session that ranks highest
	LastActive         int64  // unix ms, at any device; of who is offline see lastSeen; 0: not known, or not to be shown
	OutOfOffice        bool
	OutOfOfficeMessage string
	Note               Note // zero when none is live
	Location           Location
	LocationSource     Source
	Forced             bool  // the preferred presence decides; for the owner only
	ForcedUntil        int64 // its end, unix ms, 0 never; for the owner only
}

// Public is what others may get at most: without the times of the note and
// without what tells a chosen presence from a true one.
func (s State) Public() State {
	s.Note.Published, s.Note.Expiry = 0, 0
	s.Forced, s.ForcedUntil = false, 0
	if s.Availability == Offline {
		s.appearOffline()
	}
	return s
}

// appearOffline makes who is offline by choice look like who is not there. The first
// release names the device of theirs, and its last activity, which is not for others.
func (s *State) appearOffline() {
	if s.Device != DeviceUnknown {
		s.Device, s.LastActive = DeviceUnknown, 0
	}
	s.Activity = ActOffline
	if s.OutOfOffice {
		s.Activity = ActOutOfOffice
	}
}

// Seen is what a viewer gets; the owner gets the State itself. Hidden and
// Unknown carry nothing of s.
func (s State) Seen(v View) State {
	switch v {
	case Full:
		return s.Public()
	case Hidden:
		return State{Availability: Offline, Activity: ActOffline}
	}
	return State{Availability: PresenceUnknown, Activity: ActPresenceUnknown}
}

// Visible tells whether a viewer with a full view could tell s from o. Of somebody who is
// there only whether the last activity is shown counts: else every keystroke would be
// announced.
func (s State) Visible(o State) bool {
	s, o = s.Public(), o.Public()
	if s.Availability != Offline && s.LastActive != 0 && o.LastActive != 0 {
		s.LastActive = o.LastActive
	}
	return s != o
}

// Rules are the fade times of a tenant: how long after its last activity an
// Available session shows AvailableIdle, then Away. The zero value means
// DefaultRules.
type Rules struct {
	IdleAfter, AwayAfter time.Duration
	Unseen               bool // nobody is shown when somebody was there last
}

// DefaultRules are those that Microsoft Graph documents for setPresence.
var DefaultRules = Rules{IdleAfter: 5 * time.Minute, AwayAfter: 10 * time.Minute}

// Aggregate reduces a record to one state. It is a pure function of the
// record's content, the millisecond of now, and the rules.
//
// The state holds from now until just before next, where it differs; a zero
// next means that it never changes by itself. next is always after now.
//
// It goes through time from change to change of what can be seen. An element that ends or
// begins behind something greater is no step, so the cost grows with the record
// and not with its square.
func Aggregate(r *Record, now time.Time, rules Rules) (s State, next time.Time) {
	return AggregateAfter(r, now, rules, State{})
}

// AggregateAfter is Aggregate for a user who was shown as last. Of sessions that show
// the same the one of the device shown then stays, whichever is used: a change of the
// device alone is a change to all who watch.
func AggregateAfter(r *Record, now time.Time, rules Rules, last State) (s State, next time.Time) {
	var v view
	v.read(r, now, rules, last)
	s = v.state()
	for v.until != math.MaxInt64 {
		v.ms = v.until
		if v.state() != s {
			return s, time.UnixMilli(v.ms).UTC()
		}
	}
	return s, time.Time{}
}

// view is what Aggregate reads of a record, seen at one millisecond. Watches and
// blocks may be many and are not in it.
type view struct {
	sessions, calls, locations []Element
	preferred, note, calendar  Element
	rules                      Rules
	last                       Device // shown before
	seen                       int64  // unix ms, see lastSeen
	unseen                     bool   // that is not shown

	ms    int64
	until int64 // the first time after ms at which the state may differ
	rule  Rule  // that has decided the state at ms

	devices       devices
	call          running
	meeting       stretch
	focus         stretch
	outOfOffice   stretch
	comingReplies []Entry
	replies       []*Entry // of running entries, the one that counts last
}

func (v *view) read(r *Record, now time.Time, rules Rules, last State) {
	v.rules, v.last, v.ms, v.seen = cmp.Or(rules, DefaultRules), last.Device, now.UnixMilli(), r.lastSeen(last)
	v.sessions, v.calls, v.locations = r.Kind(KindSession), r.Kind(KindCall), r.Kind(KindLocation)
	v.preferred, _ = r.Get(PreferredKey)
	v.note, _ = r.Get(NoteKey)
	v.calendar, _ = r.Get(CalendarKey)
	hidden, _ := r.Get(LastSeenKey)
	v.unseen = v.rules.Unseen || hidden.Value != nil
	v.devices.until, v.call.until = math.MinInt64, math.MinInt64
	c, _ := v.calendar.Value.(Calendar)
	entries := c.sorted().Entries
	v.meeting, v.focus, v.outOfOffice = stretchOf(Meeting, entries), stretchOf(Focus, entries), stretchOf(OutOfOffice, entries)
	v.comingReplies = entries
}

// holds notes that something that is seen stays as it is until some time.
func (v *view) holds(until int64) { v.until = min(v.until, until) }

// live is Element.liveAt for what is seen as long as it lives.
func (v *view) live(e *Element) bool {
	if !e.liveAt(v.ms) {
		return false
	}
	v.holds(end(e.Expires))
	return true
}

func (v *view) state() State {
	s := v.all()
	if v.unseen {
		s.LastActive = 0
	}
	return s
}

func (v *view) all() State {
	s := State{LastActive: v.seen}
	v.until = math.MaxInt64
	if n, ok := v.note.Value.(Note); ok && v.live(&v.note) {
		s.Note = n
	}
	v.fillLocation(&s)
	planned := v.live(&v.calendar)
	if planned {
		s.OutOfOffice, s.OutOfOfficeMessage = v.runs(&v.outOfOffice), v.reply()
	}
	if v.ms >= v.devices.until {
		v.devices = v.look()
	}
	d := &v.devices
	if !d.live {
		s.Availability, s.Activity, v.rule = Offline, ActOffline, RuleNoSession
		if s.OutOfOffice {
			s.Activity = ActOutOfOffice
		}
		return s
	}
	v.holds(d.end)
	best := d.pair
	if p, ok := v.preferred.Value.(Preferred); ok && v.live(&v.preferred) {
		s.Forced, s.ForcedUntil = true, v.preferred.Expires
		best, v.rule = pair{p.Availability, p.Activity}, RulePreferred
	} else {
		v.holds(d.until)
		best = v.busier(best, planned)
	}
	s.Availability, s.Activity = best.availability, best.activity
	if best.availability != Offline { // else by choice: nothing may tell that a device is there
		v.holds(d.until)
		s.Device, s.LastActive = d.device, max(d.active, v.seen) // a device that has left was used, too
	}
	if s.OutOfOffice && best == (pair{Available, ActAvailable}) {
		s.Activity = ActOutOfOffice
	}
	return s
}

// busier raises what the sessions show by running calls and calendar entries.
// Elements that would not raise it are skipped.
func (v *view) busier(best pair, planned bool) pair {
	meeting := best.inMeeting()
	v.rule = RuleSession
	if v.ms >= v.call.until {
		v.call = v.ring()
	}
	if v.call.pair.compare(best) > 0 {
		best, v.rule = v.call.pair, RuleCall
		v.holds(v.call.until)
	}
	for _, c := range [...]struct {
		pair
		when *stretch
		rule Rule
	}{{focusing, &v.focus, RuleFocus}, {meeting, &v.meeting, RuleMeeting}} {
		if planned && c.compare(best) > 0 && v.runs(c.when) {
			best, v.rule = c.pair, c.rule
		}
	}
	return best
}

var focusing = pair{DoNotDisturb, ActFocusing}

// inMeeting is what a meeting shows beside sessions that show a. Nobody active at any device
// makes it BusyIdle; a call or focus time is activity by itself.
func (a pair) inMeeting() pair {
	if a.availability == Available || a.availability == Busy || a.availability == DoNotDisturb {
		return pair{Busy, ActInAMeeting}
	}
	return pair{BusyIdle, ActInAMeeting}
}

// fillLocation takes the first layer that has a live value.
func (v *view) fillLocation(s *State) {
	first, until := len(layers), int64(math.MaxInt64)
	for i := range v.locations {
		e := &v.locations[i]
		at, ok := e.Value.(Location)
		if !ok || !e.liveAt(v.ms) {
			continue
		}
		for i := range first {
			if _, name := e.Key.Split(); name == layers[i].name {
				first, until, s.Location, s.LocationSource = i, end(e.Expires), at, layers[i].source
				break
			}
		}
	}
	v.holds(until)
}

// devices is what the live sessions show together, all that is seen of them.
type devices struct {
	pair
	device Device // behind the session that ranks highest
	active int64  // unix ms, the latest of all live sessions
	live   bool
	until  int64 // when any of these may differ
	end    int64 // of the last session
}

// sessionView is what one session shows until it fades or ends. Of those that show the
// same the one with the firmer hold counts, then the greater device.
type sessionView struct {
	pair
	device Device
	hold   int64
	until  int64
}

// look finds the live session that ranks highest, and how long it and those like
// it show the same.
func (v *view) look() devices {
	var some [50]sessionView // as many as are live at once
	best := some[:0]
	d := devices{active: math.MinInt64, until: math.MaxInt64}
	active := int64(math.MaxInt64) // until when d.active is the latest
	for i := range v.sessions {
		e := &v.sessions[i]
		s, ok := e.Value.(Session)
		if !ok || !e.liveAt(v.ms) {
			continue
		}
		ends := end(e.Expires)
		if known := s.known(); known > d.active || !d.live {
			d.active, active = known, ends
		} else if known == d.active {
			active = max(active, ends)
		}
		d.live, d.end = true, max(d.end, ends)
		g := v.sessionView(&s, ends)
		if len(best) > 0 {
			switch order := g.compare(best[0].pair); {
			case order < 0:
				continue
			case order > 0:
				best = best[:0]
			}
		}
		best = append(best, g)
	}
	if d.live {
		d.pair, d.device, d.until = lasting(best)
		d.until = min(d.until, active)
	}
	return d
}

// lasting says what sessions of one rank show, and until when. The one that
// counts next takes over where those before it have ended.
func lasting(all []sessionView) (pair, Device, int64) {
	first := slices.MinFunc(all, firmer)
	later := slices.DeleteFunc(all, func(g sessionView) bool { return g.until <= first.until })
	if slices.ContainsFunc(later, func(g sessionView) bool { return !g.looks(&first) }) {
		slices.SortFunc(later, firmer)
	}
	until := first.until
	for i := range later {
		g := &later[i]
		if g.until > until && !g.looks(&first) {
			break
		}
		until = max(until, g.until)
	}
	return first.pair, first.device, until
}

func (g *sessionView) looks(o *sessionView) bool { return g.device == o.device && g.pair == o.pair }

func firmer(a, b sessionView) int {
	if a.hold != b.hold {
		return cmp.Compare(b.hold, a.hold)
	}
	return cmp.Compare(b.device, a.device)
}

// sessionView is what one session shows: only Available times out. Of those that show the
// same the device that was shown before has the firmest hold, so that it stays
// whichever is used; else the one used last counts.
func (v *view) sessionView(s *Session, ends int64) sessionView {
	g := sessionView{pair{s.Availability, s.Activity}, s.Device, s.LastActive, ends}
	if s.Device == v.last && v.last != DeviceUnknown {
		g.hold = math.MaxInt64
	}
	if s.Availability != Available {
		return g
	}
	idle, away := later(s.LastActive, v.rules.IdleAfter), later(s.LastActive, v.rules.AwayAfter)
	switch {
	case v.ms >= away:
		g.pair = pair{Away, ActAway}
	case v.ms >= idle:
		g.pair, g.until = pair{AvailableIdle, ActInactive}, min(ends, away)
	default:
		g.until = min(ends, idle, away)
	}
	return g
}

// running is the call that ranks highest, and until when there is one like it.
type running struct {
	pair
	until int64
}

func (v *view) ring() running {
	best := running{until: math.MaxInt64}
	found := false
	for i := range v.calls {
		e := &v.calls[i]
		c, ok := e.Value.(Call)
		if !ok || !e.liveAt(v.ms) {
			continue
		}
		order := c.pair().compare(best.pair)
		if !found || order > 0 {
			best = running{c.pair(), end(e.Expires)}
		} else if order == 0 {
			best.until = max(best.until, end(e.Expires))
		}
		found = true
	}
	return best
}

func (c Call) pair() pair {
	switch {
	case c.Presenting:
		return pair{DoNotDisturb, ActPresenting}
	case c.Parties >= 3:
		return pair{Busy, ActInAConferenceCall}
	}
	return pair{Busy, ActInACall}
}

// sorted is c with its entries in the order of their start; c itself where they are.
func (c Calendar) sorted() Calendar {
	order := func(a, b *Entry) int {
		if a.Start != b.Start {
			return cmp.Compare(a.Start, b.Start)
		}
		return compareEntries(*a, *b)
	}
	for i := 1; i < len(c.Entries); i++ {
		if order(&c.Entries[i-1], &c.Entries[i]) > 0 {
			entries := slices.Clone(c.Entries)
			slices.SortFunc(entries, func(a, b Entry) int { return order(&a, &b) })
			return Calendar{entries}
		}
	}
	return c
}

// stretch is a time without a gap in which entries of one kind run: that of now
// or, while none runs, the next one.
type stretch struct {
	kind        EntryKind
	from, until int64
	rest        []Entry // sorted, those after it
}

func stretchOf(kind EntryKind, entries []Entry) stretch {
	return stretch{kind: kind, until: math.MinInt64, rest: entries}
}

// runs says whether an entry runs now.
func (v *view) runs(s *stretch) bool {
	for v.ms >= s.until && len(s.rest) > 0 {
		s.next()
	}
	switch {
	case v.ms >= s.until:
		return false
	case v.ms < s.from:
		v.holds(s.from)
		return false
	}
	v.holds(s.until)
	return true
}

func (s *stretch) next() {
	found := false
	for i := range s.rest {
		e := &s.rest[i]
		switch {
		case e.Kind != s.kind || e.Start >= e.End:
		case !found:
			s.from, s.until, found = e.Start, e.End, true
		case e.Start > s.until:
			s.rest = s.rest[i:]
			return
		default:
			s.until = max(s.until, e.End)
		}
	}
	s.rest = nil
}

// reply is the message of the running entry that has one and started last.
func (v *view) reply() string {
	for ; len(v.comingReplies) > 0; v.comingReplies = v.comingReplies[1:] {
		e := &v.comingReplies[0]
		if e.Kind != OutOfOffice || e.Message == "" || e.End <= v.ms || e.End <= e.Start {
			continue
		}
		if e.Start > v.ms {
			v.holds(e.Start)
			break
		}
		v.replies = append(v.replies, e)
	}
	for n := len(v.replies); n > 0; n-- {
		if e := v.replies[n-1]; e.End > v.ms {
			v.holds(e.End)
			return e.Message
		}
		v.replies = v.replies[:n-1]
	}
	return ""
}
