package sim

import (
	"testing"
	"time"

	"rollcall/presence"
)

// story is a history written by hand, in seconds. Person 0 is Busy at node 0, and watcher 0 is at node 1.
type story struct{ history }

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func newStory() *story {
	s := &story{history{grace: seconds(15), moments: make([]moment, seconds(100)/tick)}}
	for i := range s.audits {
		s.audits[i] = []audit{{time: seconds(90)}}
	}
	return s.shows(1, presence.Busy).during(0, 100, func(m *moment) {
		m.nodes[0], m.nodes[1] = nodeState{serves: true, stores: true}, nodeState{serves: true, stores: true}
		m.devices[0], m.watchers[0] = connection{up: true}, connection{node: 1, up: true}
	})
}

func (s *story) during(from, to int, change func(*moment)) *story {
	for t := seconds(from); t < seconds(to); t += tick {
		change(s.at(t))
	}
	return s
}

func (s *story) shows(at int, a presence.Availability) *story {
	s.sightings[0][0][inWatch] = append(s.sightings[0][0][inWatch], sighting{seconds(at), a})
	return s
}

func (s *story) offline(at int) *story { return s.shows(at, presence.Offline) }

func (s *story) leaves(at int, how manner) *story {
	s.departures = append(s.departures, &departure{how: how, at: seconds(at), until: never, heard: how != fallsSilent})
	return s.during(at, 100, func(m *moment) { m.devices[0] = connection{silent: how == fallsSilent} })
}

func (s *story) outage(from, to int) *story {
	s.outages = append(s.outages, outage{seconds(from), seconds(from)})
	return s.during(from, to, func(m *moment) { *m = moment{} })
}

func (s *story) audited(complaint string) *story {
	s.audits[0] = append(s.audits[0], audit{seconds(95), map[item]string{{inRoom, 0}: complaint}})
	return s
}

func (s *story) probed(at int) *story {
	s.probes = append(s.probes, probe{seconds(at), seconds(at), [numQuiet]bool{false, true}})
	return s
}

func TestJudges(t *testing.T) {
	cutOff := func(node int) func(*moment) { return func(m *moment) { m.nodes[node].side = 1 } }
	alone := func(node int) func(*moment) { return func(m *moment) { m.nodes[node].alone = true } }
	deviceAway, watcherAway := func(m *moment) { m.devices[0].up = false }, func(m *moment) { m.watchers[0].up = false }
	falseOffline, inTime := score{Failed: 1, FalseOfflines: 1}, score{Departures: 1}
	for name, c := range map[string]struct {
		story *story
		want  score
	}{
		"Offline while connected":          {newStory().offline(30), falseOffline},
		"Offline by way of unknown":        {newStory().shows(29, presence.PresenceUnknown).offline(30), falseOffline},
		"Offline in a short gap":           {newStory().during(20, 32, deviceAway).offline(30), falseOffline},
		"Offline in a long gap":            {newStory().during(15, 32, deviceAway).offline(30), score{}},
		"Offline after a long gap":         {newStory().during(5, 25, deviceAway).offline(30), falseOffline},
		"Offline across a partition":       {newStory().during(10, 40, cutOff(0)).offline(30), score{}},
		"Offline beside a partition":       {newStory().during(10, 40, cutOff(2)).offline(30), falseOffline},
		"Offline long after a partition":   {newStory().during(10, 40, cutOff(0)).offline(56), falseOffline},
		"Offline at a node that was alone": {newStory().during(10, 29, alone(1)).offline(30), score{}},
		"Offline as its gateway hangs":     {newStory().during(10, 29, alone(0)).offline(30), falseOffline},
		"a grace that is cut short":        {newStory().leaves(10, closes).offline(20), falseOffline.plus(inTime)},
		"a close":                          {newStory().leaves(10, closes).offline(25), inTime},
		"silence":                          {newStory().leaves(10, fallsSilent).offline(40), inTime},
		"a late sign-out":                  {newStory().leaves(10, signsOut).offline(17), score{Departures: 1, Late: 1, Worst: seconds(7)}},
		"a sign-out across a partition":    {newStory().during(5, 60, cutOff(0)).leaves(10, signsOut).offline(20), inTime},
		"a watcher that cannot be told":    {newStory().leaves(10, closes).during(20, 60, watcherAway).offline(60), inTime},
		"a close in an outage":             {newStory().leaves(22, closes).outage(20, 40).offline(55), score{Departures: 1, NewGraces: 1}},
		"a close before an outage":         {newStory().leaves(18, closes).outage(20, 40).offline(55), score{Departures: 1, Late: 1, Worst: seconds(15)}},
		"a ghost":                          {newStory().leaves(10, closes), score{Failed: 1, Departures: 1, Late: 1, Worst: seconds(75)}},
		"a view that stays wrong":          {newStory().audited("wrong"), score{Failed: 1, StayWrong: 1}},
		"a view that is repaired too late": {newStory().audited("wrong").audited(""), score{Failed: 1, Wrong: 1}},
		"a read that lacks a member":       {newStory().probed(50), score{Failed: 1, Wrong: 1}},
		"a read across a partition":        {newStory().during(40, 60, cutOff(0)).probed(50), score{}},
		"a device that is shown again": {
			newStory().leaves(10, closes).offline(25).shows(40, presence.Busy).offline(41),
			score{Failed: 1, ShownAgain: 1, Departures: 1, Worst: seconds(1)},
		},
	} {
		got := judge(&c.story.history).score
		if got.Seeds, got.Worst = 0, got.Worst.Round(time.Second); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAuditComparesWhatTwoReadsAgreeOn(t *testing.T) {
	for _, it := range []item{{inWatch, 3}, {inRoom, 0}, {inGroup, everybody}} {
		old, fresh := screen{it: "old"}, screen{it: "fresh"}
		for _, l := range []look{{old, fresh}, {old, nil}, {nil, fresh}} {
			if differences(l, l)[it] == "" {
				t.Errorf("%v was not found", l)
			}
		}
		if wrong := differences(look{old, old}, look{old, fresh}); len(wrong) > 0 {
			t.Errorf("%v: a change that is on its way gives %v", it, wrong)
		}
	}
}

func TestGraceAfterAnOutageCoversTheFirstClient(t *testing.T) {
	s := newStory().leaves(10, closes).offline(25).outage(30, 40).shows(40, presence.Busy).offline(55)
	s.outages[0] = outage{began: seconds(30) + tick*3/4, saved: seconds(5)}
	s.sightings[0][0][inWatch][2].time -= tick / 2 // it connects between two moments
	if got := judge(&s.history).score; got.Failed != 0 {
		t.Errorf("got %+v, want no failure", got)
	}
}
