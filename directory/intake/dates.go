package intake

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/directory"
	"rollcall/internal/lazy"
	"rollcall/internal/parse"
)

// Systems that need a date write one outside these years for "never".
const firstYear, lastYear = 1971, 2999

var (
	neverWords = []string{"-1", "never", "none", "null", "nat", "nie", "unbefristet", "9223372036854775807", "9.22337e+18", "9,22337e+18"}
	// shortNever holds what is left of 9999-12-31, 1899-12-30, 1900-01-01 and 0001-01-01 if the year has two digits.
	shortNever = []string{"1999-12-31", "1999-12-30", "2000-01-01", "2001-01-01"}
	monthNames = []string{
		"jan january januar janner", "feb february februar", "mar march marz mrz", "apr april", "may mai", "jun june juni", "jul july juli",
		"aug august", "sep sept september", "oct october okt oktober", "nov november", "dec december dez dezember",
	}

	weekday     = lazy.Regexp(`^([a-z]+(day|tag|woch)|mon|tue|wed|thu|fri|sat|sun),? `)
	timeOfDay   = lazy.Regexp(`[ t,]+(\d\d?):(\d\d)(?::(\d\d)(?:[.,]\d+)?)?(?: ?([ap])m)? ?(z|utc|gmt|[+-]\d\d(?::?\d\d)?)?$`)
	offsetOfDay = lazy.Regexp(`^(\d{4}-\d\d-\d\d)(z|[+-]\d\d:\d\d)$`)
	serialDay   = lazy.Regexp(`^\d{5}([.,]\d+)?$`)
	compactDay  = lazy.Regexp(`^(\d{4})()(\d\d)(\d\d)$`)
	writtenDay  = lazy.Regexp(`^(\d+|[a-z]+)(?:st|nd|rd|th)?([-./ ])\s*(\d+|[a-z]+)(?:st|nd|rd|th)?[-./, ]+(\d+)$`)

	errNoDate = errors.New("is not a date: write it as 2027-03-31")
)

// order says which of the two numbers before the year is the day.
type order uint8

const (
	dayFirst order = 1 << iota
	monthFirst
	eitherOrder = dayFirst | monthFirst
)

// Date is a day as a cell has it, perhaps with a time. The zero value is no date.
type Date struct {
	written   time.Time // in its offset, or else in UTC; if the order is open, with the day first
	hasOffset bool
	order     order // the orders in which the value can be read; 0 if that does not matter
	separator byte  // the one between day and month
	short     bool  // the value is three numbers of two digits, of which the first may also be the year
}

// ParseDate reads a day, a day with a time, or Active Directory's accountExpires. What systems write for "never" is no date.
func ParseDate(value string) (Date, error) {
	const tickDigits = 17
	value = directory.Fold(value)
	if strings.Trim(value, "0 ./-:_tz") == "" || slices.Contains(neverWords, value) { // as in 0000-00-00 and "/  /"
		return Date{}, nil
	}
	if ticks, err := strconv.ParseInt(value, 10, 64); err == nil && len(value) >= tickDigits {
		if t := fromTicks(ticks).UTC(); t.Year() >= firstYear && t.Year() <= lastYear {
			return Date{written: t, hasOffset: true}, nil
		}
		return Date{}, nil
	}
	if serialDay().MatchString(value) { // spreadsheets count from 1900 or from 1904
		return Date{}, errors.New("is not a date, but may be a spreadsheet's number for one: format the column as dates")
	}
	day, clock, offset, err := cutTime(weekday().ReplaceAllString(value, ""))
	if err != nil {
		return Date{}, err
	}
	d, err := parseDay(day)
	if err != nil || d.IsZero() {
		return d, err
	}
	d.written = d.written.Add(clock)
	if offset != nil {
		d.written = onClockOf(d.written, offset)
		d.hasOffset = true
	}
	return d, nil
}

