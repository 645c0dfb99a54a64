package clock

import (
	"testing"
	"time"
)

func TestCoversOnlyAClockThatLatestHasFollowedLately(t *testing.T) {
	for _, c := range []struct {
		peer           string
		ahead, silence time.Duration
		want           bool
	}{
		{"a", 0, 0, true},
		{"b", 4 * time.Second, time.Second, true},
		{"never heard", 0, 0, false},
		{"a", 0, 2 * time.Minute, false},
		{"b", 4 * time.Second, 30 * time.Second, false}, // Latest has fallen back
		{"a", 5 * time.Second, 0, false},                // too far ahead for Latest
	} {
		m := newMachine()
		m.hears(0, c.ahead)
		m.Forget(func(string) bool { return false })
		if m.passed += c.silence; m.Covers(c.peer, time.Minute) != c.want {
			t.Errorf("%+v: got %t", c, !c.want)
		}
	}
}
