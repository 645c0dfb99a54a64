package sizing

import (
	"strings"
	"testing"

	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/test/testkit"
)

// costOf returns the cost of a test in a cluster whose terms are round numbers.
func costOf(t Test) Cost {
	people, acting, further := float64(t.People), t.activity(), float64(max(t.Gateways-1, 0))
	held := people
	if t.Pace == 0 {
		held *= 1.5 // resting nodes share no wake-ups with actions
	}
	headroom := 0.8 + 0.2*min(t.Pace, 1) // resting nodes take less memory, also for each person
	stores := Use{
		cpu:       float64(t.Stores)*0.01 + held*1e-6 + acting*(6e-6+further*0.5e-6),
		memory:    headroom * (float64(t.Stores)*100*mib + people*8*1024),
		written:   acting * 20,
		fromNodes: acting * 10,
	}
	gateways := Use{
		cpu:         float64(t.Gateways)*0.02 + held*3e-6 + acting*(6e-6+further*1e-6),
		memory:      headroom * (float64(t.Gateways)*50*mib + people*30*1024 + further*people*1024),
		fromNodes:   acting * 2 * (1 + further),
		toClients:   9999 + people*4 + acting*36,
		fromClients: people * 3,
		connections: people * 1.2,
	}
	if t.Gateways == 0 {
		return Cost{Stores: stores.plus(gateways)}
	}
	return Cost{stores, gateways}
}

func fitted(t *testing.T, shape Shape, directory bool) *Model {
	t.Helper()
	busy, costs := Test{shape, 10_000, 5}, map[Test]Cost{}
	for _, test := range Tests(busy) {
		costs[test] = costOf(test)
	}
	m, err := Fit(busy, costs, directory)
	testkit.Must(t, err)
	return m
}

func wantRows(t *testing.T, text string, rows ...string) {
	t.Helper()
	for _, row := range rows {
		if !strings.Contains(text, row) {
			t.Errorf("no %q in\n%s", row, text)
		}
	}
}

func TestMachinesOfBothRoles(t *testing.T) {
	wantRows(t, fitted(t, Split, false).Tables([]int{10_000, 600_000, 10_000_000}),
		"| 3+1 | 10,000 | 5 times as often | 0.34 CPUs, 378 MiB | 0.35 CPUs, 343 MiB |",
		"| a node | 10 ms, 100 MiB | 20 ms, 50 MiB |",
		"| a person who does nothing | 1.0 µs, 8.0 KiB | 3.0 µs, 30.0 KiB |",
		"| what a person does | 6.0 µs, 0.0 KiB | 6.0 µs, 0.0 KiB |",
		"| a person, more for each gateway but the first | 0.5 µs, 0.0 KiB | 1.0 µs, 1.0 KiB |",
		"| 10,000 | 3 storing nodes | 2 CPUs, 2 GiB |",
		"|  | and 2 gateways | 2 CPUs, 2 GiB |",
		"|  | or only 3 with both roles | 2 CPUs, 2 GiB |",
		// 720,000 connections need four gateways and a spare. Four storing nodes, or four gateways, have 5.4 and 7.3 CPUs in use.
		"| 600,000 | 4 storing nodes | 4 CPUs, 4 GiB | 1.4 CPUs, 1.2 GiB | 0 | 2.9 MiB/s | 1.4 MiB/s | -, - |",
		"|  | and 5 gateways | 4 CPUs, 16 GiB | 1.6 CPUs, 3.9 GiB | 144,000 | - | 1.1 MiB/s | 4.6 MiB/s, 352 KiB/s |",
		"| 600,000 | 9 with 36 CPUs and 96 GiB | 13 | unknown with one run | 60 | 12 | 4.5 |",
		"| 10,000,000 | 8 clusters of ",
	)
}

func TestSingleRunsShowTheNoise(t *testing.T) {
	m := fitted(t, Split, false)
	for _, speed := range []float64{1, 2, 0.5} {
		costs := map[Test]Cost{}
		for test, c := range m.costs {
			costs[test] = Cost{c.Stores.times(speed), c.Gateways.times(speed)}
		}
		m.AddRun(costs)
	}
	wantRows(t, m.Tables([]int{600_000}), "| 13 | 6.7 to 27 |")
}

func TestPlansKeepTheirAssumptions(t *testing.T) {
	m := fitted(t, Split, true)
	for people := 1000; people < 200_000_000; people = people * 3 / 2 {
		p, ok := m.split(people)
		each := float64(people) / float64(p.clusters)
		stores := m.cost(Shape{p.stores.count - 1, p.gateways.count}, each).Stores.times(1 / float64(p.stores.count-1))
		gateways := m.cost(Shape{p.stores.count, p.gateways.count - 1}, each).Gateways.times(1 / float64(p.gateways.count-1))
		if !ok || 2*stores[cpu] > float64(p.stores.cpus) || 2*stores[memory] > p.stores.memory ||
			2*gateways[cpu] > float64(p.gateways.cpus) || 2*gateways[memory] > p.gateways.memory || gateways[connections] > 200_000 {
			t.Errorf("%d people get %+v, and use %v and %v after a loss", people, p, stores, gateways)
		}
	}
}

