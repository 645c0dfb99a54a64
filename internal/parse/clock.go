package parse

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	// clockText has the groups day, time of day, am or pm, offset, and a day at the end.
	clockText = regexp.MustCompile(
		`^(?:(.+?),? )??(?:at )?(\d{1,2}(?:[:.]\d\d){0,2}) ?(am|pm)? ?(z|utc|gmt|[+-]\d\d(?::?\d\d)?)?(?: (today|yesterday|tomorrow))?$`)
	clockLayouts = map[string]time.Duration{
		"15:04": time.Minute, "15:04:05": time.Second, "3pm": time.Minute, "3:04pm": time.Minute, "3:04:05pm": time.Second,
	}
	dayLayouts   = []string{time.DateOnly, "2 Jan 2006", "2 Jan", "Jan 2", "2.1.2006"}
	relativeDays = map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}
)

// clockReading reads a time of day in lower case, with or without a day.
func (r Reference) clockReading(text string) (t time.Time, length time.Duration, ok bool) {
	m := clockText.FindStringSubmatch(text)
	if m == nil {
		return t, 0, false
	}
	zone := r.zoneOf(m[4])
	if zone == nil {
		return t, 0, false
	}
	for layout, length := range clockLayouts {
		c, err := time.Parse(layout, strings.ReplaceAll(m[2], ".", ":")+m[3])
		if err != nil {
			continue
		}
		var candidates []time.Time
		for _, day := range r.days(m[1]+m[5], zone) {
			wall := time.Date(day.Year(), day.Month(), day.Day(), c.Hour(), c.Minute(), c.Second(), 0, time.UTC)
			candidates = append(candidates, instants(wall, zone)...)
		}
		if len(candidates) > 0 {
			return r.choose(candidates), length, true
		}
	}
	return t, 0, false
}

// days returns the dates that text may mean, in order, as midnight in UTC.
func (r Reference) days(text string, zone *time.Location) []time.Time {
	year, month, day := r.Now.In(zone).Date()
	today := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	var written time.Time
	found := slices.ContainsFunc(dayLayouts, func(layout string) bool {
		var err error
		written, err = time.Parse(layout, text)
		return err == nil
	})
	shift, relative := relativeDays[text]
	switch {
	case found && written.Year() != 0:
		return []time.Time{written}
	case r.Now.IsZero():
		return nil
	case found:
		return r.inNearestYear(written, today)
	case text == "" && r.Past:
		return []time.Time{today.AddDate(0, 0, -1), today}
	case text == "" || relative:
		return []time.Time{today.AddDate(0, 0, shift)}
	}
	return nil
}

// inNearestYear gives a date of year 0 the year in which it is today or nearest to today, on the
// side of today that the reference expects.
func (r Reference) inNearestYear(date, today time.Time) []time.Time {
	step := 1
	if r.Past {
		step = -1
	}
	for year := today.Year(); ; year += step { // 29 February takes up to eight steps
		if day := date.AddDate(year, 0, 0); day.Day() == date.Day() && day.Compare(today) != -step {
			return []time.Time{day}
		}
	}
}

// instants returns the times, in order, at which the clocks of zone show wall, which is given in UTC.
// There are two in the hour that a clock change repeats. A time that a change skips is read with the
// offset before the change, as in RFC 5545 section 3.3.5.
func instants(wall time.Time, zone *time.Location) []time.Time {
	withOffsetAt := func(shift time.Duration) (time.Time, bool) {
		_, offset := wall.Add(shift).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		_, actual := t.Zone()
		return t, actual == offset
	}
	before, validBefore := withOffsetAt(-24 * time.Hour)
	after, validAfter := withOffsetAt(24 * time.Hour)
	switch {
	case validBefore && validAfter && !before.Equal(after):
		return []time.Time{before, after}
	case validAfter:
		return []time.Time{after}
	}
	return []time.Time{before}
}

// choose returns the candidate that is nearest to Now on the expected side, or else the nearest on
// the other side. The candidates are in order.
func (r Reference) choose(candidates []time.Time) time.Time {
	next := slices.IndexFunc(candidates, func(t time.Time) bool { return t.After(r.Now) })
	switch {
	case next < 0:
		return candidates[len(candidates)-1]
	case r.Past && next > 0:
		return candidates[next-1]
	}
	return candidates[next]
}