// cutTime splits a value into its day, the time on the clock, and its offset, which may be nil.
func cutTime(value string) (day string, clock time.Duration, offset *time.Location, err error) {
	if m := offsetOfDay().FindStringSubmatch(value); m != nil {
		offset, err = parseOffset(m[2])
		return m[1], 0, offset, err
	}
	m := timeOfDay().FindStringSubmatch(value)
	if m == nil {
		return value, 0, nil, nil
	}
	hour, minute, second := number(m[1]), number(m[2]), number(m[3])
	switch {
	case hour == 24 && minute+second == 0 && m[4] == "": // the next midnight would pass for a day without a time
		hour, minute, second = 23, 59, 59
	case hour > 23 || minute > 59 || second > 59 || m[4] != "" && hour > 12:
		return "", 0, nil, errors.New("has no valid time of day: write it as 2027-03-31 17:00")
	case m[4] == "a":
		hour %= 12
	case m[4] == "p":
		hour = hour%12 + 12
	}
	if m[5] != "" {
		offset, err = parseOffset(m[5])
	}
	return strings.TrimSuffix(value, m[0]), time.Duration((hour*60+minute)*60+second) * time.Second, offset, err
}

func parseOffset(text string) (*time.Location, error) {
	if text[0] != '+' && text[0] != '-' {
		return time.UTC, nil
	}
	t, err := time.Parse("-0700", (strings.ReplaceAll(text, ":", "") + "00")[:len("-0700")])
	if err != nil {
		return nil, errNoDate
	}
	_, seconds := t.Zone()
	return time.FixedZone("", seconds), nil
}

// parseDay reads a day without a time.
func parseDay(text string) (d Date, err error) {
	m := writtenDay().FindStringSubmatch(text)
	if m == nil {
		m = compactDay().FindStringSubmatch(text)
	}
	if m == nil {
		return d, errNoDate
	}
	year, month, day := m[4], m[3], m[1]
	switch {
	case len(m[1]) == 4 && monthOf(m[1]) == 0:
		year, day = m[1], m[4]
	case monthOf(m[1]) != 0:
		month, day = m[1], m[3]
	case monthOf(m[3]) != 0 || number(day) == number(month):
	case number(day) > 12:
		d = Date{order: dayFirst, separator: m[2][0]}
	case number(month) > 12:
		d = Date{order: monthFirst, separator: m[2][0]}
		month, day = day, month
	default:
		d = Date{order: eitherOrder, separator: m[2][0]}
	}
	d.short = len(text) == len("27-03-31") && len(year) == 2 && m[2] != "." && monthOf(m[1])+monthOf(m[3]) == 0 && d.order != monthFirst
	d.written, err = midnight(year, cmp.Or(monthOf(month), number(month)), number(day))
	return d, err
}

