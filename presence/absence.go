package presence

import (
	"math"
	"time"
)

// absence is an unbroken period in which a user is out of office, or outside working hours that have ShowReturn.
type absence struct {
	until  int64  // Unix milliseconds
	backAt uint32 // the value of State.BackAt
	backOn Date
}

// latestReturn is the last time that [State.BackAt] can hold, in Unix milliseconds. It is in 2106, and calendars use
// later times for "no end".
const latestReturn = math.MaxUint32 * 1000

// back returns [State.BackAt] and [State.BackOn] for a user who is absent at v.ms.
func (v *view) back() (uint32, Date) {
	if v.ms >= v.absence.until {
		v.absence = v.followAbsence()
	}
	return v.absence.backAt, v.absence.backOn
}

// followAbsence returns the absence that is running at v.ms.
func (v *view) followAbsence() absence {
	out, outUntil := stretchOf(OutOfOffice), int64(0)
	var back workingDay // the first one after the latest absence in whole days
	for ms := v.ms; ms <= latestReturn; {
		if ms >= out.until {
			out.next(&v.calendars, ms)
		}
		if ms >= out.from {
			ms, outUntil = out.until, out.until
			continue
		}
		if work := v.shownStartOfWork(ms); work > ms {
			ms = min(work, out.from)
			continue
		}
		if v.calendars.openAt(outUntil) {
			return absence{until: outUntil}
		}
		if day := v.dayAfter(ms); day != 0 && ms == outUntil {
			back = v.firstWorkingDay(day, ms)
		}
		switch {
		case ms > back.start:
			// The absence ends within a day.
			return absence{until: ms, backAt: uint32((ms + 999) / 1000)}
		case ms == back.start || out.from > back.start+summerTime:
			return absence{until: ms, backAt: uint32(min(back.start, latestReturn) / 1000), backOn: back.day}
		}
		ms = out.from // only days off lie before the next absence
	}
	return absence{until: math.MaxInt64}
}

// workingDay is a day of the user, with its start in Unix milliseconds.
type workingDay struct {
	day   Date
	start int64
}

// summerTime is how much the start of a day may be off if the user's time zone is unknown, in milliseconds.
const summerTime = int64(time.Hour / time.Millisecond)

// dayAfter returns the user's day that begins at ms, where an absence ends. It returns 0 if none is known to begin then.
func (v *view) dayAfter(ms int64) Date {
	for i := range v.calendars.n {
		c := &v.calendars.list[i]
		for j := range c.entries {
			if e := &c.entries[j]; e.LastDay != 0 && c.end(e) == ms {
				return e.LastDay + 1
			}
		}
	}
	if v.zone != nil {
		if day := DateOf(time.UnixMilli(ms).In(v.zone)); day.Start(v.zone).UnixMilli() == ms {
			return day
		}
	}
	return 0
}

// firstWorkingDay returns the first day on which the user works, counted from the day that begins at ms. Of hidden
// working hours it reveals no time and no zone: to viewers, the days off look like further days of leave.
func (v *view) firstWorkingDay(from Date, ms int64) workingDay {
	if v.hours.ShowReturn && v.hours.Location != nil {
		return workingDay{from, ms} // shownStartOfWork has found a shift, which may have begun the day before
	}
	day := from
	for !v.hours.worksOn(day.Start(time.UTC).Weekday()) {
		day++
	}
	if v.zone == nil || day == from {
		return workingDay{day, ms + int64(day-from)*secondsOfDay*1000}
	}
	return workingDay{day, day.Start(v.zone).UnixMilli()}
}

// shownZone returns the time zone in which the user's days begin, as far as viewers may know it, or nil.
func (r *Record) shownZone() *time.Location {
	if r.Zone != nil {
		return r.Zone
	}
	if hours := r.workingHours(); hours.ShowReturn {
		return hours.Location
	}
	return nil
}

// MovedLeave returns the leave whose days no longer begin in the user's time zone, with corrected times and with its
// stamps unchanged. The caller must store it.
func (r *Record) MovedLeave(now time.Time) (changed []Element) {
	for _, e := range r.Settings() {
		if !e.Key.Leave() || !e.Live(now) {
			continue
		}
		if leave, moved := inZone(e.Value, r.shownZone()); moved {
			e.Value, e.Expires = leave, leave.Entries[0].End
			changed = append(changed, e)
		}
	}
	return changed
}

// inZone returns leave with its days in a time zone, which may be nil, and reports whether that has changed its times.
func inZone(v Value, zone *time.Location) (leave KeyedCalendar, moved bool) {
	leave, _ = v.(KeyedCalendar)
	if zone == nil || len(leave.Entries) != 1 {
		return leave, false
	}
	e := leave.Entries[0]
	if e.FirstDay != 0 {
		e.Start = e.FirstDay.Start(zone).UnixMilli()
	}
	if e.LastDay != 0 {
		e.End = (e.LastDay + 1).Start(zone).UnixMilli()
	}
	if e == leave.Entries[0] || e.End <= e.Start { // a day at one end can pass a time at the other
		return leave, false
	}
	leave.Entries = []Entry{e}
	return leave, true
}

// leaveHidesLocation reports whether leave that was entered, and did not come from a calendar, is running at v.ms. It
// does not hide a location that the user has chosen during it.
func (v *view) leaveHidesLocation(s *State) (hides bool) {
	var chosen Version
	for i := range v.locations {
		if e := &v.locations[i]; s.LocationSource == SourceManual && e.Key == manualKey {
			chosen = e.Stamp.Version
		}
	}
	for i := range v.settings {
		if e := &v.settings[i]; e.Key.Leave() && e.liveAt(v.ms) {
			calendar, _ := CalendarOf(e.Value)
			for _, entry := range calendar.Entries {
				if until := min(entry.End, end(e.Expires)); entry.Start > v.ms {
					v.holds(entry.Start)
				} else if until > v.ms {
					hides = hides || chosen <= e.Stamp.Version || chosen.Millis() < entry.Start
					v.holds(until)
				}
			}
		}
	}
	return hides
}

var manualKey, scheduledKey = LocationKey(Manual), LocationKey(Scheduled)

// shownStartOfWork returns the first time from ms on at which the user works, as far as viewers may know.
func (v *view) shownStartOfWork(ms int64) int64 {
	if !v.hours.ShowReturn || v.hours.Location == nil {
		return ms
	}
	return v.hours.skip(ms, true)
}

// openAt reports whether an out-of-office entry with an open end stops counting at ms.
func (c *calendars) openAt(ms int64) bool {
	for i := range c.n {
		calendar := &c.list[i]
		for j := range calendar.entries {
			if e := &calendar.entries[j]; calendar.counts(e, OutOfOffice, 0) && calendar.end(e) == ms && calendar.openEnd(e) {
				return true
			}
		}
	}
	return false
}
