package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// tabled lists the columns of Table. A cell shows only the metrics that its scenario measured.
var tabled = []struct {
	title   string
	metrics []string
}{
	{"publishes/s", []string{"answered.rate"}},
	{"deliveries/s", []string{"delivered.rate"}},
	{"acknowledged p50 / p99", []string{"acked.p50", "acked.p99"}},
	{"received p50 / p99", []string{"received.p50", "received.p99"}},
	{"ready p99", []string{"ready.p99"}},
	{"resumed p99", []string{"resumed.p99"}},
	{"recovery", []string{"recovery.max"}},
	{"node CPU per delivery", []string{"server.cpu_per_delivery"}},
	{"node memory", []string{"server.memory"}},
	{"lost", []string{"lost"}},
	{"duplicated", []string{"duplicated"}},
	{"reordered", []string{"reordered"}},
}

// Table writes a Markdown table of medians with one row per scenario, in order of first appearance. It fails if tests
// of one scenario differ in seed or population.
func Table(w io.Writer, tests []*Outcome) error {
	var rows [][]*Outcome
	for _, o := range tests {
		if !o.finished() {
			return fmt.Errorf("the test of %s of %s did not come to its end: leave it out", o.Scenario, o.Began.Format(time.DateTime))
		}
		if o.Result == Invalid {
			return fmt.Errorf("the test of %s of %s is not valid: leave it out", o.Scenario, o.Began.Format(time.DateTime))
		}
		i := slices.IndexFunc(rows, func(r []*Outcome) bool { return r[0].Scenario == o.Scenario })
		if i < 0 {
			rows = append(rows, []*Outcome{o})
			continue
		}
		if first := rows[i][0]; first.Seed != o.Seed || first.Population != o.Population {
			return fmt.Errorf("two tests of %s are not alike: other people or another seed", o.Scenario)
		}
		rows[i] = append(rows[i], o)
	}
	titles := []string{"scenario", "users (virtual)", "pairs", "runs, objectives held"}
	for _, c := range tabled {
		titles = append(titles, c.title)
	}
	lines := []string{"| " + strings.Join(titles, " | ") + " |", "|" + strings.Repeat(" --- |", len(titles))}
	for _, r := range rows {
		lines = append(lines, "| "+strings.Join(tableRow(r), " | ")+" |")
	}
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
	return err
}

func tableRow(tests []*Outcome) []string {
	held, all := 0, 0
	for _, o := range tests {
		for _, v := range o.Verdicts {
			all++
			if v.Held {
				held++
			}
		}
	}
	p := tests[0].Population
	cells := []string{
		tests[0].Scenario, fmt.Sprintf("%d (%d)", p.Users, p.Virtual), fmt.Sprint(p.Pairs),
		fmt.Sprintf("%d, %d of %d", len(tests), held, all),
	}
	for _, c := range tabled {
		var parts []string
		for _, metric := range c.metrics {
			if v, ok := medianOf(tests, metric); ok {
				parts = append(parts, value(metric, v))
			}
		}
		if parts == nil && strings.HasPrefix(c.metrics[0], "server.") && slices.ContainsFunc(tests, (*Outcome).NodesUnread) {
			parts = []string{NotMeasured}
		} else if parts == nil {
			parts = []string{"-"}
		}
		cells = append(cells, strings.Join(parts, " / "))
	}
	return cells
}

// medianOf returns the median of a metric over the tests. It returns false if any test lacks the metric.
func medianOf(tests []*Outcome, metric string) (float64, bool) {
	values := make([]float64, 0, len(tests))
	for _, o := range tests {
		v, ok := o.Values[metric]
		if !ok {
			return 0, false
		}
		values = append(values, v)
	}
	if len(values) == 0 {
		return 0, false
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2, true
}
