package front

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

const meeting = `"kind":"meeting","start":"2026-11-22T09:00:00Z","end":"2026-11-22T10:00:00Z"`

// unusable maps invalid entries to the problem that the response reports.
var unusable = map[string]string{
	`{"kind":"meeting","start":"2026-11-22T09:00:00Z","end":"2026-11-22T09:00:00Z"}`: ": has no length",
	`{"kind":"meeting","start":"2026-11-22T10:00:00Z","end":"2026-11-22T09:00:00Z"}`: ": ends before it begins",
	`{"kind":"meeting","start":"2026-11-22T09:00:00Z"}`:                              ".end: is missing",
	`{"kind":"meeting","end":"2026-11-22T09:00:00Z","start":null}`:                   ".start: is missing",
	`{"kind":"party","start":"2026-11-22T09:00:00Z","end":"2026-11-22T10:00:00Z"}`:   ".kind: must be meeting",
	`{"kind":5}`: ".kind: must be meeting",
	`{}`:         ".kind: must be meeting",
	`null`:       ".kind: must be meeting",
	`{"kind":"focus","start":"2026-11-22T09:00:00","end":"2026-11-22T10:00:00Z"}`:                        ".start: has no offset",
	`{"kind":"focus","start":"22.11.2026 09:00","end":"2026-11-22T10:00:00Z"}`:                           ".start: want a time with its offset",
	`{"kind":"focus","start":1763802000,"end":"2026-11-22T10:00:00Z"}`:                                   ".start: want a time with its offset",
	`{"kind":"focus","start":{"dateTime":"2026-11-22T09:00:00","timeZone":"UTC"},"end":"x"}`:             ".start: want a time with its offset",
	`{"kind":"focus","start":"2026-11-31T09:00:00Z","end":"2026-11-22T10:00:00Z"}`:                       ".start: no such day",
	`{"kind":"outOfOffice","start":"2026-11-22T09:00:00Z","end":"2026-11-22T25:00:00Z","message":"bye"}`: ".end: no such day",
}

// Valid and invalid entries are mixed at random. The valid ones keep their order, and each invalid one is reported with
// its index.
func TestCalendarKeepsValidEntriesAndReportsTheOthers(t *testing.T) {
	bad := make([]string, 0, len(unusable))
	for e := range unusable {
		bad = append(bad, e)
	}
	slices.Sort(bad)
	rnd := rand.New(rand.NewPCG(9, 10))
	for range 300 {
		var entries, want []string
		used := 0
		for i := range 1 + rnd.IntN(12) {
			if i == 0 || rnd.IntN(2) == 0 {
				entries = append(entries, fmt.Sprintf(`{%s,"message":"%d"}`, meeting, i))
				used++
				continue
			}
			e := bad[rnd.IntN(len(bad))]
			entries, want = append(entries, e), append(want, fmt.Sprintf("entries[%d]%s", i, unusable[e]))
		}
		s, c := calendarOf(t, "["+strings.Join(entries, ",")+"]")
		if len(c.Entries) != used || len(s.Refused) != len(want) {
			t.Fatalf("%v: %d taken of %d, refused %q", entries, len(c.Entries), used, s.Refused)
		}
		for i, refused := range s.Refused {
			if !strings.HasPrefix(refused, want[i]) {
				t.Errorf("refused %q, want %q", refused, want[i])
			}
		}
	}
}

func calendarOf(t *testing.T, entries string) (*Source, presence.Calendar) {
	t.Helper()
	s := &Source{}
	if err := Decode([]byte(`{"source":"calendar","entries":`+entries+`}`), s); err != nil {
		t.Fatalf("%s: %v", entries, err)
	}
	m, _, err := apply(s, Origin{})
	if err != nil {
		t.Fatalf("%s: %v", entries, err)
	}
	return s, m.Value.(presence.Calendar)
}

func TestCalendarWithoutValidEntriesIsRefused(t *testing.T) {
	for e, want := range unusable {
		for _, source := range []string{`"calendar"`, `"calendar","key":"work"`, `"keyedCalendar","key":"work"`} {
			s := &Source{}
			if err := Decode([]byte(`{"source":`+source+`,"entries":[`+e+`,{}]}`), s); err != nil {
				t.Fatal(err)
			}
			if _, _, err := apply(s, Origin{}); !errors.Is(err, messages.ErrBadRequest) || !strings.Contains(err.Error(), "entries[0]"+want) {
				t.Errorf("%s with %s: %v", source, e, err)
			}
		}
	}
	if _, c := calendarOf(t, "[]"); len(c.Entries) != 0 {
		t.Errorf("an empty one has %v", c.Entries)
	}
}

func TestOutOfOfficeEntryIsKeptIfItsReplyIsTooLong(t *testing.T) {
	s, c := calendarOf(t, `[{"kind":"outOfOffice","start":"2026-11-22T09:00:00Z","end":"2026-11-23T09:00:00Z","message":"`+strings.Repeat("x", 1121)+`"}]`)
	if len(c.Entries) != 1 || c.Entries[0].Message != "" || len(s.Refused) != 1 || s.Refused[0] != "entries[0].message: left out, has 1121 bytes, at most 1120 fit" {
		t.Errorf("%+v, refused %q", c, s.Refused)
	}
}

func TestManyUnusableEntriesAreCounted(t *testing.T) {
	s, _ := calendarOf(t, "[{"+meeting+"}"+strings.Repeat(",{}", 50)+"]")
	if len(s.Refused) != maxRefused+1 || s.Refused[maxRefused] != "and 30 more" {
		t.Errorf("refused %q", s.Refused)
	}
}

func TestParseTime(t *testing.T) {
	want := time.Date(2026, 11, 22, 9, 5, 0, 0, time.UTC)
	for _, text := range []string{
		"2026-11-22T09:05:00Z", "2026-11-22t09:05:00z", "2026-11-22 09:05:00Z", "2026-11-22T09:05Z", " 2026-11-22T09:05:00Z\r\n",
		"2026-11-22T10:05:00+01:00", "2026-11-22T10:05:00+0100", "2026-11-22T10:05+01", "2026-11-22 10:05:00 +0100", "2026-11-22T04:35:00-04:30",
		"2026-11-22T09:05:00.0000000Z", "2026-11-22T09:05:00,000Z", "2026-11-22T09:05:00.000+00:00",
		"20261122T090500Z", "20261122T1005+0100", "2026-11-22 09:05 UTC", "/Date(1795338300000)/", "/Date(1795338300000+0100)/", "\ufeff2026-11-22T09:05Z",
		"Sun, 22 Nov 2026 09:05:00 GMT", "Sun, 22 Nov 2026 10:05:00 +0100", "22 Nov 2026 10:05:00 +0100", "Sun Nov 22 2026 10:05:00 GMT+0100 (Central European Standard Time)",
	} {
		if got, err := ParseTime(text, nil); err != nil || !got.Equal(want) {
			t.Errorf("%q is %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "now", "2026-11-22", "09:05", "11/22/2026 9:05 AM", "2026-11-22T09:05:00", "2026-11-22T09:05:00+25:00", "2026-13-22T09:05:00Z", "1763802000",
		"Sun, 22 Nov 2026 09:05:00 CST", "/Date(999999999999999)/", "/Date()/", "2026-11-22T09:05:00,Z"} {
		if got, err := ParseTime(text, nil); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}
