package scenario

import (
	"math"
	"slices"
	"time"
)

// Phones says how phones move between the foreground and the background. Both times are means.
type Phones struct {
	Foreground time.Duration
	Background time.Duration // 0 if they stay in the foreground

	Still     bool    // they stay where they begin; see Scenario.Rest
	Quickened float64 // the factor by which Scenario.Quicken has shortened both times; 0 if it has not
}

// Backend describes a product's servers. Its rates are of all tenants together.
type Backend struct {
	Reads     float64 // requests a second
	Users     int     // in each of them
	Devices   float64 // share of the reads that ask for devices
	Publishes float64 // starts and ends of calls a second
	Feed      bool    // each tenant's change feed is followed
}

// Used reports whether the backend does anything.
func (b Backend) Used() bool { return b.Reads+b.Publishes > 0 || b.Feed }

// PhonesPublish reports whether phones have a state of their own. Otherwise they only watch.
func (s *Scenario) PhonesPublish() bool { return s.Population.PhoneOnly > 0 || s.Phones.Background > 0 }

// mostRead is the number of users that the SDK puts into one request.
const mostRead = 380

func (p *parser) phones(s *Scenario) fields {
	return fields{
		"only":       p.number(&s.Population.PhoneOnly, 0, 1),
		"foreground": p.duration(&s.Phones.Foreground, time.Second, longest),
		"background": p.duration(&s.Phones.Background, time.Second, longest),
	}
}

func (p *parser) backend(b *Backend) fields {
	return fields{
		"reads":     p.number(&b.Reads, 0, 1e6),
		"users":     p.integer(&b.Users, 1, mostRead),
		"devices":   p.number(&b.Devices, 0, 1),
		"publishes": p.number(&b.Publishes, 0, 1e6),
		"feed":      p.boolean(&b.Feed),
	}
}

// publishGap is the least mean time between two publishes for one person that a node accepts.
const publishGap = 3 * time.Second

func (s *Scenario) checkProduct(say func(field, reason string, args ...any)) {
	ph, b, a := s.Phones, s.Backend, s.Activity
	if s.PhonesPublish() {
		s.checkViews("phones", say)
	}
	switch cycle := ph.Foreground + ph.Background; {
	case ph.Background == 0:
	case s.Population.PhoneOnly+s.Population.Mobile == 0:
		say("phones.background", "nobody has a phone: set phones.only or population.mobile")
	case cycle < 2*publishGap:
		say("phones.background", "a phone would leave and return every %s, and a node accepts that every %s", cycle, 2*publishGap)
	case a.Kind == KindClosed || a.Kind == KindRamp:
		say("phones.background", "people in the background cannot keep up a closed loop or a ramp: use activity.kind: rate")
	}
	if needed := b.Publishes * publishGap.Seconds(); float64(s.Population.Users) < needed {
		say("backend.publishes", "so many take %.0f people, and there are %d", math.Ceil(needed), s.Population.Users)
	}
	if b.Reads+b.Publishes > 0 && a.Kind == KindRamp {
		say("backend", "the steps of a ramp have only the people's publishes: leave out reads and publishes")
	}
	if a.Until == UntilReceived && (s.PhonesPublish() || b.Publishes > 0) {
		say("activity.until", "received: a phone or a call may hide a publish, which nobody then receives")
	}
}

// Quicken makes everybody act factor times as often: people publish, give input, type, move between rooms, lose their phone's
// network and go to the background, and the backend makes its requests. Phones keep their share of time in each place, and of
// returns that resume. The people, their pings and a closed loop stay as they are. Check tells whether nodes accept the result.
func (s *Scenario) Quicken(factor float64) {
	shorten := func(d *time.Duration, least time.Duration) {
		if *d > 0 {
			*d = max(time.Duration(float64(*d)/factor), least)
		}
	}
	s.multiplyRates(factor)
	s.Activity.Speed *= factor
	shorten(&s.Activity.HotEvery, 100*time.Millisecond)
	shorten(&s.Activity.InputEvery, time.Second) // a node drops more
	shorten(&s.Disturb.Flicker.Every, time.Millisecond)
	shorten(&s.Disturb.Flicker.Away, time.Millisecond)
	shorten(&s.Phones.Foreground, time.Millisecond)
	shorten(&s.Phones.Background, time.Millisecond)
	s.Phones.Quickened = s.Phones.speed() * factor
}

func (p Phones) speed() float64 {
	if p.Quickened == 0 {
		return 1
	}
	return p.Quickened
}

// multiplyRates changes the rates that are totals of all people.
func (s *Scenario) multiplyRates(factor float64) {
	a := &s.Activity
	a.Rate *= factor
	a.Phases = slices.Clone(a.Phases) // do not modify a slice shared with copies of s
	for i := range a.Phases {
		a.Phases[i].Rate *= factor
		a.Phases[i].To *= factor
	}
	s.Rooms.Typing *= factor
	s.Rooms.Moves *= factor
	s.Backend.Reads *= factor
	s.Backend.Publishes *= factor
}

// restingInput is how often people at rest report input, which is just enough not to fade.
const restingInput = idleAfter - time.Minute

// Rest makes everybody only stay as they are: connected or in the background, in their rooms, and with their backend's streams
// open. It keeps the objectives that a count of 0 meets, since the others may measure what no longer happens.
func (s *Scenario) Rest() {
	s.multiplyRates(0)
	s.Activity = Activity{Kind: KindNone, InputEvery: restingInput}
	s.Phones.Still = true
	s.Disturb = Disturbance{}
	s.Faults = nil
	s.Objectives = slices.DeleteFunc(slices.Clone(s.Objectives), func(o Objective) bool {
		return o.Unit != Count || !o.Holds(0) || o.Metric == "faults" || o.Metric == "unrecovered"
	})
}
