package run

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// twoEndings returns those of two people, each in a part of their own, who share a room. The first also has three pages, and
// watches the second.
func twoEndings() (first, second *ending) {
	busy := measure.StateOf("Busy", "InACall")
	var both [2]*ending
	for u, name := range []string{"ada", "bob"} {
		both[u] = &ending{
			People:  []person{{int32(u), name, measure.Truth{Needed: 7, Enough: 7, Version: 7, Newest: busy, Expected: busy, Known: true}}},
			Viewers: []viewer{{Device: "Desktop", User: int32(u), Node: "n1"}},
			Stays:   []*Stay{{User: int32(u), MRI: name, LoadedAt: start, Total: 2, Listed: map[int32]shownState{0: busy, 1: busy}}},
		}
	}
	seen := &Sighting{Name: "Team", To: 2, witnesses: witnesses{3, []int{0}}}
	seen.Summary.Total, seen.Summary.Matching, seen.Summary.Availability[presence.Busy], seen.Summary.Location[0] = 2, 2, 2, 2
	both[0].Pages = []*Sighting{seen}
	both[0].Watches = []*sharedWatch{{watched{1, 7, busy}, witnesses{1, []int{0}}}}
	return both[0], both[1]
}

func TestViewsAreCheckedAgainstTheOtherPartsPeople(t *testing.T) {
	away := measure.StateOf("Away", "Away")
	for name, tt := range map[string]struct {
		edit  func(first, second *ending)
		wrong int
		named string
	}{
		"right":           {func(_, _ *ending) {}, 0, ""},
		"a missed change": {func(_, e *ending) { e.People[0].Expected = away }, 3 + 2, "Desktop of ada at n1 has Busy/InACall for bob in the room load:0, and lacks Away/Away"},
		"a missed count":  {func(e, _ *ending) { e.Pages[0].Summary.Pending = 1 }, 3, "has 1 members who are pending in the group Team"},
		"a missed version": {func(_, e *ending) { e.People[0].Truth.Needed, e.People[0].Version, e.People[0].Newest = 8, 8, away }, 1,
			"has Busy/InACall (" + versionText(7) + ") for bob, and lacks Away/Away (" + versionText(8) + ")"},
		"a missed move":      {func(_, e *ending) { e.Stays[0].Room = 1 }, 2, "has a row for bob in the room load:0, and lacks the departure"},
		"a phone that stays": {func(_, e *ending) { e.Stays[0] = &Stay{User: 1, MRI: "bob", Away: true, Gone: true, Viewer: noViewer} }, 1, "has a row for bob"},
		"a missed typist":    {func(_, e *ending) { e.Stays[0].Typing, e.Stays[0].Typists = true, []int32{1} }, 1, "has no typing for bob"},
		"no view":            {func(e, _ *ending) { e.Stays[0].LoadedAt = e.Stays[0].LostAt }, 1, "has no view"},
		"kept away": {func(_, e *ending) {
			e.People[0].Expected, e.People[0].Known = away, false
			e.Stays[0] = &Stay{User: 1, MRI: "bob", Viewer: noViewer}
		}, 0, ""},
		"an unknown user":   {func(e, _ *ending) { e.Stays[0].User = 2 }, -1, ""},
		"an unknown viewer": {func(e, _ *ending) { e.Watches[0].First[0] = 1 }, -1, ""},
		"a group too long":  {func(e, _ *ending) { e.Pages[0].To = 3 }, -1, ""},
		"an unknown state":  {func(e, _ *ending) { e.People[0].Expected.Availability = 100 }, -1, ""},
	} {
		first, second := twoEndings()
		tt.edit(first, second)
		o := &report.Outcome{Values: map[string]float64{}}
		var parts []*report.Outcome
		for _, e := range []*ending{first, second} {
			parts = append(parts, &report.Outcome{Values: map[string]float64{"lost": 0}, Part: &report.Part{Ending: e.pack()}})
		}
		err := addLostBetween(o, parts, true)
		var named string
		for _, l := range o.Losses {
			named += l.Viewer() + " " + l.Lack() + "\n"
		}
		if errors.Is(err, report.ErrOutcome) != (tt.wrong < 0) || err == nil && int(o.Values["lost"]) != tt.wrong || !strings.Contains(named, tt.named) {
			t.Errorf("%s: got %g, %v; want %d\n%s", name, o.Values["lost"], err, tt.wrong, named)
		}
	}
}

func FuzzEnding(f *testing.F) {
	first, second := twoEndings()
	seed, err := json.Marshal(first)
	testkit.Must(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		var e ending
		if json.Unmarshal(text, &e) != nil {
			return
		}
		if _, err := lostBetween([]*ending{&e, second}); err != nil && !errors.Is(err, report.ErrOutcome) {
			t.Error(err)
		}
	})
}
