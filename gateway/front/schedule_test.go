package front

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"rollcall/presence"
)

// schedule reads a plan if text has an end at its top level, and working hours otherwise, and applies the result.
func schedule(text string) (presence.Mutation, error) {
	now := time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC)
	var both struct {
		Plan
		WorkingHours
	}
	_ = json.Unmarshal([]byte(text), &both) // fields of the wrong type stay empty
	if both.End != "" {
		return both.Plan.Mutation("a", now)
	}
	return both.WorkingHours.Mutation()
}

func TestSchedulesNameTheInvalidField(t *testing.T) {
	hours := func(zone, days, start, end string) string {
		return `{"timeZone":"` + zone + `","periods":[{"days":[` + days + `],"start":"` + start + `","end":"` + end + `"}]}`
	}
	const end = `"end":"2027-01-05T10:00:00Z"`
	for text, want := range map[string]string{
		`{}`:                                "periods",
		hours("", `"mon"`, "9:00", "17:00"): "timeZone",
		hours("+01:00", `"mon"`, "9:00", "17:00"):                           "timeZone",
		hours("UTC", `"montag"`, "9:00", "17:00"):                           "periods[0].days",
		hours("UTC", ``, "9:00", "17:00"):                                   "periods[0].days",
		hours("UTC", `"mon"`, "24:00", "17:00"):                             "periods[0].start",
		hours("UTC", `"mon"`, "9:00", "9:00"):                               "periods[0].end",
		hours("UTC", strings.Repeat(`"mon",`, 28)+`"mon"`, "9:00", "17:00"): "at most 28",
		`{` + end + `}`:                                           "an availability, a note",
		`{"availability":"Lunch",` + end + `}`:                    "availability",
		`{"note":"x","id":"b",` + end + `}`:                       "id",
		`{"note":"x","start":"soon",` + end + `}`:                 "start",
		`{"note":"x","start":"2027-01-06T10:00:00Z",` + end + `}`: "after the start",
		`{"note":"x","end":"2027-01-01T10:00:00Z"}`:               "has passed",
		`{"note":"x","end":"2029-01-01T10:00:00Z"}`:               "within P366D",
	} {
		if _, err := schedule(text); err == nil || !strings.Contains(Refusal(err).Text, want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// What is accepted must be valid for every replica, and working hours must read back as what they mean.
func FuzzSchedule(f *testing.F) {
	f.Add(`{"timeZone":"W. Europe Standard Time","periods":[{"days":["Mon","friday"],"start":"22:00","end":"6:00"},{"days":["sun"],"start":"00:00","end":"24:00"}]}`)
	f.Add(`{"start":"2027-01-05T09:00:00+01:00","end":"2027-01-05T10:00:00Z","availability":"offline","note":"a\nb"}`)
	f.Fuzz(func(t *testing.T, text string) {
		m, err := schedule(text)
		if err != nil {
			return
		}
		if err := (presence.Element{Key: m.Key, Value: m.Value}).Check(); err != nil {
			t.Fatal(err)
		}
		if m.Key == presence.WorkingHoursKey {
			shown := WorkingHoursOf(m.Value)
			if again, err := shown.Mutation(); err != nil || !reflect.DeepEqual(again, m) {
				t.Fatalf("%+v reads back as %+v, %v", m, again, err)
			}
		}
	})
}
