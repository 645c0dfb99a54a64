package report

import (
	"fmt"
	"math"
	"slices"
)

// Difference holds one metric of two tests, or its medians in two sets of runs.
type Difference struct {
	Metric              string
	Before, After       float64
	HadBefore, HasAfter bool
	Tested              bool // both sides have several runs, so significance was tested
	Significant         bool // the difference exceeds the scatter between runs
}

// compared lists the metrics of a comparison in display order. The field better is -1 if a lower value is better, 1 if
// a higher one is, and 0 if neither is.
var compared = []struct {
	metric string
	better int
}{
	{"limit.rate", 1}, {"published.rate", 0}, {"answered.rate", 1}, {"delivered.rate", 1}, {"ready.rate", 1},
	{"acked.p50", -1}, {"acked.p99", -1}, {"acked.p999", -1}, {"acked.max", -1},
	{"received.p50", -1}, {"received.p99", -1}, {"received.p999", -1}, {"received.max", -1},
	{"staleness.p99", -1}, {"staleness.max", -1}, {"ready.p50", -1}, {"ready.p99", -1}, {"resumed.p50", -1}, {"resumed.p99", -1},
	{"lost", -1}, {"duplicated", -1}, {"reordered", -1}, {"denied", -1}, {"unanswered", -1}, {"unsent", -1}, {"resent", -1},
	{"snapshots", -1}, {"failed_connects", -1}, {"disconnected", -1}, {"publish_errors", -1}, {"unrecovered", -1}, {"recovery.max", -1},
	{"server.cpu", -1}, {"server.cpu_per_delivery", -1}, {"server.cpu_per_login", -1}, {"server.memory", -1}, {"server.memory_per_socket", -1},
	{"lag.p99", -1},
}

// Compare returns the differences for the metrics that at least one of the two tests has.
func Compare(a, b *Outcome) []Difference { return CompareRuns([]*Outcome{a}, []*Outcome{b}) }

// CompareRuns returns the differences for the metrics that all runs of at least one side have.
func CompareRuns(a, b []*Outcome) []Difference {
	var out []Difference
	for _, c := range compared {
		d := Difference{Metric: c.metric}
		d.Before, d.HadBefore = medianOf(a, c.metric)
		d.After, d.HasAfter = medianOf(b, c.metric)
		d.Tested = d.HadBefore && d.HasAfter && len(a) > 1 && len(b) > 1
		d.Significant = d.Tested && significant(a, b, c.metric)
		if d.HadBefore || d.HasAfter {
			out = append(out, d)
		}
	}
	return out
}

// Change returns the relative change as a percentage, or "" if it is undefined.
func (d Difference) Change() string {
	if !d.HadBefore || !d.HasAfter || d.Before == 0 {
		return ""
	}
	return fmt.Sprintf("%+.0f %%", (d.After/d.Before-1)*100)
}

// noise is the relative difference that is normal between two runs of the same test.
const noise = 0.15

// Judgement returns "better" or "worse", or "" if the change may be noise or has no preferred direction.
func (d Difference) Judgement() string {
	i := slices.IndexFunc(compared, func(c struct {
		metric string
		better int
	}) bool {
		return c.metric == d.Metric
	})
	change := d.After - d.Before
	if i < 0 || compared[i].better == 0 || !d.HadBefore || !d.HasAfter || change == 0 {
		return ""
	}
	if !d.Significant && (d.Tested || math.Abs(change) < noise*d.Before) {
		return ""
	}
	if (change > 0) == (compared[i].better > 0) {
		return "better"
	}
	return "worse"
}

// WorseBy reports whether the metric is significantly worse, by more than the given share. It ignores the load tester's
// own lag.
func (d Difference) WorseBy(share float64) bool {
	return d.Metric != "lag.p99" && d.Significant && d.Judgement() == "worse" && math.Abs(d.After-d.Before) > share*d.Before
}

// significant applies Student's t-test at the 99 % level. It tests the logarithms, because latencies vary by factors.
func significant(a, b []*Outcome, metric string) bool {
	var means [2]float64
	squares := 0.0
	for side, runs := range [][]*Outcome{a, b} {
		for _, o := range runs {
			means[side] += math.Log1p(o.Values[metric]) / float64(len(runs))
		}
		for _, o := range runs {
			d := math.Log1p(o.Values[metric]) - means[side]
			squares += d * d
		}
	}
	freedom := len(a) + len(b) - 2
	standardError := math.Sqrt(squares / float64(freedom) * (1/float64(len(a)) + 1/float64(len(b))))
	return math.Abs(means[0]-means[1]) > criticalT(freedom)*standardError
}

// criticalT returns the two-sided 99 % quantile of the t-distribution for 2 or more degrees of freedom. Beyond the
// table, the approximation is up to 2 % too high.
func criticalT(freedom int) float64 {
	if table := [...]float64{2: 9.925, 5.841, 4.604, 4.032, 3.707, 3.499, 3.355, 3.250}; freedom < len(table) {
		return table[freedom]
	}
	return 2.576 + 6/float64(freedom)
}

// finished reports whether the test ran to its end. Only then does it count lost changes.
func (o *Outcome) finished() bool { return o.Has("lost") }

// Valid reports whether the test finished and measured the nodes, rather than a limit of the load tester.
func (o *Outcome) Valid() bool { return o.finished() && o.Result != Invalid }

// SameLoad reports whether other has the same scenario and number of users.
func (o *Outcome) SameLoad(other *Outcome) bool {
	return o.Scenario == other.Scenario && o.Population.Users == other.Population.Users
}

// Unlike returns a note for each difference in set-up that makes the two tests hard to compare.
func Unlike(a, b *Outcome) (notes []string) {
	differ := func(what string, x, y any) {
		if x != y {
			notes = append(notes, fmt.Sprintf("%s differs: %v and %v", what, x, y))
		}
	}
	for which, o := range map[string]*Outcome{"first": a, "second": b} {
		if !o.finished() {
			notes = append(notes, fmt.Sprintf("the %s test did not come to its end", which))
		} else if o.Result == Invalid {
			notes = append(notes, fmt.Sprintf("the %s test is not valid", which))
		}
	}
	slices.Sort(notes)
	differ("the scenario", a.Scenario, b.Scenario)
	if a.Scenario == b.Scenario && a.Source != b.Source {
		notes = append(notes, "the scenario's file differs")
	}
	differ("the seed", a.Seed, b.Seed)
	differ("the number of users", a.Population.Users, b.Population.Users)
	differ("the number of virtual users", a.Population.Virtual, b.Population.Virtual)
	differ("the number of watched pairs", a.Population.Pairs, b.Population.Pairs)
	differ("whether the nodes share the machine", a.Environment.OwnNode, b.Environment.OwnNode)
	differ("the number of targets", len(a.Environment.Targets), len(b.Environment.Targets))
	differ("fsync", a.Environment.Fsync, b.Environment.Fsync)
	differ("the length in s", int(a.Load+0.5), int(b.Load+0.5))
	return notes
}