func TestEveryStoringNodeHoldsTheDirectory(t *testing.T) {
	shape := Shape{5, 2}
	more := fitted(t, Split, true).cost(shape, 1e6).Stores.above(fitted(t, Split, false).cost(shape, 1e6).Stores)
	if got := size(more[memory]); got != "2.2 GiB" {
		t.Errorf("two further directories of a million take %s", got)
	}
}

func TestPredictionForOneShape(t *testing.T) {
	m, whole := fitted(t, Shape{Stores: 3}, false), Test{Shape{Stores: 3}, 50_000, 1}
	wantRows(t, m.Tables([]int{50_000}), "| 50,000 | 0.83 CPUs, 2.1 GiB | 60,000 |", "| 50,000 | 3 | 0.83 | unknown with one run | 5.0 | 1.0 | 1.2 |")
	wantRows(t, m.Verdict(whole, Cost{Stores: costOf(whole).Stores.times(1.25)}), "off by -20 % and -20 %")
}

// Holding a person costs 9 µs here, and the first actions cost 20.
func TestHoldingAndActingOverlap(t *testing.T) {
	busy := Test{Shape{Stores: 1}, 10_000, 5}
	use := func(cpus float64, people int) Cost { return Cost{Stores: Use{cpu: cpus, memory: float64(people)}} }
	for working, rows := range map[float64][]string{
		0.7:  {"| a node | 140 ms,", "does nothing | 6.0 µs,", "| what a person does | 10.0 µs,", "| 100,000 | 1.7 CPUs,"},
		0.42: {"does nothing | 8.0 µs,", "| what a person does | 3.0 µs,"},
		0.3:  {"does nothing | 9.0 µs,", "| what a person does | 0.0 µs,"},
	} {
		m, err := Fit(busy, map[Test]Cost{
			busy.few(): use(0.0325, 2500), busy.resting(): use(0.1, 10_000), busy.plain(): use(0.3, 10_000), busy: use(working, 10_000),
		}, false)
		testkit.Must(t, err)
		wantRows(t, m.Tables([]int{100_000}), rows...)
	}
}

func TestDisturbedTestsGiveNoModel(t *testing.T) {
	busy, costs := Test{Split, 10_000, 5}, map[Test]Cost{}
	for _, test := range Tests(busy) {
		costs[test] = costOf(busy)
	}
	if _, err := Fit(busy, costs, false); err == nil {
		t.Error("people who cost nothing gave a model")
	}
}

func TestCostIsTheMedianOfCompleteRuns(t *testing.T) {
	run := func(cpu float64) *report.Outcome {
		return &report.Outcome{
			Values:  map[string]float64{"server.written": 7, "tester.read": 8, "tester.written": 9},
			Members: []report.Member{{Measured: true, CPU: cpu, Sockets: 5}, {Measured: true, CPU: 1, Memory: 2}, {Measured: true, CPU: 1, PeerBytes: 3}},
		}
	}
	test := Test{Shape: Shape{2, 1}}
	got, err := CostOf(test, []*report.Outcome{run(9), run(1), run(4)})
	want := Cost{Use{cpu: 2, memory: 2, written: 7, fromNodes: 3}, Use{cpu: 4, toClients: 8, fromClients: 9, connections: 5}}
	if err != nil || got != want {
		t.Errorf("got %v, %v", got, err)
	}
	lossy, unmeasured, inMemory := run(1), run(1), run(1)
	inMemory.Values = map[string]float64{"answered.rate": 5}
	lossy.Values["lost"] = 1
	unmeasured.Members[1].Measured = false
	for _, o := range []*report.Outcome{lossy, unmeasured, inMemory} {
		if _, err := CostOf(test, []*report.Outcome{run(1), o}); err == nil {
			t.Errorf("%+v has a cost", o)
		}
	}
}

func parsed(t *testing.T, fields string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse("mine.yaml", []byte("name: mine\n"+fields))
	testkit.Must(t, err)
	return s
}

func TestATestKeepsTheSizeOfTenants(t *testing.T) {
	s := parsed(t, "population: {users: 100000, tenants: 500}\nactivity: {rate: 300}")
	Busy(s, Split, 4000, 600_000).Apply(s)
	if p := s.Population; p.Users != 4000 || p.Tenants != 20 || s.Activity.Rate != 60 || s.Target.Nodes != 4 || s.Target.Gateways != 1 {
		t.Errorf("got %+v", s)
	}
}

func TestPace(t *testing.T) {
	for _, c := range []struct {
		rate   string
		wanted int
		pace   float64
	}{{"3", 1e6, 5}, {"3", 3000, 3}, {"3", 500, 1}, {"150", 1e6, 2}} {
		s := parsed(t, "population: {users: 1000}\nactivity: {pause: 3s, rate: "+c.rate+"}")
		if got := Busy(s, Split, 1000, c.wanted); got.Pace != c.pace {
			t.Errorf("%+v: got the pace %g", c, got.Pace)
		}
	}
}

func TestOnlyASteadyLoadIsSized(t *testing.T) {
	for name, want := range map[string]string{"office-day": "activity.kind", "chaos": "faults", "surge": "activity.phases", "million": "population.virtual"} {
		s, err := scenario.Load(name)
		testkit.Must(t, err)
		if err := Check(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error that names %s", name, err, want)
		}
	}
}
