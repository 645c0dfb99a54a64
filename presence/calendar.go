package presence

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Limits on keyed calendars.
const (
	MaxCalendars     = 8        // live keyed calendars of one user, without leave
	MaxLeave         = 20       // periods of leave of one user that have not ended
	MaxCalendarKey   = 64       // bytes
	maxCalendarTexts = 16 << 10 // bytes in all automatic replies of one keyed calendar, so that a user fits into a message
)

// KeyedCalendar is one of a user's calendars besides the one under [CalendarKey]. The entries of all calendars count
// alike. It is stored like a setting, and must expire, so that a calendar that nobody publishes any more is removed.
type KeyedCalendar struct {
	Calendar
	Application uint32 // the application that published the calendar; see [Application]
}

func (KeyedCalendar) value() {}

// CheckCalendarKey returns [ErrBadID] unless id can be the id of a [KeyedCalendar].
func CheckCalendarKey(id string) error {
	if id == "" || len(id) > MaxCalendarKey || !isIDText(id) {
		return fmt.Errorf("the key of a calendar has 1 to %d characters of A-Z, a-z, 0-9 and :._@+-: %w", MaxCalendarKey, ErrBadID)
	}
	return nil
}

// CalendarOf returns the entries of a [Calendar] or a [KeyedCalendar]. It reports false for other values.
func CalendarOf(v Value) (Calendar, bool) {
	switch v := v.(type) {
	case Calendar:
		return v, true
	case KeyedCalendar:
		return v.Calendar, true
	}
	return Calendar{}, false
}

func (c KeyedCalendar) check() error {
	size := 0
	for i := range c.Entries {
		size += len(WrittenReply(c.Entries[i].Message))
	}
	if size > maxCalendarTexts {
		return fmt.Errorf("the messages of a calendar with a key have %d bytes together, at most %d fit: %w", size, maxCalendarTexts, ErrValue)
	}
	return checkEntries(c.Entries)
}

// sorted returns c with its entries ordered by start time. It copies the entries only if they are out of order.
func (c Calendar) sorted() Calendar {
	for i := 1; i < len(c.Entries); i++ {
		if a, b := &c.Entries[i-1], &c.Entries[i]; a.Start >= b.Start && compareEntries(*a, *b) > 0 {
			entries := slices.Clone(c.Entries)
			slices.SortFunc(entries, compareEntries)
			return Calendar{entries}
		}
	}
	return c
}

// calendars holds a user's live calendars. They are read side by side, because merging them would allocate.
type calendars struct {
	n    int
	list [MaxCalendars + 1]sortedCalendar
}

type sortedCalendar struct {
	entries []Entry
	expires int64 // no entry counts from this time on, in Unix milliseconds
}

// end returns the time at which the entry e of c stops counting.
func (c *sortedCalendar) end(e *Entry) int64 { return min(e.End, c.expires) }

// openEnd reports whether the entry e of c may go on after it stops counting.
func (c *sortedCalendar) openEnd(e *Entry) bool { return e.OpenEnd || e.End > c.expires }

// counts reports whether the entry e of c has the given kind, and counts at ms or later.
func (c *sortedCalendar) counts(e *Entry, kind EntryKind, ms int64) bool {
	return e.Kind == kind && c.end(e) > max(ms, e.Start)
}

// cursor holds, for each of a user's calendars, the index of the first entry that has not been read.
type cursor [MaxCalendars + 1]int32

// add includes e if it is a calendar that is live at ms.
func (c *calendars) add(e *Element, ms int64) {
	calendar, ok := CalendarOf(e.Value)
	if !ok || !e.liveAt(ms) {
		return
	}
	added := sortedCalendar{calendar.sorted().Entries, end(e.Expires)}
	if c.n == len(c.list) { // leave has a limit of its own, and both sides of a partition may have accepted calendars
		c.n--
		added = joinCalendars(c.list[c.n], added)
	}
	c.list[c.n] = added
	c.n++
}

