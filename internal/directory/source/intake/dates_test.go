package intake

import (
	"strings"
	"testing"
	"time"
)

var today = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

func TestLeavingDatesAreUnderstoodOrRefused(t *testing.T) {
	for value, want := range map[string]string{
		"2025-03-31": "2025-03-31", "20290331": "2029-03-31", "31.03.2025": "2025-03-31", "1.4.2027": "2027-04-01",
		"31/03/2027": "2027-03-31", "3/31/2027 12:00:00 AM": "2027-03-31", "31-Mar-2027": "2027-03-31", "March 31, 2027": "2027-03-31",
		"2027-03-31 00:00:00": "2027-03-31", "2027-03-31T15:00:00Z": "2027-03-31T08:00:00-07:00", "4/4/2027": "2027-04-04",
		"134500000000000000": "2027-03-20T00:06:40-07:00", "3/4/2020": "2020-03-04",
		"": "", "0": "", "Never": "", "9223372036854775807": "", "9999-12-31": "", "1900-01-01": "", "0001-01-01T00:00:00": "",
		"3/4/2027": "can mean 2027-03-04 or 2027-04-03", "31.02.2027": "is not a date", "45747": "is not a date", "31.03.27": "is not a date",
		"soon": "is not a date", "1.345E+17": "is not a date",
	} {
		at, err := LeavingDate(value, "America/Los_Angeles", today)
		if got := FormatLeavingDate(at, "America/Los_Angeles"); err == nil && got != want || err != nil && (want == "" || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: got %q, %v, want %q", value, got, err, want)
		}
	}
}

func FuzzLeavingDate(f *testing.F) {
	f.Add("3/31/2027 1:00 pm")
	f.Fuzz(func(t *testing.T, value string) {
		at, _ := LeavingDate(value, "", today)
		if again, err := LeavingDate(FormatLeavingDate(at, ""), "", today); again != at || err != nil {
			t.Errorf("%q is %d, and after an export %d, %v", value, at, again, err)
		}
	})
}
