package sizing

import (
	"fmt"
	"math"
	"time"

	"rollcall/cluster/topology"
	"rollcall/load/scenario"
)

// Shape is the nodes of a cluster.
type Shape struct {
	Stores   int // without Gateways they also serve the clients
	Gateways int
}

// Split is the shape whose tests give the cost of each role.
var Split = Shape{Stores: topology.Replicas, Gateways: 1}

func (s Shape) String() string {
	if s.Gateways == 0 {
		return fmt.Sprint(s.Stores)
	}
	return fmt.Sprintf("%d+%d", s.Stores, s.Gateways)
}

// Test is a variant of a scenario.
type Test struct {
	Shape
	People int
	Pace   float64 // how many times as often everybody acts; 0 if nobody does
}

// Name returns a part of a file's name.
func (t Test) Name() string {
	return fmt.Sprintf("%s-nodes-%d-people-pace-%g", t.Shape, t.People, t.Pace)
}

// activity returns the number of people who would do as much at the scenario's own pace.
func (t Test) activity() float64 { return float64(t.People) * t.Pace }

const (
	// In the warm-up, quiet devices get the last states of the logins.
	warmup   = scenario.Heartbeat + 5*time.Second
	measured = 2 * scenario.Heartbeat

	// People log in at loginRate a second, or as fast as the machine handles loginsAtOnce.
	loginRate    = 500
	loginsAtOnce = 64
)

// Apply changes a scenario into the test.
func (t Test) Apply(s *scenario.Scenario) {
	if p := &s.Population; p.Tenants > 1 {
		// Tenants keep their mean size, which decides how many watch a person.
		p.Tenants = max(int(math.Round(float64(p.Tenants)*float64(t.People)/float64(p.Users))), 2)
	}
	s.Connect.Measured = false
	s.Scale(t.People)
	if t.Pace == 0 {
		s.Rest()
	} else {
		s.Quicken(t.Pace)
	}
	s.Target.Nodes = t.Stores + t.Gateways
	s.Target.Gateways = t.Gateways
	s.Connect.Over = time.Duration(t.People) * time.Second / loginRate
	s.Connect.InFlight = loginsAtOnce
	s.Warmup = warmup
	s.Duration = warmup + measured
	s.Objectives = nil
}

// Check returns an error if a scenario has no steady load, or if a part of its cost would not be the nodes'.
func Check(s *scenario.Scenario) error {
	var field string
	switch a := s.Activity; {
	case a.Kind != scenario.KindRate && a.Kind != scenario.KindNone:
		return fmt.Errorf("%s: sizing needs a steady load: set activity.kind to rate, with the rate of the busiest hour", s.Name)
	case len(a.Phases) > 0:
		field = "activity.phases"
	case len(s.Faults) > 0:
		field = "faults"
	case len(s.Disturb.Storms) > 0:
		field = "storms"
	case s.Population.Virtual > 0:
		field = "population.virtual"
	default:
		return nil
	}
	return fmt.Errorf("%s: sizing measures a steady load on real sockets: leave out %s", s.Name, field)
}

// mostPace limits the pace of a busy test. Beyond it a quiet watcher would get only the last of several changes, and a change
// would seem cheaper than it is.
const mostPace = 5

// Busy returns the test in which so many people come closest to the activity of the wanted number.
func Busy(s *scenario.Scenario, shape Shape, people, wanted int) Test {
	t := Test{Shape: shape, People: people, Pace: max(min(math.Round(float64(wanted)/float64(people)), mostPace), 1)}
	for t.Pace > 1 && !t.isPlayable(*s) { // the nodes' quotas limit how often somebody may act
		t.Pace--
	}
	return t
}

func (t Test) isPlayable(s scenario.Scenario) bool {
	t.Apply(&s)
	return s.Check() == nil
}

const (
	// LeastPeople is the size below which the cost of people cannot be told from that of the nodes.
	LeastPeople = 500
	// moreGateways is the number of gateways in the test that gives the cost of a further one.
	moreGateways = 3
)

// Tests returns the tests from which a model is fitted.
func Tests(busy Test) []Test {
	tests := []Test{busy.few(), busy.resting(), busy.plain()}
	if busy.Pace > 1 {
		tests = append(tests, busy)
	}
	if busy.Gateways > 0 {
		tests = append(tests, busy.wider())
	}
	return tests
}

// few is not empty, because a node's first people start timers and fill buffers that all further ones share.
func (t Test) few() Test { return Test{t.Shape, t.People / 4, 0} }

func (t Test) resting() Test { return Test{t.Shape, t.People, 0} }
func (t Test) plain() Test   { return Test{t.Shape, t.People, 1} }
func (t Test) wider() Test   { return Test{Shape{t.Stores, moreGateways}, t.People, t.Pace} }
