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
	timeOfDay    = regexp.MustCompile(`(?i)[ T,]+\d{1,2}:\d\d(:\d\d(\.\d+)?)?( ?[ap]m)?$`)
	neverExpires = []string{"", "0", "-1", "never", "nie", "9223372036854775807", "9.22337e+18", "9,22337e+18"}
)

// Systems that need a date write one outside these years for "never".
const firstYear, lastYear = 1971, 2999

// LeavingDate returns the Unix time from which a person is out, or 0 for never. value is a day, which counts from its
// start in the person's time zone, a time with an offset, or Active Directory's accountExpires. zone may be empty for UTC.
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
	day := timeOfDay.ReplaceAllString(value, "")
	read := func(layouts []string) time.Time {
		for _, layout := range layouts {
			if t, err := time.ParseInLocation(layout, day, in); err == nil {
				return t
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

// AccountExpired reports whether a value of Active Directory's accountExpires is in the past. 0 means never.
func AccountExpired(value string, now time.Time) bool {
	ticks, err := strconv.ParseInt(value, 10, 64)
	return err == nil && ticks > 0 && !fromTicks(ticks).After(now)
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

// ShadowExpired reports whether the day in a value of shadowExpire has begun.
func ShadowExpired(value string, now time.Time) bool {
	at, _ := ShadowDate(value) // an unreadable value never expires
	return at != 0 && at <= now.Unix()
}
