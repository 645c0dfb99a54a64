package presence

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// State is a user's presence at one moment. States can be compared with ==.
type State struct {
	Availability       Availability
	Activity           Activity
	Device             Device // the device of the highest-ranked session
	OutOfOffice        bool
	OutsideHours       bool  // the time is outside the user's working hours
	Agreed             bool  // the user has agreed to be shown; not public
	Hiding             bool  // the user sees nobody else because of [Rules.Mutual]; not public
	WithoutDevice      bool  // the preferred presence has [Preferred.WithoutDevice]; shown to the user only
	LastActive         int64 // last activity on any device in Unix milliseconds; 0 if unknown or hidden
	Since              int64 // when the status began, in Unix milliseconds. Aggregate leaves it 0; see [State.Began]. Not public.
	OutOfOfficeMessage string
	Note               Note // zero if there is no live note
	Location           Location
	LocationSource     Source
	Forced             bool   // a preferred presence is in force; shown to the user only
	BackOn             Date   // the working day that begins at BackAt, after an absence in whole days; otherwise 0
	BackAt             uint32 // when the user is expected back at work, or 0 if viewers may not know. In Unix seconds, to keep State small.
	ForcedUntil        int64  // expiry of the preferred presence in Unix milliseconds, or 0 for never; shown to the user only
	Basis              Basis  // Aggregate leaves it zero; see [Record.Basis]. Not public.
}

// Public returns the state that other users may see. It omits the times of the note and everything that would reveal a
// preferred presence.
func (s State) Public() State {
	s.Note.Published, s.Note.Expiry = 0, 0
	s.Forced, s.WithoutDevice, s.ForcedUntil = false, false, 0
	s.Agreed, s.Hiding, s.Since = false, false, 0
	s.Basis = Basis{}
	if s.Availability == Offline {
		s.appearOffline()
	}
	return s
}

// appearOffline makes a user who chose to appear offline look like one who is offline. States from release 0.1.0
// include the device and last activity of such a user, which others must not see.
func (s *State) appearOffline() {
	if s.Device != DeviceUnknown {
		s.Device, s.LastActive = DeviceUnknown, 0
	}
	s.Activity = ActOffline
	if s.OutOfOffice {
		s.Activity = ActOutOfOffice
	}
}

// Seen returns the state that a viewer with view v gets. The results for [Hidden] and [Unknown] do not depend on s.
func (s State) Seen(v View) State {
	switch v {
	case Full:
		return s.Public()
	case Hidden:
		return State{Availability: Offline, Activity: ActOffline}
	}
	return State{Availability: PresenceUnknown, Activity: ActPresenceUnknown}
}

// Visible reports whether a viewer with a full view would see a difference between s and o. For a user who is online it
// ignores changes in the time of the last activity, or every keystroke would be announced.
func (s State) Visible(o State) bool {
	s, o = s.Public(), o.Public()
	if s.Availability != Offline && s.LastActive != 0 && o.LastActive != 0 {
		s.LastActive = o.LastActive
	}
	return s != o
}

// Rules are a tenant's settings for [Aggregate]. An Available session shows AvailableIdle after IdleAfter without
// activity, and Away after AwayAfter. The zero value means [DefaultRules].
type Rules struct {
	IdleAfter, AwayAfter time.Duration
	Unseen               bool // hide the "last seen" time of all users
	OptIn                bool // a user is PresenceUnknown until the record has [AgreedKey]
	Mutual               bool // a user who appears offline, or has not agreed to be shown, sees nobody else
	WithoutDevice        bool // calls, meetings and focus time are shown for a user who has no session
}

// DefaultRules are the fade times that Microsoft Graph documents for setPresence.
var DefaultRules = Rules{IdleAfter: 5 * time.Minute, AwayAfter: 10 * time.Minute}

// Aggregate computes a user's state from the record. The result depends only on the record, the millisecond of now, and
// the rules.
//
// The state is valid from now until just before next, when it changes. next is always after now, or zero if the state
// never changes without a write.
//
// To find next, Aggregate steps only through the times at which the visible state may change. It skips elements that
// are hidden by higher-ranked ones, so its cost is linear in the size of the record.
func Aggregate(r *Record, now time.Time, rules Rules) (s State, next time.Time) {
	return AggregateAfter(r, now, rules, State{})
}

// AggregateAfter is like [Aggregate] for a user whose previous state was last. If several sessions show the same
// availability and activity, it keeps the device of last. Otherwise every switch between two devices would notify all
// watchers.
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

