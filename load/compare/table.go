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

// table is in Markdown, without the rows that were not measured.
func (r results) table(systems []system) string {
	text := "| |"
	for _, s := range systems {
		text += " " + s.title() + " |"
	}
	text += " times the best peer | goal |\n" + strings.Repeat("| --- ", len(systems)+3) + "|\n"
	for _, row := range rows {
		if _, ok := r.median(systems[0].name, row.figure); ok {
			text += "| " + strings.Join(r.cells(row, systems), " | ") + " |\n"
		}
	}
	return text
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
