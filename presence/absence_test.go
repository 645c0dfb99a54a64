package presence

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// diary is a user in Berlin in October 2026. The 19th is a Monday, and summer time ends in the night to Sunday the 25th.
type diary struct {
	Record
	t     *testing.T
	zone  *time.Location
	clock Clock
}

func newDiary(t *testing.T) *diary { return &diary{t: t, zone: loadZone(t, "Europe/Berlin")} }

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// at parses a day of the month with a time, such as "19 09:00".
func (d *diary) at(text string) time.Time {
	at, err := time.ParseInLocation("2006-01-02 15:04", "2026-10-"+text, d.zone)
	if err != nil {
		d.t.Fatal(err)
	}
	return at
}

func (d *diary) text(at time.Time) string { return at.In(d.zone).Format("02 15:04") }

func (d *diary) apply(when string, m Mutation) {
	d.t.Helper()
	m.Op = cmp.Or(m.Op, Put)
	if _, err := d.Apply([]Mutation{m}, Stamp{Version: d.clock.Next(d.at(when))}, d.at(when)); err != nil {
		d.t.Fatal(err)
	}
}

func (d *diary) put(k Key, v Value, until string) {
	d.apply("01 00:00", Mutation{Key: k, Value: v, Expires: d.at(until).UnixMilli()})
}

func (d *diary) works(showReturn bool, shifts ...Shift) {
	d.apply("01 00:00", Mutation{Key: WorkingHoursKey, Value: WorkingHours{Zone: d.zone.String(), Location: d.zone, Shifts: shifts, ShowReturn: showReturn}})
}

func (d *diary) out(from, to string, open bool) KeyedCalendar {
	return KeyedCalendar{Calendar: Calendar{[]Entry{{Kind: OutOfOffice, Start: d.at(from).UnixMilli(), End: d.at(to).UnixMilli(), OpenEnd: open}}}}
}

func (d *diary) leave(from, to string) { d.put(LeaveKey(from[:2]), d.out(from, to, false), to) }

