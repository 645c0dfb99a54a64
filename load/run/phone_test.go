package run

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/messages"
	"rollcall/test/testkit"
)

func TestWatchersAreJudgedAgainstAPhonesMoves(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for lacks, plant := range map[string]func(*fakeNode){
		"":                    func(*fakeNode) {},
		"Available/Available": func(n *fakeNode) { n.deafToHellos = true },
		"Away/Away": func(n *fakeNode) {
			n.faulty = func(_ int, it *messages.PresenceItem) []*messages.PresenceItem {
				return slices.DeleteFunc([]*messages.PresenceItem{it}, func(it *messages.PresenceItem) bool { return it.Availability == "Away" })
			}
		},
	} {
		t.Run(fmt.Sprintf("lacking %q", lacks), func(t *testing.T) {
			t.Parallel()
			n := newFake(t)
			plant(n)
			o, err := play(t, n, func(s *scenario.Scenario) {
				s.Duration, s.Settle, s.Activity = 2*time.Second, 2*time.Second, scenario.Activity{Kind: scenario.KindNone}
				s.Population.Users, s.Population.PhoneOnly = 40, 1
				s.Phones = scenario.Phones{Foreground: 3 * time.Second, Background: 3 * time.Second}
			})
			testkit.Must(t, err)
			other := slices.ContainsFunc(o.Losses, func(l report.Loss) bool { return l.Expected != lacks || l.Device != "Mobile" })
			if v := o.Values; v["lost"] > 0 != (lacks != "") || other || v["backgrounds"] == 0 || v["unanswered"]+v["unsent"] > 0 {
				t.Errorf("%v: %+v", v, o.Losses)
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			full := slices.DeleteFunc(n.hellos, func(h *messages.Hello) bool { return h.Availability == "" || len(h.GetWatchList().GetUsers()) == 0 })
			if returns := o.Latencies["returned"].Count; returns == 0 || returns != int64(len(full)) {
				t.Errorf("%d returns were timed, and %d hellos had a state and a list", returns, len(full))
			}
		})
	}
}

func TestAPhoneThatBeginsLongGoneLeavesNoStream(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) {
		s.Population.PhoneOnly, s.Phones = 1, scenario.Phones{Foreground: time.Second, Background: 24 * time.Hour}
		s.Rest()
	})
	testkit.Must(t, err)
	n.mu.Lock()
	defer n.mu.Unlock()
	if o.Result != report.Held || o.Values["lost"] != 0 || n.published != 20 || len(n.dates) != 0 || o.Series[len(o.Series)-1].Connected != 0 {
		t.Errorf("%s with %d farewells and %d other writes: %v", o.Result, n.published, len(n.dates), o.Values)
	}
}
