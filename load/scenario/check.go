package scenario

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// storedNodes is the number of replicas of each user.
const storedNodes = 3

type contradiction struct{ field, reason string }

// Check returns an error with one line for each conflict between fields, or nil.
func (s *Scenario) Check() error {
	var errs []error
	for _, c := range s.contradictions() {
		errs = append(errs, fmt.Errorf("%s: %s: %s", s.Name, c.field, c.reason))
	}
	return errors.Join(errs...)
}

func (s *Scenario) contradictions() (out []contradiction) {
	say := func(field, reason string, args ...any) {
		out = append(out, contradiction{field, fmt.Sprintf(reason, args...)})
	}
	if s.Duration < time.Second || s.Duration > longest { // checked here too, because a flag can override it
		say("duration", "%s, want %s to %s", s.Duration, time.Second, longest)
	}
	if n := max(s.Population.Users, s.Population.Stored); n > mostUsers {
		say("population.users", "%d people, at most %d", n, mostUsers)
	} else if field, err := s.Population.Check(); err != nil {
		say("population."+field, "%s", err)
	}
	if field, err := s.Activity.Check(s.Population.Users); err != nil {
		say("activity."+field, "%s", err)
	}
	if sum := s.Slow.Silent + s.Slow.Stopped; sum > 1 {
		say("slow", "silent and stopped are %g of all devices together, at most 1", sum)
	}
	if f := s.Disturb.Flicker; f.Share > 0 && f.Every == 0 {
		say("flicker", "every is missing: how often a phone loses its network")
	} else if f.Share > 0 && s.Population.Mobile+s.Population.PhoneOnly == 0 {
		say("flicker", "only phones flicker: set population.mobile")
	}
	for i, storm := range s.Disturb.Storms {
		if storm.At >= s.Duration {
			say(fmt.Sprintf("storms[%d].at", i), "%s is not within the load's %s", storm.At, s.Duration)
		}
	}
	if s.Connect.Measured && s.Connect.Over >= s.Duration {
		say("connect.over", "%s is not within the load's %s, of which it is a part when measured", s.Connect.Over, s.Duration)
	}
	if s.Warmup > 0 && s.Warmup > s.Duration-time.Second {
		say("warmup", "%s of the load's %s leave less than a second that counts", s.Warmup, s.Duration)
	}
	if s.Activity.Until == UntilReceived && s.Slow.Stopped > 0 {
		say("activity.until", "received: those who stop reading (slow.stopped) receive nothing")
	}
	if s.Population.Stored > s.Population.Users && s.Population.Virtual == 0 && s.Target.Nodes-s.Target.Gateways > storedNodes {
		say("population.stored", "without population.virtual everybody is stored at each node, of which there can be %d at most", storedNodes)
	}
	if t := s.Target; t.Gateways >= t.Nodes {
		say("target.gateways", "%d of %d nodes leave none that stores users: raise target.nodes", t.Gateways, t.Nodes)
	}
	if s.Activity.HotEvery > 0 && s.Population.Hot.Users == 0 {
		say("activity.hot_every", "there are no hot users: set population.hot")
	}
	s.checkClients(say)
	s.checkRooms(say)
	s.checkProduct(say)
	s.checkFaults(say)
	s.checkDay(say)
	s.checkRamp(say)
	return out
}

// idleAfter is how long a person without input keeps the published state, under the default policy.
const idleAfter = 5 * time.Minute

func (s *Scenario) checkClients(say func(field, reason string, args ...any)) {
	if s.Clients.TLS && (s.Connect.SSE > 0 || s.Population.Calendars > 0) {
		say("clients.tls", "only sockets use it: leave out connect.sse and population.calendars")
	}
	if s.Clients.Quiet > 0 && !s.Clients.Pings {
		say("clients.quiet", "a client says in its pings that it is quiet: set clients.pings")
	}
	if s.Clients.Quiet > 0 && s.Activity.Until == UntilReceived {
		say("activity.until", "received: the loop would wait for the heartbeats of quiet clients (clients.quiet)")
	}
	if s.Population.Pages > 0 {
		s.checkViews("population.pages", say)
	}
}

// roomTurn is the least mean time between two actions of a member. It lets typing end before the next.
const roomTurn = 3 * time.Second

func (s *Scenario) checkRooms(say func(field, reason string, args ...any)) {
	r := s.Rooms
	members := int(r.Share * float64(s.Population.Users))
	if needed := (r.Typing/2 + r.Moves) * roomTurn.Seconds(); float64(members) < needed {
		say("rooms.share", "so much typing and moving takes %.0f members, and there are %d", math.Ceil(needed), members)
	} else if r.Moves > 0 && members <= r.Size {
		say("rooms.moves", "%d members fill only one room: lower rooms.size", members)
	}
	if r.Share > 0 {
		s.checkViews("rooms", say)
	}
}

// checkViews refuses pages, rooms or phones where the load tester would not know the state that everybody must be shown in.
func (s *Scenario) checkViews(field string, say func(field, reason string, args ...any)) {
	if s.Population.Virtual+s.Connect.SSE+s.Slow.Silent+s.Slow.Stopped > 0 {
		say(field, "all devices must be prompt sockets: leave out population.virtual, connect.sse and slow")
	}
	if s.Activity.Kind == KindDay {
		say(field, "the states of a working day are not checked in groups, rooms and phones: use another activity.kind")
	}
	if input := s.Activity.InputEvery; (input == 0 || input >= idleAfter) && s.Connect.Over+s.Duration+s.LongestSettle() >= idleAfter {
		say(field, "people would fade to idle, and be counted as such: set activity.input_every below %s", idleAfter)
	}
}

// Scale changes the number of users, and scales the rates and other totals in proportion. Logins before the load keep
// their rate.
func (s *Scenario) Scale(users int) {
	f := float64(users) / float64(s.Population.Users)
	p, a := &s.Population, &s.Activity
	p.Users, s.Scaled = users, f
	if !s.Connect.Measured {
		s.Connect.Over = min(time.Duration(float64(s.Connect.Over)*f).Round(time.Millisecond), longest)
	}
	p.Stored = int(math.Floor(float64(p.Stored) * f))
	p.Tenants = min(p.Tenants, max(users/2, 1))
	if p.Tenants == 1 {
		p.Foreign = 0
	}
	p.Hot.Watchers = int(math.Floor(float64(p.Hot.Watchers) * f))
	s.multiplyRates(f)
	if a.Kind == KindClosed {
		a.InFlight = max(int(float64(a.InFlight)*f), 1)
	}
}
