package presence

import (
	"cmp"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A reference implementation of Aggregate. It applies the rules one by one, and finds the next change by trying every
// time at which anything begins, ends or fades. Its cost is quadratic.
func defined(r *Record, now time.Time, rules Rules, last State) (s State, next time.Time) {
	if rules == (Rules{}) {
		rules = DefaultRules
	}
	d := definition{record: r, rules: rules, last: last, ms: now.UnixMilli()}
	s = d.state()
	for d.ms = d.boundary(); d.ms != math.MaxInt64; d.ms = d.boundary() {
		if d.state() != s {
			return s, time.UnixMilli(d.ms).UTC()
		}
	}
	return s, time.Time{}
}

type definition struct {
	record *Record
	rules  Rules
	last   State // the previous state
	ms     int64
}

func (d *definition) get(k Key) Element {
	e, _ := d.record.Get(k)
	return e
}

func (d *definition) state() State {
	s := d.present()
	if seen := d.seen(); s.Availability == Offline || seen > s.LastActive {
		s.LastActive = seen
	}
	if d.rules.Unseen || d.get(LastSeenKey).Value != nil {
		s.LastActive = 0
	}
	return s
}

// seen returns the "last seen" time of an offline user. It does not change while the user is shown as offline.
func (d *definition) seen() (ms int64) {
	switch {
	case d.last.Availability == PresenceUnknown:
		return 0
	case d.last.Availability == Offline && d.last.Device != DeviceUnknown: // appearing offline, in the form of release 0.1.0
		return 0
	case d.last.Availability == Offline:
		return d.last.LastActive
	}
	ms = d.last.LastActive
	for _, e := range d.record.Kind(KindSession) {
		if one, ok := e.Value.(Session); ok && (one.Device != App || d.last.Device != DeviceUnknown) { // else it may have been used unseen
			ms = max(ms, one.LastActive)
		}
	}
	return ms
}

func (d *definition) present() State {
	var s State
	d.fillNote(&s)
	d.fillLocation(&s)
	d.fillOutOfOffice(&s)
	best, live := d.best(&s)
	if !live {
		s.Availability, s.Activity = Offline, ActOffline
		if s.OutOfOffice {
			s.Activity = ActOutOfOffice
		}
		return s
	}
	if p, ok := d.forced(&s); ok {
		best = p
	} else {
		best = d.busier(best)
	}
	s.Availability, s.Activity = best.availability, best.activity
	if best.availability == Offline { // a user who appears offline must not reveal a device
		s.Device = DeviceUnknown
	}
	if s.OutOfOffice && best == (pair{Available, ActAvailable}) {
		s.Activity = ActOutOfOffice
	}
	return s
}

// best finds the highest-ranked live session and sets its device. Ties go to the previously shown device, then to the
// most recently used, then to the greater device.
func (d *definition) best(s *State) (best pair, live bool) {
	var bestActive int64
	for _, e := range d.record.Kind(KindSession) {
		one, ok := e.Value.(Session)
		if !ok || !e.liveAt(d.ms) {
			continue
		}
		sh := d.fade(one)
		order := cmp.Or(
			sh.compare(best), compareBool(d.stays(one.Device), d.stays(s.Device)),
			cmp.Compare(one.LastActive, bestActive), cmp.Compare(one.Device, s.Device))
		if !live || order > 0 {
			best, bestActive, s.Device = sh, one.LastActive, one.Device
		}
		if !live || one.LastActive > s.LastActive {
			s.LastActive = one.LastActive
		}
		live = true
	}
	return best, live
}

// fade returns the pair that one session shows. Only Available fades.
func (d *definition) fade(s Session) pair {
	if s.Availability == Available {
		switch {
		case d.ms >= later(s.LastActive, d.rules.AwayAfter):
			return pair{Away, ActAway}
		case d.ms >= later(s.LastActive, d.rules.IdleAfter):
			return pair{AvailableIdle, ActInactive}
		}
	}
	return pair{s.Availability, s.Activity}
}

func (d *definition) forced(s *State) (pair, bool) {
	p, ok := d.get(PreferredKey).Value.(Preferred)
	if !ok || !d.get(PreferredKey).liveAt(d.ms) {
		return pair{}, false
	}
	s.Forced, s.ForcedUntil = true, d.get(PreferredKey).Expires
	return pair{p.Availability, p.Activity}, true
}

// busier lets running calls and calendar entries outrank the sessions. A meeting shows BusyIdle if all devices are
// inactive.
func (d *definition) busier(best pair) pair {
	active := best.availability == Available || best.availability == Busy || best.availability == DoNotDisturb
	for _, e := range d.record.Kind(KindCall) {
		if c, ok := e.Value.(Call); ok && e.liveAt(d.ms) {
			best = higher(best, c.pair())
		}
	}
	for _, e := range d.entries() {
		switch {
		case !e.runs(d.ms):
		case e.Kind == Focus:
			best = higher(best, pair{DoNotDisturb, ActFocusing})
		case e.Kind == Meeting && active:
			best = higher(best, pair{Busy, ActInAMeeting})
		case e.Kind == Meeting:
			best = higher(best, pair{BusyIdle, ActInAMeeting})
		}
	}
	return best
}

func (d *definition) entries() []Entry {
	c, ok := d.get(CalendarKey).Value.(Calendar)
	if !ok || !d.get(CalendarKey).liveAt(d.ms) {
		return nil
	}
	return c.Entries
}

// fillOutOfOffice takes the message of the running entry that has one and started
// last.
func (d *definition) fillOutOfOffice(s *State) {
	if d.appearsOffline() {
		return
	}
	var best Entry
	for _, e := range d.entries() {
		if e.Kind != OutOfOffice || !e.runs(d.ms) {
			continue
		}
		order := cmp.Or(compareBool(e.Message != "", best.Message != ""), compareEntries(e, best))
		if !s.OutOfOffice || order > 0 {
			best = e
		}
		s.OutOfOffice = true
	}
	s.OutOfOfficeMessage = best.Message
	if s.OutOfOffice {
		s.BackAt = d.backAt(d.ms)
	}
}

func (d *definition) appearsOffline() bool {
	chosen, _ := d.forced(&State{})
	return chosen.availability == Offline
}

// backAt returns the first second from ms on in which no out-of-office entry runs, or 0 if the calendar expires in one.
func (d *definition) backAt(ms int64) uint32 {
	expires := end(d.get(CalendarKey).Expires)
	for _, e := range d.entries() {
		switch {
		case e.Kind != OutOfOffice || !e.runs(ms) || e.Start >= expires:
		case e.End > expires:
			return 0
		default:
			return d.backAt(e.End)
		}
	}
	return uint32((ms + 999) / 1000)
}

func (d *definition) fillNote(s *State) {
	if n, ok := d.get(NoteKey).Value.(Note); ok && d.get(NoteKey).liveAt(d.ms) {
		s.Note = n
	}
}

// fillLocation takes the first layer that has a live value.
func (d *definition) fillLocation(s *State) {
	first := len(layers)
	for _, e := range d.record.Kind(KindLocation) {
		at, ok := e.Value.(Location)
		if !ok || !e.liveAt(d.ms) || d.appearsOffline() && (at.Type == LocationTimeOff || e.Key == LocationKey(Scheduled)) {
			continue
		}
		for i := range first {
			if _, name := e.Key.Split(); name == layers[i].name {
				first, s.Location, s.LocationSource = i, at, layers[i].source
				break
			}
		}
	}
}

// boundary is the first millisecond after d.ms at which an expiry, a fade or a
// calendar entry could change the state; MaxInt64 when there is none.
func (d *definition) boundary() int64 {
	b := bound{after: d.ms, first: math.MaxInt64}
	for _, e := range d.record.Kind(KindSession) {
		s, ok := e.Value.(Session)
		if !ok || !e.liveAt(d.ms) {
			continue
		}
		b.expiry(e)
		if s.Availability == Available {
			b.add(later(s.LastActive, d.rules.IdleAfter))
			b.add(later(s.LastActive, d.rules.AwayAfter))
		}
	}
	for _, e := range d.record.Kind(KindCall) {
		b.expiry(e)
	}
	for _, e := range d.record.Kind(KindLocation) {
		b.expiry(e)
	}
	b.expiry(d.get(PreferredKey))
	b.expiry(d.get(NoteKey))
	b.expiry(d.get(CalendarKey))
	for _, e := range d.entries() {
		if e.Start < e.End {
			b.add(e.Start)
			b.add(e.End)
		}
	}
	return b.first
}

func (d *definition) stays(one Device) bool { return one == d.last.Device && one != DeviceUnknown }

func higher(a, b pair) pair {
	if b.compare(a) > 0 {
		return b
	}
	return a
}

func (e Entry) runs(ms int64) bool { return e.Start <= ms && ms < e.End }

// bound keeps the earliest of the times that lie after a moment.
type bound struct{ after, first int64 }

func (b *bound) add(ms int64) {
	if ms > b.after {
		b.first = min(b.first, ms)
	}
}

func (b *bound) expiry(e Element) {
	if e.Value != nil && e.Expires != 0 {
		b.add(e.Expires)
	}
}

// A crowd is a record in which much happens at once: many sessions, calls and
// entries that hide each other.
func genCrowd(t *rapid.T) *Record {
	elements := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Element {
		e := genElement(t)
		switch kind, _ := e.Key.Split(); kind {
		case KindSession, KindCall:
			e.Key += Key(rapid.StringN(1, 1, 1).Draw(t, "id"))
		case KindCalendar:
			c := Calendar{}
			for range rapid.IntRange(0, 4).Draw(t, "times") {
				c.Entries = append(c.Entries, genCalendar(t).Entries...)
			}
			e.Value = c
		}
		return e
	}), 0, 40).Draw(t, "crowd")
	return recordOf(elements)
}

func TestAggregateMatchesTheReferenceImplementation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, rules := genCrowd(t), genRules(t)
		last := State{
			Availability: rapid.SampledFrom([]Availability{PresenceUnknown, Available, Away, Offline}).Draw(t, "before"),
			Device:       Device(rapid.IntRange(0, int(App)).Draw(t, "last")), LastActive: genMillis(t, "used"),
		}
		rules.Unseen = rules != (Rules{}) && rapid.IntRange(0, 3).Draw(t, "unseen") == 0
		for now := time.UnixMilli(genMillis(t, "now")); !now.IsZero(); {
			s, next := AggregateAfter(r, now, rules, last)
			want, then := defined(r, now, rules, last)
			if s != want || !next.Equal(then) {
				t.Fatalf("at %s: %+v until %s, defined is %+v until %s", now, s, next, want, then)
			}
			now, last = next, s
		}
	})
}
