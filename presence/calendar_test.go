package presence

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func userWithCalendars(n int) (r Record, now time.Time) {
	now = time.Date(2026, 11, 23, 9, 0, 0, 0, time.UTC)
	r.Merge(Element{Key: SessionKey("desk"), Value: Session{Availability: Available, Activity: ActAvailable, LastActive: now.UnixMilli()}})
	for i := range n {
		var c KeyedCalendar
		for j := range 60 {
			start := now.Add(time.Duration(5*j+i) * time.Hour)
			c.Entries = append(c.Entries, Entry{Kind: Meeting, Start: start.UnixMilli(), End: start.Add(30 * time.Minute).UnixMilli()})
		}
		r.Merge(Element{Key: KeyedCalendarKey(strconv.Itoa(i)), Expires: c.Entries[59].End, Value: c})
	}
	return r, now
}

func TestSeveralCalendarsAreAggregatedWithoutAllocating(t *testing.T) {
	r, now := userWithCalendars(MaxCalendars)
	if n := testing.AllocsPerRun(10, func() { Aggregate(&r, now, DefaultRules) }); n != 0 {
		t.Errorf("got %v allocations, want none", n)
	}
}

// Entries that are spread over any number of calendars must give the same states, at the same times, as in one.
func TestSeveralCalendarsCountLikeOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var one, several Record
		var all []Entry
		for i := range rapid.IntRange(1, MaxCalendars+4).Draw(t, "calendars") {
			entries := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Entry {
				start := rapid.Int64Range(1, 40).Draw(t, "start")
				return Entry{
					Kind: rapid.SampledFrom([]EntryKind{Meeting, Focus, OutOfOffice}).Draw(t, "kind"), Start: start,
					End: start + rapid.Int64Range(1, 6).Draw(t, "length"), Message: rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "message"),
				}
			}), 0, 4).Draw(t, "entries")
			all = append(all, entries...)
			e := Element{Key: CalendarKey, Value: Calendar{entries}}
			if i > 0 {
				e = Element{Key: KeyedCalendarKey(strconv.Itoa(i)), Expires: 50, Value: KeyedCalendar{Calendar: Calendar{entries}}}
			}
			several.Merge(e)
		}
		one.Merge(Element{Key: CalendarKey, Value: Calendar{all}})
		if rapid.Bool().Draw(t, "device") {
			e := Element{Key: SessionKey("desk"), Value: Session{Availability: Busy, Activity: ActBusy}}
			one.Merge(e)
			several.Merge(e)
		}
		rules := DefaultRules
		rules.WithoutDevice = true
		var was State
		var due time.Time
		for ms := range int64(52) {
			now := time.UnixMilli(ms)
			want, wantNext := Aggregate(&one, now, rules)
			got, next := Aggregate(&several, now, rules)
			if got != want || !next.Equal(wantNext) || several.FreeAt(got, now) != one.FreeAt(want, now) {
				t.Fatalf("at %d: got %+v until %v, want %+v until %v", ms, got, next, want, wantNext)
			}
			if ms > 0 && (got != was) != due.Equal(now) {
				t.Fatalf("at %d: the state goes from %+v to %+v, and a change was due at %d", ms, was, got, due.UnixMilli())
			}
			if x := Explain(&several, now, rules, State{}); x.State != got || (x.Winner() == nil) != (got.Availability == Offline) {
				t.Fatalf("at %d: %+v is explained as %+v", ms, got, x)
			}
			was, due = got, next
		}
	})
}

func TestKeyedCalendarIsChecked(t *testing.T) {
	long := Entry{Kind: OutOfOffice, Start: 1, End: 2, Message: strings.Repeat("x", 1024)}
	with := func(entries []Entry) Value { return KeyedCalendar{Calendar: Calendar{entries}} }
	for name, c := range map[string]struct {
		m    Mutation
		want error
	}{
		"at the limits":  {Mutation{Key: KeyedCalendarKey(strings.Repeat("k", MaxCalendarKey)), Expires: 9, Value: with(slices.Repeat([]Entry{long}, 16))}, nil},
		"long key":       {Mutation{Key: KeyedCalendarKey(strings.Repeat("k", MaxCalendarKey+1)), Expires: 9, Value: with(nil)}, ErrBadID},
		"space in a key": {Mutation{Key: KeyedCalendarKey("my work"), Expires: 9, Value: with(nil)}, ErrBadID},
		"no expiry":      {Mutation{Key: KeyedCalendarKey("a"), Value: with(nil)}, ErrDuration},
		"long messages":  {Mutation{Key: KeyedCalendarKey("a"), Expires: 9, Value: with(slices.Repeat([]Entry{long}, 17))}, ErrValue},
		"another key":    {Mutation{Key: CalendarKey, Expires: 9, Value: with(nil)}, ErrValue},
	} {
		var r Record
		c.m.Op = Put
		if _, err := r.Apply([]Mutation{c.m}, Stamp{Version: 1}, time.UnixMilli(1)); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestCallWithoutDeviceRevealsNoHiddenActivity(t *testing.T) {
	var r Record
	r.Merge(Element{Key: AppSessionKey("agent"), Expires: 600, Value: Session{Availability: Available, Device: App, App: true, LastActive: 500}})
	r.Merge(Element{Key: CallKey("pbx"), Expires: 2000, Value: Call{Parties: 2}})
	rules := DefaultRules
	rules.WithoutDevice = true
	s := State{Availability: Offline, LastActive: 100} // the user appeared offline while the session lasted
	for _, ms := range []int64{1000, 1500, 2000} {
		if s, _ = AggregateAfter(&r, time.UnixMilli(ms), rules, s); s.LastActive != 100 {
			t.Errorf("at %d, %s: the last activity is %d, want 100", ms, s.Activity, s.LastActive)
		}
	}
}
