package explain

import (
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // a node knows the time zones of its callers wherever it runs

	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

var errMoment = messages.ErrBadRequest.With("at: write a time such as 10:02, yesterday 5:30pm, 10m ago or 2026-03-01T10:02:00+01:00")

// lostPlus finds an offset whose sign was not escaped in a URL.
var lostPlus = regexp.MustCompile(`(T[\d:.]+) (\d\d:?\d\d)$`)

// ParseMoment reads a time as people type it, in the zone of now. "now" and nothing are the zero time.
//
// A time of day alone is the last such time. It means the end of its minute or second, so that
// asking for the time at which a timeline shows a change includes that change.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	text = strings.Join(strings.Fields(presence.PlainID(text)), " ")
	lower := strings.ToLower(text)
	if lower == "" || lower == "now" {
		return time.Time{}, nil
	}
	if t, unit, ok := parseWallClock(lower, now); ok {
		end := t.Add(unit - time.Millisecond)
		if !t.After(now) && end.After(now) {
			return time.Time{}, nil
		}
		return end, nil
	}
	if t, err := front.ParseTime(lostPlus.ReplaceAllString(text, "$1+$2"), now.Location()); err == nil && !t.IsZero() {
		return t, nil
	}
	if d, err := presence.ParseDuration(strings.TrimSuffix(strings.TrimPrefix(lower, "-"), " ago")); err == nil && !strings.Contains(lower, ":") {
		return now.Add(-d), nil
	}
	return time.Time{}, errMoment
}

var (
	wallClock    = regexp.MustCompile(`^(?:(.+?),? )??(?:at )?(\d{1,2}(?:[:.]\d\d){0,2}) ?(am|pm)? ?(z|utc)?(?: (today|yesterday))?$`)
	clockLayouts = map[string]time.Duration{
		"15:04": time.Minute, "15:04:05": time.Second, "3pm": time.Minute, "3:04pm": time.Minute, "3:04:05pm": time.Second,
	}
)

func parseWallClock(text string, now time.Time) (t time.Time, unit time.Duration, ok bool) {
	m := wallClock.FindStringSubmatch(text)
	if m == nil {
		return t, 0, false
	}
	if m[4] != "" {
		now = now.UTC()
	}
	day, ok := parseDay(m[1]+m[5], now)
	for layout, unit := range clockLayouts {
		if c, err := time.Parse(layout, strings.ReplaceAll(m[2], ".", ":")+m[3]); err == nil {
			t = time.Date(day.Year(), day.Month(), day.Day(), c.Hour(), c.Minute(), c.Second(), 0, now.Location())
			if m[1]+m[5] == "" && t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, unit, ok
		}
	}
	return t, 0, false
}

func parseDay(text string, now time.Time) (time.Time, bool) {
	switch text {
	case "", "today":
		return now, true
	case "yesterday":
		return now.AddDate(0, 0, -1), true
	}
	for _, layout := range []string{time.DateOnly, "2 Jan 2006", "2 Jan", "Jan 2", "2.1.2006"} {
		if day, err := time.Parse(layout, text); err == nil {
			if day.Year() == 0 {
				day = day.AddDate(now.Year(), 0, 0)
			}
			return day, true
		}
	}
	return now, false
}

// ParseZone reads the name of a time zone, or an offset; nothing is UTC.
func ParseZone(text string) (*time.Location, error) {
	text = strings.TrimSpace(text)
	for _, offset := range []string{text, "+" + text} { // a URL makes a blank of the plus
		if t, err := time.Parse("Z07:00", offset); err == nil {
			_, seconds := t.Zone()
			return time.FixedZone(offset, seconds), nil
		}
	}
	zone, err := time.LoadLocation(text)
	if err != nil {
		return nil, messages.ErrBadRequest.With("tz: write a time zone such as Europe/Berlin or +01:00")
	}
	return zone, nil
}
