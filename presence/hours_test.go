package presence_test

import (
	"testing"
	"time"
	_ "time/tzdata"

	"rollcall/presence"
)

// The flag and the time of its next change must agree with a plain reading of the clock, minute by minute, in the weeks
// in which summer time begins and ends.
func TestWorkingHoursFollowTheClock(t *testing.T) {
	const h = time.Hour
	shifts := []presence.Shift{
		{Day: time.Monday, Start: 9 * h, Length: 8 * h},
		{Day: time.Saturday, Start: 22 * h, Length: 4*h + 30*time.Minute}, // ends in the hour that is skipped or repeated
	}
	works := func(at time.Time) bool {
		clock := at.Format("Mon 15:04")
		return clock >= "Mon 09:00" && clock < "Mon 17:00" || clock >= "Sat 22:00" && clock < "Sat 24:00" || clock >= "Sun 00:00" && clock < "Sun 02:30"
	}
	for name, days := range map[string][]string{
		"Europe/Berlin":       {"2027-03-27", "2027-10-30"},
		"America/New_York":    {"2027-03-13", "2027-11-06"},
		"Australia/Lord_Howe": {"2027-04-03", "2027-10-02"},
	} {
		zone := parsed(t, time.LoadLocation, name)
		var r presence.Record
		r.Merge(presence.Element{Key: presence.WorkingHoursKey, Value: presence.WorkingHours{Zone: name, Location: zone, Shifts: shifts}})
		for _, day := range days {
			from := parsed(t, func(s string) (time.Time, error) { return time.ParseInLocation(time.DateOnly, s, zone) }, day)
			s, next := presence.Aggregate(&r, from, presence.DefaultRules)
			for at := from; at.Sub(from) < 72*h; at = at.Add(time.Minute) {
				if at.Equal(next) {
					s, next = presence.Aggregate(&r, at, presence.DefaultRules)
				}
				if s.Public().OutsideHours == works(at) {
					t.Fatalf("at %v: outside is %t, and changes at %v", at, s.OutsideHours, next.In(zone))
				}
			}
		}
	}
}

func TestWorkingAllWeekNeverChanges(t *testing.T) {
	hours := presence.WorkingHours{Location: parsed(t, time.LoadLocation, "Europe/Berlin")}
	for d := range time.Weekday(7) {
		hours.Shifts = append(hours.Shifts, presence.Shift{Day: d, Length: 24 * time.Hour})
	}
	var r presence.Record
	r.Merge(presence.Element{Key: presence.WorkingHoursKey, Value: hours})
	if s, next := presence.Aggregate(&r, clockTime(t, "09:00"), presence.DefaultRules); s.OutsideHours || !next.IsZero() {
		t.Errorf("outside is %t until %v", s.OutsideHours, next)
	}
}
