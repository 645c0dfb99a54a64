package presence

import (
	"cmp"
	"math"
	"time"
)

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

// shown is an availability with its detail, ordered by rank.
type shown struct {
	availability Availability
	activity     Activity
}

// The order of Microsoft Graph's documentation (DoNotDisturb, Busy, Available,
// Away), made total. Index by value; the greater rank is shown.
var (
	availabilityRank = [...]uint8{
		DoNotDisturb: 8, Busy: 7, BusyIdle: 6, Available: 5, AvailableIdle: 4,
		BeRightBack: 3, Away: 2, Offline: 1, PresenceUnknown: 0,
	}
	activityRank = [...]uint8{
		ActPresenting: 4, ActFocusing: 3, ActUrgentInterruptionsOnly: 2, ActDoNotDisturb: 1,
		ActInAConferenceCall: 4, ActInACall: 3, ActInAMeeting: 2, ActBusy: 1,
	}
)

func (a shown) compare(b shown) int { return cmp.Compare(a.order(), b.order()) }

func (a shown) order() int {
	return rank(availabilityRank[:], uint8(a.availability))<<16 | rank(activityRank[:], uint8(a.activity))<<8 | int(a.activity)
}

func rank(ranks []uint8, n uint8) int {
	if int(n) < len(ranks) {
		return int(ranks[n])
	}
	return 0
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
	best := d.shown
	if p, ok := v.preferred.Value.(Preferred); ok && v.live(&v.preferred) {
		s.Forced, s.ForcedUntil = true, v.preferred.Expires
		best, v.rule = shown{p.Availability, p.Activity}, RulePreferred
	} else {
		v.holds(d.until)
		best = v.busier(best, planned)
	}
	s.Availability, s.Activity = best.availability, best.activity
	if best.availability != Offline { // else by choice: nothing may tell that a device is there
		v.holds(d.until)
		s.Device, s.LastActive = d.device, max(d.active, v.seen) // a device that has left was used, too
	}
	if s.OutOfOffice && best == (shown{Available, ActAvailable}) {
		s.Activity = ActOutOfOffice
	}
	return s
}

// busier raises what the sessions show by running calls and calendar entries.
// Elements that would not raise it are skipped.
func (v *view) busier(best shown, planned bool) shown {
	meeting := best.inMeeting()
	v.rule = RuleSession
	if v.ms >= v.call.until {
		v.call = v.ring()
	}
	if v.call.shown.compare(best) > 0 {
		best, v.rule = v.call.shown, RuleCall
		v.holds(v.call.until)
	}
	for _, c := range [...]struct {
		shown
		when *stretch
		rule Rule
	}{{focusing, &v.focus, RuleFocus}, {meeting, &v.meeting, RuleMeeting}} {
		if planned && c.compare(best) > 0 && v.runs(c.when) {
			best, v.rule = c.shown, c.rule
		}
	}
	return best
}

var focusing = shown{DoNotDisturb, ActFocusing}

// inMeeting is what a meeting shows beside sessions that show a. Nobody active at any device
// makes it BusyIdle; a call or focus time is activity by itself.
func (a shown) inMeeting() shown {
	if a.availability == Available || a.availability == Busy || a.availability == DoNotDisturb {
		return shown{Busy, ActInAMeeting}
	}
	return shown{BusyIdle, ActInAMeeting}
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
