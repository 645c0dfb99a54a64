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
	Zone     string         // the name in the IANA database
	Location *time.Location // the rules of Zone; if nil, the hours have no effect. Not stored.
	Shifts   []Shift
}

// Shift is one period of work. It may last into the next day.
type Shift struct {
	Day    time.Weekday
	Start  time.Duration // the time that the clock shows at the start, in whole minutes
	Length time.Duration // on the clock, in whole minutes; at most a day
}

func (WorkingHours) value() {}

func (h WorkingHours) check() error {
	if len(h.Shifts) == 0 || len(h.Shifts) > MaxShifts || len(h.Zone) > maxZoneName {
		return fmt.Errorf("working hours have a time zone and 1 to %d periods a week, not %d: %w", MaxShifts, len(h.Shifts), ErrValue)
	}
	for i, s := range h.Shifts {
		if s.Day < time.Sunday || s.Day > time.Saturday || s.Start < 0 || s.Start >= day || s.Length <= 0 || s.Length > day ||
			s.Start%time.Minute != 0 || s.Length%time.Minute != 0 {
			return fmt.Errorf("period %d of the working hours: %w", i, ErrValue)
		}
	}
	return nil
}

func compareHours(a, b WorkingHours) int {
	return cmp.Or(cmp.Compare(a.Zone, b.Zone), slices.CompareFunc(a.Shifts, b.Shifts, func(a, b Shift) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.Start, b.Start), cmp.Compare(a.Length, b.Length))
	}))
}

// begins returns the start of s, counted from Sunday 00:00.
func (s Shift) begins() time.Duration { return time.Duration(s.Day)*day + s.Start }

// ahead returns how far the time of the week to is after from, which is less than a week.
func ahead(from, to time.Duration) time.Duration { return ((to-from)%week + week) % week }

func (h *WorkingHours) cover(at time.Duration) bool {
	return slices.ContainsFunc(h.Shifts, func(s Shift) bool { return ahead(s.begins(), at) < s.Length })
}

// outside reports whether the clock shows a time outside the working hours at ms, and returns the first time at which
// that may change. Only the reading of the clock counts, so an hour that summer time skips or repeats needs no rule.
func (h *WorkingHours) outside(ms int64) (outside bool, until int64) {
	t := time.UnixMilli(ms).In(h.Location)
	hour, minute, second := t.Clock()
	at := time.Duration(t.Weekday())*day + time.Duration((hour*60+minute)*60+second)*time.Second + time.Duration(t.Nanosecond())
	inside, wait := h.cover(at), week
	for _, s := range h.Shifts {
		for _, edge := range [...]time.Duration{s.begins(), s.begins() + s.Length} {
			if d := ahead(at, edge); d < wait && h.cover(edge) != inside {
				wait = d
			}
		}
	}
	if wait == week { // the shifts cover the whole week
		return !inside, math.MaxInt64
	}
	until = later(ms, wait)
	if _, change := t.ZoneBounds(); change.After(t) {
		until = min(until, change.UnixMilli())
	}
	return !inside, until
}