// midnight returns the beginning of a day in UTC, or the zero time for one that stands for "never".
func midnight(yearText string, month, day int) (never time.Time, err error) {
	year, short := number(yearText), len(yearText) == 2
	switch {
	case short && year == 0 && month*day == 0: // a spreadsheet shows the number 0 as 0 January 1900
		return never, nil
	case short && year >= 69: // as in POSIX
		year += 1900
	case short:
		year += 2000
	case len(yearText) != 4 || year > 1 && year < 1000:
		return never, errNoDate
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	switch {
	case year < firstYear || year > lastYear || short && slices.Contains(shortNever, t.Format(time.DateOnly)):
		return never, nil
	case int(t.Month()) != month || t.Day() != day:
		return never, errNoDate
	}
	return t, nil
}

// number returns 0 for a text that is not a number, and a value that is no day for one that is too long.
func number(text string) int {
	n, _ := strconv.ParseInt(text, 10, 16)
	return int(n)
}

// monthOf returns the number of a month's name, or 0.
func monthOf(name string) int {
	if name[0] <= '9' {
		return 0
	}
	return 1 + slices.IndexFunc(monthNames, func(names string) bool { return slices.Contains(strings.Fields(names), name) })
}

// IsZero reports whether d is no date.
func (d Date) IsZero() bool { return d.written.IsZero() }

// String returns the day of d.
func (d Date) String() string { return d.written.Format(time.DateOnly) }

// Readings returns the two dates that d can mean. They are equal unless the order of day and month is open. With dots the
// day comes first, unless Orders has found otherwise.
func (d Date) Readings() [2]Date {
	if d.order != eitherOrder || d.separator == '.' || d.IsZero() {
		return [2]Date{d, d}
	}
	return [2]Date{d.in(dayFirst), d.in(monthFirst)}
}

// YearFirst returns the day that d is if its first number is the year, as in 27-03-31. It reports false if d cannot be read
// so, or would then be more than two years ahead.
func (d Date) YearFirst(now time.Time) (Date, bool) {
	t, err := midnight(d.written.Format("02"), int(d.written.Month()), d.written.Year()%100)
	return Date{written: t}, d.short && err == nil && !t.IsZero() && t.Before(now.AddDate(2, 0, 0))
}

// in returns d, whose order is open, in the given one.
func (d Date) in(o order) Date {
	if t := d.written; o == monthFirst && !d.IsZero() {
		d.written = time.Date(t.Year(), time.Month(t.Day()), int(t.Month()), t.Hour(), t.Minute(), t.Second(), 0, t.Location())
	}
	d.order = o
	return d
}

// Begin returns the Unix time at which d begins, or 0 for no date. Without an offset, d is in the given zone.
func (d Date) Begin(zone *time.Location) int64 {
	switch {
	case d.IsZero():
		return 0
	case d.hasOffset:
		return d.written.Unix()
	}
	return onClockOf(d.written, zone).Unix()
}

// End is like Begin for the time at which a last day ends. Midnight is no time of its own, because many systems add it to
// every day. The zone is nil if it is not known: then the offset of d counts, unless that is UTC's, or else assumed.
func (d Date) End(zone, assumed *time.Location) int64 {
	if d.IsZero() {
		return 0
	}
	if _, offset := d.written.Zone(); zone == nil && offset != 0 {
		zone = d.written.Location()
	}
	zone = cmp.Or(zone, assumed)
	day := d.written
	if !isMidnight(day) {
		// A system may have converted the person's midnight to UTC.
		day = time.Unix(d.Begin(zone), 0).In(zone)
	}
	if !isMidnight(day) {
		return day.Unix()
	}
	return time.Date(day.Year(), day.Month(), day.Day()+1, 0, 0, 0, 0, zone).Unix()
}

func onClockOf(t time.Time, zone *time.Location) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, zone)
}

func isMidnight(t time.Time) bool {
	hour, minute, second := t.Clock()
	return hour+minute+second == 0
}

// Orders holds, for each separator, the orders of day and month that some dates have shown.
type Orders map[byte]order

// Learn notes the order of d, if only one fits it.
func (o Orders) Learn(d Date) {
	if d.order == dayFirst || d.order == monthFirst {
		o[d.separator] |= d.order
	}
}

// Settle returns d in the order of the first of the columns that shows any. The order stays open if that column shows both.
func (d Date) Settle(columns ...Orders) Date {
	for _, column := range columns {
		if shown := column[d.separator]; shown != 0 && d.order == eitherOrder {
			return d.in(shown)
		}
	}
	return d
}

// Location returns a person's time zone, or UTC if the name is empty.
func Location(zone string) *time.Location {
	if l, err := parse.Zone(zone); err == nil {
		return l
	}
	return time.UTC
}

// FormatLeavingDate writes a leaving date so that ParseDate and Begin give the same time again.
func FormatLeavingDate(expires int64, zone string) string {
	if expires == 0 {
		return ""
	}
	t := time.Unix(expires, 0).In(Location(zone))
	if isMidnight(t) {
		return t.Format(time.DateOnly)
	}
	return t.Format(time.RFC3339)
}

// fromTicks converts tenths of a microsecond since 1601.
func fromTicks(ticks int64) time.Time {
	const perSecond, secondsUntil1970 = 10_000_000, 11_644_473_600
	return time.Unix(ticks/perSecond-secondsUntil1970, 0)
}

// AccountDate returns the Unix time from which a person is out, or 0 for never, of Active Directory's accountExpires.
// An unreadable value means never.
func AccountDate(value string) int64 {
	ticks, err := strconv.ParseInt(value, 10, 64)
	if t := fromTicks(ticks); err == nil && ticks > 0 && t.Year() <= lastYear {
		return max(t.Unix(), 1)
	}
	return 0
}

// DateAt returns the date of a Unix time, or no date for 0.
func DateAt(unix int64) Date {
	if unix == 0 {
		return Date{}
	}
	return Date{written: time.Unix(unix, 0).UTC(), hasOffset: true}
}

// ShadowDate is like AccountDate for shadowExpire, which counts days since 1970. -1 means never, and many programs write 0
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
