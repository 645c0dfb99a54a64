package presence

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ParseDuration parses a positive duration. It accepts ISO 8601 in any letter case, with up to nine decimals after a
// dot or a comma, and the forms "1h30m", "90 minutes" and "01:30:00". Years and months must be zero, because they have
// no fixed length. It returns [ErrDuration] for other text, including zero, a sign or an overflow.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.ToUpper(PlainID(text))
	if len(text) > 64 {
		return 0, badDuration()
	}
	rest, iso := strings.CutPrefix(text, "P")
	if !iso {
		return spoken(text)
	}
	date, clock, timed := strings.Cut(rest, "T")
	if timed && clock == "" {
		return 0, badDuration()
	}
	days, err := units(date, "YMWD", []time.Duration{0, 0, 7 * day, day})
	if err != nil {
		return 0, err
	}
	hours, err := units(clock, "HMS", []time.Duration{time.Hour, time.Minute, time.Second})
	if err != nil {
		return 0, err
	}
	if days > math.MaxInt64-hours || days+hours == 0 {
		return 0, badDuration()
	}
	return days + hours, nil
}

// Patterns for upper-case durations that are not ISO 8601: a list of numbers with units, one such number,
// [days.]hours:minutes:seconds, and a number without a unit.
var (
	amounts  = regexp.MustCompile(`^(?:[\d.,]+\s*[A-Z]+(?:\s*,?\s*(?:AND\s+)?|$))+$`)
	measured = regexp.MustCompile(`([\d.,]+)\s*([A-Z]+)`)
	clock    = regexp.MustCompile(`^(?:(\d+)\.)?(\d+):([0-5]\d):([0-5]\d(?:[.,]\d{1,9})?)$`)
	unitless = regexp.MustCompile(`^\d[\d.,:]*$`)
)

var unitWords = map[string]time.Duration{
	"W": 7 * day, "WEEK": 7 * day, "WEEKS": 7 * day, "D": day, "DAY": day, "DAYS": day,
	"H": time.Hour, "HR": time.Hour, "HRS": time.Hour, "HOUR": time.Hour, "HOURS": time.Hour,
	"M": time.Minute, "MIN": time.Minute, "MINS": time.Minute, "MINUTE": time.Minute, "MINUTES": time.Minute,
	"S": time.Second, "SEC": time.Second, "SECS": time.Second, "SECOND": time.Second, "SECONDS": time.Second,
	"Y": 0, "YEAR": 0, "YEARS": 0, "MONTH": 0, "MONTHS": 0,
}

// spoken parses a duration that is not in ISO 8601 form.
func spoken(text string) (sum time.Duration, err error) {
	var parts [][]string
	if m := clock.FindStringSubmatch(text); m != nil {
		parts = [][]string{{"", "0" + m[1], "D"}, {"", m[2], "H"}, {"", m[3], "M"}, {"", m[4], "S"}}
	} else if amounts.MatchString(text) {
		parts = measured.FindAllStringSubmatch(text, -1)
	}
	for _, part := range parts {
		unit, known := unitWords[part[2]]
		if !known {
			return 0, badDuration()
		}
		d, err := amount(part[1], unit)
		if err != nil {
			return 0, err
		}
		if sum > math.MaxInt64-d {
			return 0, badDuration()
		}
		sum += d
	}
	switch {
	case sum > 0:
		return sum, nil
	case unitless.MatchString(text):
		return 0, fmt.Errorf("has no unit: write PT30M for 30 minutes, PT30S for 30 seconds: %w", ErrDuration)
	}
	return 0, badDuration()
}

func badDuration() error {
	return fmt.Errorf("want a positive ISO 8601 duration such as PT1H30M: %w", ErrDuration)
}

// units parses text such as "1H30M" and returns the total duration. The argument letters lists the allowed unit letters
// in their required order, and size holds the duration of each.
func units(s, letters string, size []time.Duration) (time.Duration, error) {
	var sum time.Duration
	for s != "" {
		n := strings.IndexAny(s, letters)
		if n <= 0 {
			return 0, badDuration()
		}
		at := strings.IndexByte(letters, s[n])
		d, err := amount(s[:n], size[at])
		if err != nil {
			return 0, err
		}
		if sum > math.MaxInt64-d {
			return 0, badDuration()
		}
		sum += d
		s, letters, size = s[n+1:], letters[at+1:], size[at+1:]
	}
	return sum, nil
}

// amount returns the decimal number s multiplied by unit. A unit of 0 stands for years or months, for which only the
// number zero is accepted.
func amount(s string, unit time.Duration) (time.Duration, error) {
	whole, fraction, decimal := strings.Cut(strings.Replace(s, ",", ".", 1), ".")
	n, err := strconv.ParseUint(whole, 10, 63)
	if err != nil || decimal && fraction == "" || len(fraction) > 9 {
		return 0, badDuration()
	}
	nano, err := strconv.ParseUint(fraction+strings.Repeat("0", 9-len(fraction)), 10, 63)
	switch {
	case err != nil:
		return 0, badDuration()
	case unit == 0 && n+nano > 0:
		return 0, fmt.Errorf("years and months differ in length, write days, such as P30D: %w", ErrDuration)
	case unit == 0:
		return 0, nil
	case n > uint64(math.MaxInt64/unit):
		return 0, badDuration()
	}
	d := time.Duration(n) * unit
	part := time.Duration(nano) * (unit / time.Second) // units are whole seconds
	if d > math.MaxInt64-part {
		return 0, badDuration()
	}
	return d + part, nil
}

// FormatDuration returns d in ISO 8601 form, such as "PT1H30M". It returns "PT0S" if d is not positive.
func FormatDuration(d time.Duration) string {
	if d <= 0 {
		return "PT0S"
	}
	b := []byte("P")
	if d >= day {
		b = append(strconv.AppendInt(b, int64(d/day), 10), 'D')
	}
	if d %= day; d == 0 {
		return string(b)
	}
	b = append(b, 'T')
	if d >= time.Hour {
		b = append(strconv.AppendInt(b, int64(d/time.Hour), 10), 'H')
	}
	if d %= time.Hour; d >= time.Minute {
		b = append(strconv.AppendInt(b, int64(d/time.Minute), 10), 'M')
	}
	if d %= time.Minute; d == 0 {
		return string(b)
	}
	b = strconv.AppendInt(b, int64(d/time.Second), 10)
	if d %= time.Second; d > 0 {
		b = append(b, '.')
		b = append(b, strings.TrimRight(fmt.Sprintf("%09d", int64(d)), "0")...)
	}
	return string(append(b, 'S'))
}