// view holds the parts of a record that Aggregate reads, evaluated at one millisecond. It leaves out watches and
// blocks, of which there may be many.
type view struct {
	sessions, calls, locations []Element
	settings                   []Element // including the plans and the keyed calendars
	preferred, note, calendar  Element
	calendars                  calendars
	hours                      WorkingHours
	zone                       *time.Location // see Record.shownZone
	agreed                     bool
	hasLeave                   bool
	hasKept                    bool // the preferred presence or a plan is shown without a device
	rules                      Rules
	last                       Device // the device of the previous state
	seen                       int64  // "last seen" time in Unix milliseconds; see lastSeen
	unseen                     bool   // the "last seen" time is hidden

	ms    int64
	until int64 // the first time after ms at which the state may differ
	rule  Rule  // the rule that decided the state at ms

	absence       absence
	devices       devices
	call          running
	meeting       stretch
	focus         stretch
	outOfOffice   stretch
	comingReplies cursor
	replies       []reply // running entries that have an automatic reply; the last one is shown
}

func (v *view) read(r *Record, now time.Time, rules Rules, last State) {
	v.rules, v.last, v.ms, v.seen = cmp.Or(rules, DefaultRules), last.Device, now.UnixMilli(), r.lastSeen(last)
	v.sessions, v.calls, v.locations = r.Kind(KindSession), r.Kind(KindCall), r.Kind(KindLocation)
	v.preferred, _ = r.Get(PreferredKey)
	v.note, _ = r.Get(NoteKey)
	v.calendar, _ = r.Get(CalendarKey)
	v.hasKept, v.zone = keptWithoutDevice(v.preferred.Value), r.Zone
	v.unseen = v.rules.Unseen || r.Has(LastSeenKey)
	if v.settings = r.Settings(); len(v.settings) > 0 {
		v.hours, v.agreed = r.workingHours(), r.Has(AgreedKey)
		v.zone = r.shownZone()
		for i := range v.settings {
			e := &v.settings[i]
			v.hasLeave, v.hasKept = v.hasLeave || e.Key.Leave(), v.hasKept || keptWithoutDevice(e.Value)
		}
	}
	v.devices.until, v.call.until = math.MinInt64, math.MinInt64
	v.readCalendars()
}

// holds records that the state may change at the given time, by lowering v.until.
func (v *view) holds(until int64) { v.until = min(v.until, until) }

func (v *view) state() State {
	if v.rules.OptIn && !v.agreed {
		v.until, v.rule = math.MaxInt64, RuleNotAgreed
		return State{Hiding: v.rules.Mutual}
	}
	s := v.all()
	if v.unseen {
		s.LastActive = 0
	}
	if v.hasLeave && s.OutOfOffice && v.leaveHidesLocation(&s) && s.Location.Type != LocationTimeOff {
		s.Location, s.LocationSource = Location{}, SourceNone
	}
	if v.hours.Location != nil {
		v.fillHours(&s)
	}
	if (s.OutOfOffice || s.OutsideHours && v.hours.ShowReturn) && !v.appearsOffline() {
		s.BackAt, s.BackOn = v.back()
	}
	s.Agreed, s.Hiding = v.agreed, v.rules.Mutual && v.appearsOffline()
	return s
}

// fillHours adds to s what follows from the user's working hours.
func (v *view) fillHours(s *State) {
	var until int64
	s.OutsideHours, until = v.hours.outside(v.ms)
	v.holds(until)
	if s.LocationSource != SourceNone || s.OutOfOffice || !v.hours.HasPlaces() || v.appearsOffline() {
		return
	}
	if s.Location.Type, until = v.hours.place(v.ms); s.Location.Type != LocationUnspecified {
		s.LocationSource = SourceScheduled
	}
	v.holds(until)
}

func (v *view) all() State {
	s := State{LastActive: v.seen}
	v.until = math.MaxInt64
	s.Note, _ = v.currentNote()
	v.fillLocation(&s)
	planned := v.calendars.n > 0
	if planned && v.runs(&v.outOfOffice) && !v.appearsOffline() {
		s.OutOfOffice, s.OutOfOfficeMessage = true, v.reply()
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
		if kept := v.hasKept && v.fillKept(&s); !kept && v.rules.WithoutDevice {
			v.fillWithoutDevice(&s)
		}
		return s
	}
	v.holds(d.end)
	best := d.pair
	if p, e := v.chosen(); e != nil {
		best = v.force(&s, p, e)
	} else {
		v.holds(d.until)
		best = v.busier(best, planned)
	}
	s.show(best)
	if best.availability != Offline { // a user who chose to appear offline must not reveal a device
		v.holds(d.until)
		s.Device, s.LastActive = d.device, max(d.active, v.seen) // v.seen covers devices that have disconnected
	}
	return s
}

