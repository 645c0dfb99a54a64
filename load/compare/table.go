//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

type (
	figures map[string]float64   // of one run
	results map[string][]figures // by system
)

type row struct {
	figure, title, format string
	goal                  float64 // 0: none
	more                  bool    // is better
}

var rows = []row{
	{"steady.cpu", "CPU per delivery in gauges: 200 publishes/s", "%.2f", 2.8, false},
	{"busy.cpu", "the same, 64 publishes in flight", "%.2f", 1.8, false},
	{"overload.cpu", "the same, 1,024 in flight", "%.2f", 0.8, false},
	{"hot.rate", "one user whom all watch, 8 in flight: changes/s delivered or overtaken", "%.0f k", 400, true},
	{"hot.received", "of these, delivered", "%.0f k", 0, true},
	{"steady.p50", "200 publishes/s: from a publish to a watcher, p50", "%.1f ms", 2, false},
	{"steady.p99", "the same, p99", "%.1f ms", 5, false},
	{"connect", "connections/s that sign in and watch 51", "%.0f", 5000, true},
	{"memory", "resident memory for each", "%.1f KiB", 8, false},
}

var clusterRows = []row{
	{"steady.micros", "100 publishes/s: CPU of all nodes per delivery", "%.0f µs", 0.5, false},
	{"steady.p50", "from a publish to a watcher, p50", "%.1f ms", 0, false},
	{"steady.p99", "the same, p99", "%.1f ms", 1, false},
	{"busy.micros", "256 publishes in flight: CPU per delivery", "%.1f µs", 0.5, false},
	{"busy.rate", "deliveries/s", "%.0f k", 0, true},
	{"busy.p50", "from a publish to a watcher, p50", "%.0f ms", 0, false},
	{"busy.p99", "the same, p99", "%.0f ms", 1, false},
	{"busy.skipped", "deliveries skipped for a newer state, in the whole run", "%.0f", 0, false},
	{"connect", "logins/s", "%.0f", 0, true},
	{"connect.cpu", "CPU per login", "%.1f ms", 0, false},
	{"memory", "resident memory per connection", "%.0f KiB", 0, false},
	{"busy.memory", "resident memory of all nodes at the end", "%.0f MiB", 0, false},
}

func (r results) median(system, figure string) (float64, bool) {
	var all []float64
	for _, run := range r[system] {
		if v, ok := run[figure]; ok {
			all = append(all, v)
		}
	}
	if all == nil {
		return 0, false
	}
	slices.Sort(all)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2, true
}

func (r results) highest(figure string) (v float64) {
	for _, runs := range r {
		for _, run := range runs {
			v = max(v, run[figure])
		}
	}
	return v
}

// table sets Rollcall beside the best peer, and its goals are absolute.
func (r results) table(systems []system) string {
	return r.markdown(systems, rows, r.cells, "times the best peer", "goal")
}

// clusterTable sets Rollcall beside each peer, and its goals are ratios.
func (r results) clusterTable(systems []system) string {
	return r.markdown(systems, clusterRows, r.ratioCells, "goal for the ratio")
}

// markdown renders the rows that were measured. The extra columns follow those of the systems.
func (r results) markdown(systems []system, rows []row, cells func(row, []system) []string, extra ...string) string {
	var titles []string
	for _, s := range systems {
		titles = append(titles, s.title())
	}
	titles = append(titles, extra...)
	text := "| | " + strings.Join(titles, " | ") + " |\n" + strings.Repeat("| --- ", len(titles)+1) + "|\n"
	for _, row := range rows {
		if _, ok := r.median(systems[0].name, row.figure); ok {
			text += "| " + strings.Join(cells(row, systems), " | ") + " |\n"
		}
	}
	return text
}

// ratioCells follows each peer's figure with Rollcall's divided by it.
func (r results) ratioCells(row row, systems []system) []string {
	cells := []string{row.title}
	own, measured := r.median(ours, row.figure)
	for _, s := range systems {
		v, _ := r.median(s.name, row.figure)
		cell := fmt.Sprintf(row.format, v)
		if measured && s.isPeer() && v > 0 {
			var verdict string
			if row.goal != 0 && row.better(row.goal, own/v) {
				verdict = ", missed"
			}
			cell += fmt.Sprintf(" (%.2f%s)", own/v, verdict)
		}
		cells = append(cells, cell)
	}
	if row.goal == 0 {
		return append(cells, "")
	}
	return append(cells, fmt.Sprintf("%.2f", row.goal))
}

func (r results) cells(row row, systems []system) []string {
	cells, best := []string{row.title}, 0.0
	for _, s := range systems {
		v, _ := r.median(s.name, row.figure)
		cells = append(cells, fmt.Sprintf(row.format, v))
		if s.isPeer() && (best == 0 || row.better(v, best)) {
			best = v
		}
	}
	var ratio, goal string
	v, measured := r.median(ours, row.figure)
	if measured && best != 0 {
		ratio = fmt.Sprintf("%.2f", v/best)
	}
	if measured && row.goal != 0 {
		if goal = fmt.Sprintf(row.format, row.goal); row.better(row.goal, v) {
			goal += ", missed"
		}
	}
	return append(cells, ratio, goal)
}

func (r *row) better(a, b float64) bool { return a != b && a > b == r.more }