func joinCalendars(parts ...sortedCalendar) sortedCalendar {
	var all []Entry
	for _, c := range parts {
		for _, e := range c.entries {
			e.End, e.OpenEnd = c.end(&e), c.openEnd(&e)
			all = append(all, e)
		}
	}
	slices.SortFunc(all, compareEntries)
	return sortedCalendar{all, math.MaxInt64}
}

// readCalendars makes v read its calendars from v.ms on.
func (v *view) readCalendars() {
	v.calendars.add(&v.calendar, v.ms)
	for i := range v.settings {
		v.calendars.add(&v.settings[i], v.ms)
	}
	v.meeting, v.focus, v.outOfOffice = stretchOf(Meeting), stretchOf(Focus), stretchOf(OutOfOffice)
}

// stretch is an unbroken period covered by calendar entries of one kind. It is the current period, or the next one if
// no entry is running.
type stretch struct {
	kind        EntryKind
	from, until int64
	rest        cursor // the entries after this period
}

func stretchOf(kind EntryKind) stretch { return stretch{kind: kind, until: math.MinInt64} }

// runs advances s to v.ms and reports whether an entry is running at that time.
func (v *view) runs(s *stretch) bool {
	if v.ms >= s.until {
		s.next(&v.calendars, v.ms)
	}
	if v.ms < s.from {
		v.holds(s.from)
		return false
	}
	v.holds(s.until)
	return true
}

// next moves s to the first period that ends after ms. If there is none, the period begins at the largest time.
func (s *stretch) next(all *calendars, ms int64) {
	s.from = math.MaxInt64
	for i := range all.n {
		c := &all.list[i]
		for j := int(s.rest[i]); j < len(c.entries); j++ {
			if s.rest[i] = int32(j); c.counts(&c.entries[j], s.kind, ms) {
				s.from = min(s.from, c.entries[j].Start)
				break
			}
		}
	}
	s.until = s.from
	for grown := s.from != math.MaxInt64; grown; {
		until := s.until
		for i := range all.n {
			c, j := &all.list[i], int(s.rest[i])
			for ; j < len(c.entries) && c.entries[j].Start <= s.until; j++ {
				if e := &c.entries[j]; e.Kind == s.kind {
					s.until = max(s.until, c.end(e))
				}
			}
			s.rest[i] = int32(j)
		}
		grown = s.until > until
	}
}

// reply is the automatic reply of an out-of-office entry, which counts until end.
type reply struct {
	*Entry
	end int64
}

// reply returns the automatic reply of the running out-of-office entry that started last, or "" if none has one.
func (v *view) reply() string {
	for {
		r, calendar := v.nextReply()
		if r.Entry == nil {
			break
		}
		if r.Start > v.ms {
			v.holds(r.Start)
			break
		}
		v.comingReplies[calendar]++
		v.replies = append(v.replies, r)
	}
	for n := len(v.replies); n > 0; n-- {
		if r := v.replies[n-1]; r.end > v.ms {
			v.holds(r.end)
			return r.Message
		}
		v.replies = v.replies[:n-1]
	}
	return ""
}

// nextReply returns the earliest automatic reply that has neither ended nor been read, and the index of its calendar.
// Its Entry is nil if there is none.
func (v *view) nextReply() (first reply, calendar int) {
	for i := range v.calendars.n {
		c, j := &v.calendars.list[i], int(v.comingReplies[i])
		for j < len(c.entries) && (c.entries[j].Message == "" || !c.counts(&c.entries[j], OutOfOffice, v.ms)) {
			j++
		}
		v.comingReplies[i] = int32(j)
		if j < len(c.entries) && (first.Entry == nil || compareEntries(c.entries[j], *first.Entry) < 0) {
			first, calendar = reply{&c.entries[j], c.end(&c.entries[j])}, i
		}
	}
	return first, calendar
}

func compareKeyedCalendars(a, b KeyedCalendar) int {
	return cmp.Or(slices.CompareFunc(a.Entries, b.Entries, compareEntries), cmp.Compare(a.Application, b.Application))
}
