package run

import (
	"testing"
	"time"

	sdk "rollcall/client"
	"rollcall/load/measure"
	"rollcall/presence"
)

func TestAFeedMustHaveEachAnsweredChange(t *testing.T) {
	for name, tt := range map[string]struct {
		lines []presence.Version
		lost  int
	}{
		"all":            {[]presence.Version{10, 20, 30}, 0},
		"repeated":       {[]presence.Version{10, 20, 10, 20, 30}, 0},
		"one comes late": {[]presence.Version{10, 30, 20}, 0},
		"a gap":          {[]presence.Version{10, 30}, 1},
		"only the last":  {[]presence.Version{30}, 2},
		"not the last":   {[]presence.Version{10, 20}, 1},
	} {
		r := &Run{names: userIndex{"8:ada": 0}, ledger: measure.NewLedger(1, start)}
		for _, version := range []uint64{5, 10, 20, 30} { // the first may have shown nothing
			r.ledger.Stored(0, version, time.Time{})
		}
		f := &feed{run: r, customer: &customer{id: "t", to: 1}, view: make([]watched, 1), gaps: map[gap]bool{}}
		for _, version := range tt.lines {
			line := &sdk.Presence{User: "8:ada", Version: version, Availability: presence.Busy}
			f.noteGaps(line)
			f.take(line)
		}
		r.ledger.EndLoad()
		l := losses{name: func(int32) string { return "ada" }}
		(&application{feeds: []*feed{f}}).findLost(&l, truths{r.ledger.Truth(0)})
		if l.count != tt.lost || len(l.first) != tt.lost {
			t.Errorf("%s: %d are lost, want %d: %+v", name, l.count, tt.lost, l.first)
		}
	}
}
