package presence

import (
	"fmt"
	"math"
	"time"
)

// Date is a day of the calendar in no time zone, counted from 1 January 1970. The zero Date means none.
type Date uint16

const secondsOfDay = 24 * 60 * 60

// DateOf returns the day on which t lies in its location, or 0 if that is not in the years 1970 to 2148.
func DateOf(t time.Time) Date {
	days := time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC).Unix() / secondsOfDay
	if days < 0 || days >= math.MaxUint16 {
		return 0
	}
	return Date(days)
}

// ParseDate is the inverse of [Date.String].
func ParseDate(text string) (Date, error) {
	t, err := time.Parse(time.DateOnly, text)
	if text != "" && (err != nil || DateOf(t) == 0) {
		return 0, fmt.Errorf("want a day such as 2030-07-01: %w", ErrValue)
	}
	return DateOf(t), nil
}

// String returns a text such as 2030-07-01, or "" for the zero Date.
func (d Date) String() string {
	if d == 0 {
		return ""
	}
	return d.Start(time.UTC).Format(time.DateOnly)
}

// MarshalText implements [encoding.TextMarshaler].
func (d Date) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *Date) UnmarshalText(text []byte) (err error) {
	*d, err = ParseDate(string(text))
	return err
}

// Start returns the moment at which d begins in a time zone.
func (d Date) Start(zone *time.Location) time.Time {
	return NextMidnight(time.Date(1970, time.January, int(d), 12, 0, 0, 0, zone)) // some zones skip midnight
}