// shows follows the changes that Aggregate announces, from the time of the first line on.
func (d *diary) shows(lines ...string) {
	d.t.Helper()
	now := d.at(lines[0][:8])
	for _, want := range lines {
		s, next := Aggregate(&d.Record, now, DefaultRules)
		got := d.text(now) + " " + s.Public().Activity.String()
		if s.LocationSource != SourceNone {
			got += " " + s.Location.Type.String()
		}
		if s.BackAt != 0 {
			got += ", back " + d.text(time.Unix(int64(s.Public().BackAt), 0))
		}
		if now = next; got != want {
			d.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func shifts(from, to time.Weekday, start, hours time.Duration, place LocationType) (list []Shift) {
	for d := from; d <= to; d++ {
		list = append(list, Shift{Day: d, Start: start * time.Hour, Length: hours * time.Hour, Place: place})
	}
	return list
}

func officeWeek() []Shift { return shifts(time.Monday, time.Friday, 9, 8, LocationOffice) }

func TestUsualLocationFollowsTheWeek(t *testing.T) {
	d := newDiary(t)
	d.works(true, append(officeWeek(), shifts(time.Friday, time.Friday, 13, 4, LocationRemote)...)...)
	d.put(LocationKey(Manual), Location{Type: LocationRemote}, "23 10:00")
	d.shows("23 09:30 Offline Remote", "23 10:00 Offline Office", "23 13:00 Offline Remote", "23 17:00 Offline, back 26 09:00", "26 09:00 Offline Office")
	d.works(false, shifts(time.Saturday, time.Saturday, 22, 8, LocationOffice)...)
	d.shows("24 12:00 Offline", "24 22:00 Offline Office", "25 06:00 Offline")
}

func TestReturnFromLeave(t *testing.T) {
	d := newDiary(t)
	d.leave("12 00:00", "15 00:00")
	d.put(KeyedCalendarKey("work"), d.out("15 00:00", "17 00:00", false), "17 00:00")
	d.leave("19 00:00", "24 00:00")
	d.shows("11 12:00 Offline", "12 00:00 OutOfOffice, back 17 00:00", "17 00:00 Offline", "19 00:00 OutOfOffice, back 24 00:00")
	d.works(false, officeWeek()...)
	d.shows("19 10:00 OutOfOffice, back 24 00:00")
	d.works(true, officeWeek()...)
	d.shows("12 10:00 OutOfOffice, back 26 09:00")
	d.shows("23 18:00 OutOfOffice, back 26 09:00", "24 00:00 Offline, back 26 09:00", "26 09:00 Offline Office")
}

func TestLeaveInDaysBridgesAWeekendAndHidesAnEarlierLocation(t *testing.T) {
	d := newDiary(t)
	d.put(LocationKey(Manual), Location{Type: LocationOffice}, "31 00:00")
	d.days("12", "16")
	d.days("19", "21")
	d.shows("11 12:00 Offline Office", "12 00:00 OutOfOffice, back 22 00:00")
	if s, _ := Aggregate(&d.Record, d.at("13 10:00"), DefaultRules); s.Public().BackOn.String() != "2026-10-22" {
		t.Errorf("back on %v", s.BackOn)
	}
	d.apply("20 09:00", Mutation{Key: LocationKey(Manual), Value: Location{Type: LocationRemote}})
	d.shows("20 09:00 OutOfOffice Remote, back 22 00:00", "22 00:00 Offline Remote")
}

// days enters leave from the start of one day of the month through another.
func (d *diary) days(first, last string) {
	end := d.at(last+" 00:00").AddDate(0, 0, 1)
	leave := d.out(first+" 00:00", d.text(end), false)
	leave.Entries[0].FirstDay, leave.Entries[0].LastDay = DateOf(d.at(first+" 00:00")), DateOf(end)-1
	d.put(LeaveKey(first), leave, d.text(end))
}

func TestAbsenceInDaysReturnsOnAWorkingDay(t *testing.T) {
	hidden := func(from, to time.Weekday) func(*diary) {
		return func(d *diary) { d.works(false, shifts(from, to, 7, 8, 0)...) }
	}
	also := func(from, to string) func(*diary) {
		return func(d *diary) { d.put(KeyedCalendarKey("work"), d.out(from, to, false), to) }
	}
	for name, c := range map[string]struct {
		last  string
		setup func(*diary)
		want  string
	}{
		"through Thursday":            {"15", func(*diary) {}, "16 00:00 2026-10-16"},
		"through Friday":              {"16", func(*diary) {}, "19 00:00 2026-10-19"},
		"through Saturday":            {"17", func(*diary) {}, "19 00:00 2026-10-19"},
		"over the end of summer time": {"23", func(*diary) {}, "26 00:00 2026-10-26"},
		"without a time zone":         {"16", func(d *diary) { d.Zone = nil }, "19 00:00 2026-10-19"},
		"hours that are hidden":       {"16", hidden(time.Monday, time.Friday), "19 00:00 2026-10-19"},
		"a week from Sunday":          {"15", hidden(time.Sunday, time.Thursday), "18 00:00 2026-10-18"},
		"work on Saturday":            {"16", hidden(time.Tuesday, time.Saturday), "17 00:00 2026-10-17"},
		"hours that are shown":        {"16", func(d *diary) { d.works(true, officeWeek()...) }, "19 09:00 "},
		"more leave after days off":   {"14", func(d *diary) { hidden(time.Monday, time.Wednesday)(d); d.days("19", "19") }, "20 00:00 2026-10-20"},
		"an errand on Saturday":       {"16", also("17 10:00", "17 12:00"), "19 00:00 2026-10-19"},
		"a calendar until Monday":     {"16", also("19 00:00", "19 12:00"), "19 12:00 "},
		"a calendar through Friday":   {"13", also("14 00:00", "17 00:00"), "19 00:00 2026-10-19"},
	} {
		d := newDiary(t)
		d.Zone = d.zone
		d.days("12", c.last)
		c.setup(d)
		s, _ := Aggregate(&d.Record, d.at("12 10:00"), DefaultRules)
		if got := d.text(time.Unix(int64(s.BackAt), 0)) + " " + s.BackOn.String(); got != c.want {
			t.Errorf("%s: back %q, want %q", name, got, c.want)
		}
	}
}

func TestLeaveInDaysMovesToTheZoneThatIsShown(t *testing.T) {
	d := newDiary(t)
	d.days("12", "14")
	d.leave("20 08:00", "20 12:00")
	now := d.at("02 00:00")
	d.zone = loadZone(t, "Pacific/Auckland")
	d.works(false, officeWeek()...)
	if moved := d.MovedLeave(now); len(moved) != 0 {
		t.Fatalf("the zone of hidden hours has moved %+v", moved)
	}
	d.works(true, officeWeek()...)
	for _, name := range []string{"Pacific/Auckland", "America/Lima"} {
		d.zone = loadZone(t, name)
		moved := d.MovedLeave(now)
		if len(moved) != 1 || moved[0].Expires != d.at("15 00:00").UnixMilli() || moved[0].Value.(KeyedCalendar).Entries[0].Start != d.at("12 00:00").UnixMilli() {
			t.Errorf("%s: moved %+v", name, moved)
		}
		d.Zone = loadZone(t, "America/Lima") // the directory goes first
	}
}

func TestAppearingOfflineHidesEveryAbsence(t *testing.T) {
	d := newDiary(t)
	vacation := d.out("19 00:00", "22 00:00", false)
	vacation.Entries[0].Message = "In Rome"
	d.put(KeyedCalendarKey("link"), vacation, "22 00:00")
	d.put(CalendarKey, vacation.Calendar, "22 00:00")
	d.put(LocationKey(Manual), Location{Type: LocationTimeOff}, "22 00:00")
	d.put(LocationKey(Scheduled), Location{Type: LocationOffice}, "22 00:00")
	d.put(PreferredKey, Preferred{Availability: Offline, Activity: ActOffWork}, "20 00:00")
	if s, _ := Aggregate(&d.Record, d.at("19 10:00"), DefaultRules); s.Public() != (State{Availability: Offline, Activity: ActOffline}) {
		t.Errorf("others see %+v", s.Public())
	}
	d.shows("19 10:00 Offline", "20 00:00 OutOfOffice TimeOff, back 22 00:00")
}

func TestUnknownEndGivesNoReturn(t *testing.T) {
	for _, others := range []int{0, MaxLeave} { // so many calendars are joined
		d, key := newDiary(t), KeyedCalendarKey("work")
		for i := range others {
			d.put(LeaveKey(fmt.Sprint(i)), d.out("30 00:00", "31 00:00", false), "31 00:00")
		}
		d.put(key, d.out("12 00:00", "20 00:00", true), "20 00:00")
		d.shows("13 00:00 OutOfOffice", "20 00:00 Offline")
		d.put(key, d.out("12 00:00", "25 00:00", false), "20 00:00") // the calendar expires first
		d.shows("13 00:00 OutOfOffice", "20 00:00 Offline")
		d.apply("01 00:00", Mutation{Key: CalendarKey, Value: Calendar{[]Entry{{Kind: OutOfOffice, End: d.at("01 00:00").AddDate(7000, 0, 0).UnixMilli()}}}})
		d.shows("13 00:00 OutOfOffice")
	}
}

func TestAppearingOfflineHidesLeaveReturnAndUsualLocation(t *testing.T) {
	d := newDiary(t)
	d.works(true, officeWeek()...)
	d.leave("20 00:00", "22 00:00")
	d.put(PlanKey("kept"), Plan{Status: Preferred{Availability: Away, Activity: ActAway, WithoutDevice: true}}, "20 07:00")
	d.put(PlanKey("hide"), Plan{Start: d.at("19 11:00").UnixMilli(), Status: Preferred{Availability: Offline, Activity: ActOffWork}}, "20 08:00")
	d.shows("19 10:00 Away Office", "19 11:00 Offline", "19 17:00 Offline", "20 08:00 OutOfOffice, back 22 09:00")
}

func TestStatusWithoutDeviceLastsUntilItsEnd(t *testing.T) {
	d := newDiary(t)
	d.put(PreferredKey, Preferred{Availability: Busy, Activity: ActBusy, WithoutDevice: true}, "19 12:00")
	d.put(PlanKey("a"), Plan{Start: d.at("19 10:00").UnixMilli(), Status: Preferred{Availability: Away, Activity: ActAway}}, "19 11:00")
	d.shows("19 09:00 Busy", "19 10:00 Offline", "19 11:00 Busy", "19 12:00 Offline")
	if s, _ := Aggregate(&d.Record, d.at("19 09:00"), DefaultRules); !s.WithoutDevice || s.Public() != (State{Availability: Busy, Activity: ActBusy}) {
		t.Errorf("the user gets %+v, and others %+v", s, s.Public())
	}
}

func TestLocationEndsWithTheDay(t *testing.T) {
	nights := shifts(time.Monday, time.Saturday, 22, 8, 0)
	for name, c := range map[string]struct {
		shifts    []Shift
		set, want string
	}{
		"without hours":         {nil, "19 10:00", "31 00:00"},
		"before work":           {officeWeek(), "19 06:00", "19 17:00"},
		"after work":            {officeWeek(), "19 17:00", "20 00:00"},
		"a day off of 25 hours": {officeWeek(), "25 00:30", "26 00:00"},
		"a lunch break":         {append(shifts(1, 5, 8, 4, 0), shifts(1, 5, 14, 4, 0)...), "19 09:00", "19 18:00"},
		"a night of 9 hours":    {nights, "24 21:30", "25 06:00"},
		"late in a night shift": {nights, "20 02:00", "20 06:00"},
		"a shift from midnight": {shifts(1, 5, 0, 8, 0), "19 23:45", "20 08:00"},
		"work around the clock": {shifts(0, 6, 0, 24, 0), "19 10:00", "20 00:00"},
		"work without a rest":   {shifts(0, 6, 4, 19, 0), "19 10:00", "20 00:00"},
	} {
		d, key := newDiary(t), LocationKey(Manual)
		if c.shifts != nil {
			d.works(false, c.shifts...)
		}
		d.apply("01 00:00", Mutation{Key: key, Value: Location{LocationOffice, "a desk without an end"}})
		d.apply(c.set, Mutation{Key: key, Value: Location{Type: LocationOffice}, Expires: d.at("31 00:00").UnixMilli(), EndsWithDay: true})
		if e, _ := d.Get(key); d.text(time.UnixMilli(e.Expires)) != c.want {
			t.Errorf("%s: ends at %s, want %s", name, d.text(time.UnixMilli(e.Expires)), c.want)
		}
	}
}

func TestNextMidnightThatSummerTimeSkips(t *testing.T) {
	got := NextMidnight(time.Date(2024, 9, 7, 23, 30, 0, 0, loadZone(t, "America/Santiago")))
	if !strings.HasPrefix(got.String(), "2024-09-08 01:00") {
		t.Errorf("got %v", got)
	}
}

// Every active user has a State, and many have hundreds of entries.
func TestStateAndEntryStaySmall(t *testing.T) {
	if state, entry := unsafe.Sizeof(State{}), unsafe.Sizeof(Entry{}); state > 152 || entry > 40 {
		t.Errorf("a State has %d bytes and an Entry %d", state, entry)
	}
}
