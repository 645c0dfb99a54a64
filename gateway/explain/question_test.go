package explain

import (
	"testing"
	"time"
)

func TestParseMomentAcceptsEverydayForms(t *testing.T) {
	berlin, err := ParseZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 29, 12, 30, 20, 0, berlin) // summer time has begun in the night
	for want, texts := range map[string][]string{
		"03-29 08:02:59": {"10:02", " 10.02 ", "10:02 AM", "today 10:02", "Today at 10:02", "2026-03-29 10:02", "29 Mar 10:02", "8:02 UTC", "\ufeff10:02\r\n"},
		"03-29 08:02:07": {"10:02:07", "2026-03-29T08:02:07Z", "2026-03-29T10:02:07 02:00", "2026-03-29T10:02:07"},
		"03-28 16:00:59": {"17:00", "5pm", "yesterday 5 pm", "17:00 yesterday", "28.3.2026 17:00"},
		"03-29 10:20:20": {"10m ago", "-10m", "10m", "10 minutes ago", "PT10M"},
		"01-01 00:00:00": {"", "Now", "12:30"},
		"refused":        {"10", "25:00", "25:00:00", "yesterday", "soon 10:02", "10:02 CEST", "0001-01-01T00:00:00Z"},
	} {
		for _, text := range texts {
			got := "refused"
			if at, err := ParseMoment(text, now); err == nil {
				got = at.UTC().Format("01-02 15:04:05")
			}
			if got != want {
				t.Errorf("%q is %s, want %s", text, got, want)
			}
		}
	}
}

func FuzzParseMoment(f *testing.F) {
	f.Add("yesterday at 5:30pm", " 01:00")
	f.Add("3h ago", "../x")
	f.Fuzz(func(t *testing.T, text, tz string) {
		zone, err := ParseZone(tz)
		if err != nil {
			zone = time.UTC
		}
		if at, err := ParseMoment(text, time.Unix(1e9, 0).In(zone)); err != nil && !at.IsZero() {
			t.Errorf("%q is %v and %v", text, at, err)
		}
	})
}