func (s *State) show(p pair) {
	s.Availability, s.Activity = p.availability, p.activity
	if s.OutOfOffice && p == (pair{Available, ActAvailable}) {
		s.Activity = ActOutOfOffice
	}
}

// force notes in s that the status p of the element e is in force, and returns that status.
func (v *view) force(s *State, p Preferred, e *Element) pair {
	s.Forced, s.WithoutDevice, s.ForcedUntil, v.rule = true, p.WithoutDevice, e.Expires, RulePreferred
	return pair{p.Availability, p.Activity}
}

// fillKept shows the chosen status of a user without a session, if it has [Preferred.WithoutDevice], and reports
// whether it did.
func (v *view) fillKept(s *State) bool {
	p, e := v.chosen()
	if p.WithoutDevice {
		s.show(v.force(s, p, e))
	}
	return p.WithoutDevice
}

// fillWithoutDevice changes s, the Offline state of a user without a session, if a call, a meeting or focus time is
// running. Meetings and focus time do not count while the user is out of office, because series of them go on during a
// leave. A chosen status still hides the others, but it does not make the user Available.
func (v *view) fillWithoutDevice(s *State) {
	best := v.busier(noSession, v.calendars.n > 0 && !s.OutOfOffice)
	if best == noSession {
		v.rule = RuleNoSession
		return
	}
	switch p, e := v.chosen(); {
	case e == nil:
	case p.Availability == Offline || p.Availability == Available:
		v.rule = RuleNoSession
		return
	default:
		best = v.force(s, p, e)
	}
	s.Availability, s.Activity = best.availability, best.activity
}

// noSession is the status that the sessions of a user without any show. Every call and meeting ranks higher.
var noSession pair

// busier returns the highest-ranked status among the argument best, the running calls and the running calendar entries.
// The calendars are read only if the argument planned is true.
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

// inMeeting returns the status shown during a meeting if the user's sessions show p. Its availability is BusyIdle if
// the user has devices and is inactive on all of them.
func (p pair) inMeeting() pair {
	if p == noSession || p.availability == Available || p.availability == Busy || p.availability == DoNotDisturb {
		return pair{Busy, ActInAMeeting}
	}
	return pair{BusyIdle, ActInAMeeting}
}

// fillLocation sets the location of s from the live layer with the highest precedence. Appearing offline hides time off,
// which is leave by another name, and the scheduled layer, which is the usual location.
func (v *view) fillLocation(s *State) {
	first, until := len(layers), int64(math.MaxInt64)
	for i := range v.locations {
		e := &v.locations[i]
		at, ok := e.Value.(Location)
		if !ok || !e.liveAt(v.ms) || (at.Type == LocationTimeOff || e.Key == scheduledKey) && v.appearsOffline() {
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

// devices summarizes a user's live sessions.
type devices struct {
	pair
	device Device // the device of the highest-ranked session
	active int64  // the latest activity of any live session, in Unix milliseconds
	live   bool
	until  int64 // the first time at which this summary may change
	end    int64 // the expiry of the session that lives longest
}

// sessionView is the status that one session shows until it fades to idle or expires. Ties between sessions with the
// same status are broken by the greater hold field, then by the greater device field.
type sessionView struct {
	pair
	device Device
	hold   int64
	until  int64
}

// look summarizes the sessions that are live at v.ms. It finds the highest-ranked one, and the time until which the
// summary is valid.
func (v *view) look() devices {
	var some [50]sessionView // room for the most sessions that can be live, to avoid an allocation
	best := some[:0]
	d := devices{active: math.MinInt64, until: math.MaxInt64}
	active := int64(math.MaxInt64) // the time until which d.active is the latest activity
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

// lasting returns the status and device that sessions of equal rank show, and the time at which these change. When the
// winning session ends, the next one takes over, which is no change if it shows the same.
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

// sessionView returns the status that s shows at v.ms. Only Available sessions fade to idle. The result's hold field
// breaks ties: it favours the previously shown device, then the most recently used one.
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

// running is the status of the highest-ranked live call, and the time at which the last call with that status ends.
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
