package scenario

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

func product(t *testing.T) *Scenario {
	t.Helper()
	s, err := Load("product")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// actions counts the events of a load by their action.
func actions(s *Scenario, p *People, length time.Duration) map[Action]float64 {
	n := map[Action]float64{}
	for _, e := range slices.AppendSeq(slices.Collect(p.Events(s.Activity, s.Disturb, length)), p.ProductEvents(s.Phones, s.Backend, length)) {
		n[e.Action]++
	}
	return n
}

// byChance reports whether a count of random events is within four standard deviations of its mean.
func byChance(got, want float64) bool { return want > 0 && math.Abs(got-want) <= 4*math.Sqrt(want) }

func TestAProductIsSteadyFromItsFirstMinute(t *testing.T) {
	t.Parallel()
	s := product(t)
	p := Generate(s.Population, s.Seed)
	places, only := map[Place]float64{}, 0
	var phones float64
	for d, device := range p.Devices {
		if device.Kind != Mobile {
			continue
		}
		phones++
		places[p.PhoneStart(s.Phones, device.User)]++
		if p.First[device.User] == int32(d) {
			only++
		}
	}
	recent := 1 - math.Exp(-1.0/18)
	if only != 1250 || !byChance(places[InForeground], phones/10) || !byChance(places[JustLeft], 0.9*phones*recent) {
		t.Errorf("%d people have only a phone, and %g phones begin at %v", only, phones, places)
	}
	for _, minutes := range []float64{1, 60} {
		n := actions(s, p, time.Duration(minutes)*time.Minute)
		for action, perMinute := range map[Action]float64{
			ToBackground: phones / 20, ToForeground: phones / 20, ReadDevices: 6 * 60 * 0.83, Read: 6 * 60 * 0.17, StartCall: 1.4 * 60, EndCall: 1.4 * 60,
		} {
			if !byChance(n[action], perMinute*minutes) {
				t.Errorf("%g minutes have %g events %s, want about %g", minutes, n[action], action, perMinute*minutes)
			}
		}
	}
}

func TestPartsShareTheBackendsRequests(t *testing.T) {
	t.Parallel()
	s := product(t)
	p := Generate(s.Population, s.Seed)
	whole, first, second := actions(s, p, time.Minute), actions(s, p.Split(Part{1, 2}), time.Minute), actions(s, p.Split(Part{2, 2}), time.Minute)
	for _, action := range []Action{Read, ReadDevices, StartCall, EndCall} {
		if first[action]+second[action] != whole[action] || first[action]*second[action] == 0 {
			t.Errorf("%s: %g and %g of %g", action, first[action], second[action], whole[action])
		}
	}
}

func TestScaleAndQuickenMultiplyEveryRate(t *testing.T) {
	t.Parallel()
	base := product(t)
	want := actions(base, Generate(base.Population, 1), 100*time.Minute)
	s := product(t)
	s.Scale(1000)
	s.Quicken(50)
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	p := Generate(s.Population, 1)
	got := actions(s, p, 10*time.Minute)
	for action := range want {
		if math.Abs(got[action]/want[action]-1) > 0.1 {
			t.Errorf("%g events %s, want about %g", got[action], action, want[action])
		}
	}
	if r := s.Rooms; math.Round(r.Typing) != 100 || math.Round(r.Moves) != 25 || s.Activity.InputEvery != 2400*time.Millisecond {
		t.Errorf("rooms %+v, input every %s", r, s.Activity.InputEvery)
	}
	var resuming float64
	for e := range p.ProductEvents(s.Phones, s.Backend, 10*time.Minute) {
		if e.Action == ToBackground && !e.Cold {
			resuming++
		}
	}
	if !byChance(resuming, got[ToBackground]*(1-math.Exp(-1.0/18))) {
		t.Errorf("%g of %g phones keep their stream", resuming, got[ToBackground])
	}
}

func TestAtRestNothingHappens(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"product", "office", "chaos", "limit", "hot-user", "hospital"} {
		s, _ := Load(name)
		s.Scale(200)
		s.Rest()
		p := Generate(s.Population, 1)
		if n := actions(s, p, time.Hour); len(n) > 0 || s.Check() != nil || s.Rooms.Typing+s.Rooms.Moves > 0 || len(s.Faults) > 0 {
			t.Errorf("%s: %v, %v", name, n, s.Check())
		}
		if slices.ContainsFunc(s.Objectives, func(o Objective) bool { return o.Unit == Time }) {
			t.Errorf("%s keeps the objectives %v", name, s.Objectives)
		}
	}
	s := product(t)
	p := Generate(s.Population, 1)
	moving := s.Phones
	s.Rest()
	for u := range int32(200) {
		if before, after := p.PhoneStart(moving, u), p.PhoneStart(s.Phones, u); (before == InForeground) != (after == InForeground) || after == JustLeft {
			t.Errorf("phone %d begins at %d, and at rest at %d", u, before, after)
		}
	}
	if !s.Backend.Feed || s.Rooms.Share == 0 || s.Objectives[0].Metric != "lost" {
		t.Errorf("at rest: %+v", s)
	}
}

func TestProductsThatCannotBePlayedAreRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"phones: {background: 1m}":                                    "nobody has a phone",
		"phones: {only: 1, foreground: 1s, background: 1s}":           "every 2s",
		"phones: {only: 1}\nconnect: {sse: 0.5}":                      "phones: all devices must be prompt sockets",
		"phones: {only: 1}\nduration: 10m":                            "input_every",
		"phones: {only: 1, background: 1m}\nactivity: {kind: closed}": "closed loop",
		"backend: {publishes: 100}":                                   "300 people",
		"backend: {users: 1000}":                                      "1 to 380",
	} {
		if _, err := Parse("f.yaml", []byte("name: a\n"+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
