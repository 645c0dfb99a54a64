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
	for ms := v.ms; ms <= latestReturn; {
		if ms >= out.until {
			out.next(&v.calendars, ms)
		}
		switch work := v.shownStartOfWork(ms); {
		case ms >= out.from:
			ms, outUntil = out.until, out.until
		case work > ms:
			ms = min(work, out.from)
		case v.calendars.openAt(outUntil):
			return absence{until: outUntil}
		case !v.hours.ShowReturn && onlyWeekend(v.calendars.dayAfter(ms), out.from-ms):
			ms = out.from
		default:
			return absence{until: ms, backAt: uint32((ms + 999) / 1000), backOn: v.calendars.dayAfter(ms)}
		}
	}
	return absence{until: math.MaxInt64}
}

// onlyWeekend reports whether a time of so many milliseconds from the start of a day, which may be 0, has no weekday.
func onlyWeekend(day Date, length int64) bool {
	days := map[time.Weekday]int64{time.Saturday: 2, time.Sunday: 1}[day.Start(time.UTC).Weekday()]
	return day != 0 && days > 0 && length <= (time.Duration(days)*24*time.Hour+time.Hour).Milliseconds() // summer time ends on a weekend
}

// dayAfter returns the day that follows leave in whole days that ends at ms, or 0.
func (c *calendars) dayAfter(ms int64) Date {
	for i := range c.n {
		for j := range c.list[i].entries {
			if e := &c.list[i].entries[j]; e.LastDay != 0 && c.list[i].end(e) == ms {
				return e.LastDay + 1
			}
		}
	}
	return 0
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

var manualKey = LocationKey(Manual)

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
