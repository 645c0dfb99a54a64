package intake

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/internal/base/parse"
)

// The layouts of leaving dates.
var (
	dayLayouts   = []string{"2006-1-2", "2006/1/2", "20060102", "2.1.2006", "2 Jan 2006", "2 January 2006", "2-Jan-2006", "Jan 2, 2006", "January 2, 2006"}
	dayFirst     = []string{"2/1/2006", "2-1-2006"}
	monthFirst   = []string{"1/2/2006", "1-2-2006"}
	timeOfDay    = regexp.MustCompile(`(?i)[ T,]+(\d{1,2}):(\d\d)(?::(\d\d)(?:\.\d+)?)?(?: ?([ap])m)?$`)
	neverExpires = []string{"", "0", "-1", "never", "nie", "9223372036854775807", "9.22337e+18", "9,22337e+18"}
)

// Systems that need a date write one outside these years for "never".
const firstYear, lastYear = 1971, 2999

// LeavingDate returns the Unix time from which a person is out, or 0 for never. value is a day, which counts from its
// start, a day with a time, or Active Directory's accountExpires. Without an offset it is in the person's time zone, which may
// be empty for UTC.
func LeavingDate(value, zone string, now time.Time) (int64, error) {
	if slices.Contains(neverExpires, strings.ToLower(value)) {
		return 0, nil
	}
	t, err := readDate(value, location(zone), now)
	if err != nil || t.Year() < firstYear || t.Year() > lastYear {
		return 0, err
	}
	return t.Unix(), nil
}

func location(zone string) *time.Location {
	if l, err := parse.Zone(zone); err == nil && zone != "" {
		return l
	}
	return time.UTC
}

func readDate(value string, in *time.Location, now time.Time) (time.Time, error) {
	const tickDigits = 17
	if ticks, err := strconv.ParseInt(value, 10, 64); err == nil && len(value) >= tickDigits {
		return fromTicks(ticks), nil
	}
	if t, err := time.Parse(time.RFC3339, value); err == nil {
		return t, nil
	}
	day, seconds := cutTimeOfDay(value)
	read := func(layouts []string) time.Time {
		for _, layout := range layouts {
			if t, err := time.ParseInLocation(layout, day, in); err == nil {
				return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, seconds, 0, in)
			}
		}
		return time.Time{}
	}
	if t := read(dayLayouts); !t.IsZero() {
		return t, nil
	}
	readings := slices.DeleteFunc([]time.Time{read(dayFirst), read(monthFirst)}, time.Time.IsZero)
	slices.SortFunc(readings, time.Time.Compare)
	switch {
	case len(readings) == 0 && strings.HasPrefix(day, "0001-01-01"): // .NET's empty date is also Go's
		return time.Time{}, nil
	case len(readings) == 0:
		return time.Time{}, errors.New("is not a date: write it as 2027-03-31")
	case readings[0].Equal(readings[len(readings)-1]) || readings[1].Before(now): // of two past days, either will do
		return readings[0], nil
	}
	return time.Time{}, fmt.Errorf("can mean %s or %s: write the one that is meant", readings[0].Format(time.DateOnly), readings[1].Format(time.DateOnly))
}

// cutTimeOfDay returns value without a time at its end, and that time in seconds on the clock.
func cutTimeOfDay(value string) (day string, seconds int) {
	m := timeOfDay.FindStringSubmatch(value)
	if m == nil {
		return value, 0
	}
	number := func(i int) int { n, _ := strconv.Atoi(m[i]); return n } // the seconds may be missing
	hour := number(1)
	if m[4] != "" {
		if hour %= 12; strings.EqualFold(m[4], "p") {
			hour += 12
		}
	}
	return strings.TrimSuffix(value, m[0]), (hour*60+number(2))*60 + number(3)
}

// FormatLeavingDate is the inverse of LeavingDate.
func FormatLeavingDate(expires int64, zone string) string {
	if expires == 0 {
		return ""
	}
	t := time.Unix(expires, 0).In(location(zone))
	if hour, minute, second := t.Clock(); hour+minute+second == 0 {
		return t.Format(time.DateOnly)
	}
	return t.Format(time.RFC3339)
}

// fromTicks converts tenths of a microsecond since 1601.
func fromTicks(ticks int64) time.Time {
	const perSecond, secondsUntil1970 = 10_000_000, 11_644_473_600
	return time.Unix(ticks/perSecond-secondsUntil1970, 0)
}

// AccountDate is like LeavingDate for Active Directory's accountExpires. An unreadable value means never.
func AccountDate(value string) int64 {
	ticks, err := strconv.ParseInt(value, 10, 64)
	if t := fromTicks(ticks); err == nil && ticks > 0 && t.Year() <= lastYear {
		return max(t.Unix(), 1)
	}
	return 0
}

// ShadowDate is like LeavingDate for shadowExpire, which counts days since 1970. -1 means never, and many programs write 0
// or 99999 for the same.
func ShadowDate(value string) (int64, error) {
	const secondsOfDay, never = 24 * 60 * 60, 99999
	day, err := strconv.ParseInt(value, 10, 32)
	switch {
	case err != nil && value != "":
		return 0, errors.New("is not a number of days since 1970")
	case day <= 0 || day >= never:
		return 0, nil
	}
	return day * secondsOfDay, nil
}
