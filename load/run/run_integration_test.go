//go:build integration

package run

import (
	"testing"
	"time"

	"rollcall/load/scenario"
	"rollcall/messages"
	"rollcall/test/testkit"
)

// After a fault, a gateway may send a watcher an old state and then the current one, both under raised versions.
func TestRaisedVersionsOfOneWatcherAreNoLossForTheOthers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	n.faulty = func(i int, it *messages.PresenceItem) []*messages.PresenceItem {
		if i%7 != 0 {
			return []*messages.PresenceItem{it}
		}
		return []*messages.PresenceItem{
			{User: it.User, Version: it.Version + 1, Availability: "PresenceUnknown"},
			{User: it.User, Version: it.Version + 2, Availability: it.Availability, Activity: it.Activity},
		}
	}
	o, err := play(t, n, func(s *scenario.Scenario) { s.Settle = 3 * time.Second })
	if err != nil || o.Values["lost"] != 0 {
		t.Errorf("lost %g, %v", o.Values["lost"], err)
	}
}

// Each kind of misbehaviour of a node is detected and counted under its own name.
func TestFaultsAreFound(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	old := &messages.PresenceItem{}
	for want, plant := range map[string]func(*fakeNode){
		"lost": func(n *fakeNode) {
			n.faulty = func(i int, it *messages.PresenceItem) []*messages.PresenceItem {
				if i%7 == 0 {
					return nil
				}
				return []*messages.PresenceItem{it}
			}
		},
		"duplicated": func(n *fakeNode) {
			n.faulty = func(i int, it *messages.PresenceItem) []*messages.PresenceItem {
				if i%7 == 0 {
					return []*messages.PresenceItem{it, it}
				}
				return []*messages.PresenceItem{it}
			}
		},
		"reordered": func(n *fakeNode) {
			n.faulty = func(i int, it *messages.PresenceItem) []*messages.PresenceItem {
				if i%7 == 0 {
					old = &messages.PresenceItem{User: it.User, Version: it.Version - 1, Availability: "Away"}
					return []*messages.PresenceItem{it, old}
				}
				return []*messages.PresenceItem{it}
			}
		},
		"denied":     func(n *fakeNode) { n.refuse = func(i int) bool { return i > 20 && i%9 == 0 } },
		"unanswered": func(n *fakeNode) { n.mute = func(i int) bool { return i > 20 && i%9 == 0 } },
	} {
		n := newFake(t)
		plant(n)
		o, err := play(t, n, func(s *scenario.Scenario) { s.Settle = 3 * time.Second }) // waiting longer would not recover a lost change
		if err != nil {
			t.Errorf("%s: %v", want, err)
			continue
		}
		for _, name := range []string{"lost", "duplicated", "reordered", "denied", "unanswered"} {
			if found := o.Values[name] > 0; found != (name == want) {
				t.Errorf("seeded %s: %s is %g", want, name, o.Values[name])
			}
		}
	}
}
