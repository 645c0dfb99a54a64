package presence

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Limits on working hours.
const (
	MaxShifts   = 28 // in a week
	maxZoneName = 64 // bytes
)

const week = 7 * day

// WorkingHours are the times of the week at which a user works, on the clock of the user's time zone. They change no
// availability; outside them, a state has [State.OutsideHours].
type WorkingHours struct {
	Zone       string         // the name in the IANA database
	Location   *time.Location // the rules of Zone; if nil, the hours have no effect. Not stored.
	Shifts     []Shift
	ShowReturn bool // outside the hours, viewers get the next start of work as [State.BackAt]
}

// Shift is one period of work. It may last into the next day.
type Shift struct {
	Day    time.Weekday
	Start  time.Duration // the time that the clock shows at the start, in whole minutes
	Length time.Duration // on the clock, in whole minutes; at most a day
	Place  LocationType  // the work location during the shift, unless the user has another or is out of office
}

func (WorkingHours) value() {}

// workingHours returns the user's working hours, or the zero value if there are none.
func (r *Record) workingHours() WorkingHours {
	e, _ := r.Get(WorkingHoursKey)
	hours, _ := e.Value.(WorkingHours)
	return hours
}

// HasPlaces reports whether a shift names a work location.
func (h WorkingHours) HasPlaces() bool {
	return slices.ContainsFunc(h.Shifts, func(s Shift) bool { return s.Place != LocationUnspecified })
}

// worksOn reports whether a shift begins on a day. Without working hours, that is assumed from Monday to Friday.
func (h *WorkingHours) worksOn(d time.Weekday) bool {
	if len(h.Shifts) == 0 {
		return d != time.Saturday && d != time.Sunday
	}
	return slices.ContainsFunc(h.Shifts, func(s Shift) bool { return s.Day == d })
}

func (h WorkingHours) check() error {
	if len(h.Shifts) == 0 || len(h.Shifts) > MaxShifts || len(h.Zone) > maxZoneName {
		return fmt.Errorf("working hours have a time zone and 1 to %d periods a week, not %d: %w", MaxShifts, len(h.Shifts), ErrValue)
	}
	for i, s := range h.Shifts {
		if s.Day < time.Sunday || s.Day > time.Saturday || s.Start < 0 || s.Start >= day || s.Length <= 0 || s.Length > day ||
			s.Start%time.Minute != 0 || s.Length%time.Minute != 0 || s.Place > LocationTimeOff {
			return fmt.Errorf("period %d of the working hours: %w", i, ErrValue)
		}
	}
	return nil
}

func compareHours(a, b WorkingHours) int {
	return cmp.Or(cmp.Compare(a.Zone, b.Zone), slices.CompareFunc(a.Shifts, b.Shifts, func(a, b Shift) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.Start, b.Start), cmp.Compare(a.Length, b.Length), cmp.Compare(a.Place, b.Place))
	}), compareBool(a.ShowReturn, b.ShowReturn))
}

// begins returns the start of s, counted from Sunday 00:00.
func (s Shift) begins() time.Duration { return time.Duration(s.Day)*day + s.Start }

// ahead returns how far the time of the week to is after from, which is less than a week.
func ahead(from, to time.Duration) time.Duration { return ((to-from)%week + week) % week }

func (s Shift) covers(at time.Duration) bool { return ahead(s.begins(), at) < s.Length }

// outside reports whether ms is outside the working hours, and returns the first time at which that may change.
func (h *WorkingHours) outside(ms int64) (outside bool, until int64) {
	return weekly(h, ms, func(at time.Duration) bool {
		return !slices.ContainsFunc(h.Shifts, func(s Shift) bool { return s.covers(at) })
	})
}

// place returns the work location at ms, and the first time at which that may change. Of overlapping shifts, the last
// one with a place counts, so an exception can follow the usual week.
func (h *WorkingHours) place(ms int64) (place LocationType, until int64) {
	return weekly(h, ms, func(at time.Duration) (last LocationType) {
		for _, s := range h.Shifts {
			if s.covers(at) {
				last = cmp.Or(s.Place, last)
			}
		}
		return last
	})
}

// weekly returns the value of f at ms, and the first time at which that may change. f takes a time of the week, and
// changes only where a shift begins or ends. Only the reading of the clock counts, so an hour that summer time skips or
// repeats needs no rule.
func weekly[T comparable](h *WorkingHours, ms int64, f func(at time.Duration) T) (value T, until int64) {
	t := time.UnixMilli(ms).In(h.Location)
	hour, minute, second := t.Clock()
	at := time.Duration(t.Weekday())*day + time.Duration((hour*60+minute)*60+second)*time.Second + time.Duration(t.Nanosecond())
	value, wait := f(at), week
	for _, s := range h.Shifts {
		for _, edge := range [...]time.Duration{s.begins(), s.begins() + s.Length} {
			if d := ahead(at, edge); d < wait && f(edge) != value {
				wait = d
			}
		}
	}
	if wait == week { // the value holds for the whole week
		return value, math.MaxInt64
	}
	until = later(ms, wait)
	if _, change := t.ZoneBounds(); change.After(t) {
		until = min(until, change.UnixMilli())
	}
	return value, until
}

// skip returns the first time from ms on that is inside the working hours if outside is true, or else outside them. It
// returns the largest time if there is none.
func (h *WorkingHours) skip(ms int64, outside bool) int64 {
	for ms != math.MaxInt64 {
		is, until := h.outside(ms)
		if is != outside {
			break
		}
		ms = until
	}
	return ms
}

const (
	minRest      = 8 * time.Hour // a shorter gap between two shifts is a break in one working day
	earlyArrival = 2 * time.Hour // this long before a shift, its day has begun even if the date is still another
)

// dayEnd returns the end of the working day that is running at now or begins later that day. It returns the next
// midnight if there is no such day, or if the work goes on for more than a day.
func (h *WorkingHours) dayEnd(now time.Time) int64 {
	midnight, start := NextMidnight(now.In(h.Location)).UnixMilli(), h.skip(now.UnixMilli(), true)
	if start >= midnight && start > now.Add(earlyArrival).UnixMilli() {
		return midnight
	}
	for ends := h.skip(start, false); ends <= later(start, day); {
		resumes := h.skip(ends, true)
		if resumes >= later(ends, minRest) {
			return ends
		}
		ends = h.skip(resumes, false)
	}
	return midnight
}

// NextMidnight returns the start of the day after t, in the time zone of t.
func NextMidnight(t time.Time) time.Time {
	year, month, today := t.Date()
	midnight := time.Date(year, month, today+1, 0, 0, 0, 0, t.Location())
	if midnight.Day() == today { // summer time skips this midnight
		_, midnight = midnight.ZoneBounds()
	}
	return midnight
}
