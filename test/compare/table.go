//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

type (
	figures map[string]float64   // the figures of one run, by name
	results map[string][]figures // the runs of each system
)

type row struct {
	figure, title, format string
	more                  bool // a higher value is better
}

var dayRows = []row{
	{"quiet.person", "four of five do not look: CPU per person", "%.1f µs/s", false},
	{"defaults.person", "the same, each server with its own default pings", "%.1f µs/s", false},
	{"looking.person", "everybody looks: CPU per person", "%.1f µs/s", false},
	{"quiet.p50", "from a publish to a watcher who looks, p50", "%.1f ms", false},
	{"quiet.p99", "the same, p99", "%.1f ms", false},
	{"quiet.resident", "resident memory per connection", "%.1f KiB", false},
	{"connect.cpu", "CPU per login", "%.2f ms", false},
	{"idle", "wake-ups without clients", "%.0f/s", false},
}

var rows = []row{
	{"steady.p50", "200 publishes/s: from a publish to a watcher, p50", "%.1f ms", false},
	{"steady.p99", "the same, p99", "%.1f ms", false},
	{"steady.micros", "CPU per delivery: 200 publishes/s", "%.1f µs", false},
	{"busy.micros", "the same, 64 publishes in flight", "%.1f µs", false},
	{"overload.micros", "the same, 1,024 in flight", "%.1f µs", false},
	{"hot.received", "one user whom all watch, 8 publishes in flight: deliveries/s", "%.0f k", true},
	{"hot.rate", "the same, also counting states that a newer one replaced", "%.0f k", true},
	{"hot.everywhere", "until all have a state, or a newer one, p50", "%.0f ms", false},
	{"connect", "logins/s, each with 51 watches", "%.0f", true},
	{"connect.cpu", "CPU per login", "%.2f ms", false},
	{"memory", "resident memory per connection, 2 s after the logins", "%.1f KiB", false},
}

var clusterRows = []row{
	{"steady.micros", "100 publishes/s: CPU of all nodes per delivery", "%.0f µs", false},
	{"steady.p50", "from a publish to a watcher, p50", "%.1f ms", false},
	{"steady.p99", "the same, p99", "%.1f ms", false},
	{"busy.micros", "256 publishes in flight: CPU per delivery", "%.1f µs", false},
	{"busy.rate", "deliveries/s", "%.0f k", true},
	{"busy.p50", "from a publish to a watcher, p50", "%.0f ms", false},
	{"busy.p99", "the same, p99", "%.0f ms", false},
	{"busy.skipped", "deliveries skipped for a newer state, in the whole run", "%.0f", false},
	{"connect", "logins/s", "%.0f", true},
	{"connect.cpu", "CPU per login", "%.2f ms", false},
	{"idle", "wake-ups of the three idle nodes", "%.0f/s", false},
	{"memory", "resident memory per connection", "%.0f KiB", false},
	{"busy.memory", "resident memory of all nodes at the end", "%.0f MiB", false},
}

var roomRows = []row{
	{"typing.cpu", "500 rooms of 10, with 200 typing changes and 20 moves a second: CPU", "%.0f ms", false},
	{"typing.p50", "from a change to a member, p50", "%.1f ms", false},
	{"typing.p99", "the same, p99", "%.1f ms", false},
	{"fill.cpu", "10 rooms of 200 are filled, with the logins: CPU", "%.0f ms", false},
	{"fill.right", "from the last login until all views are right", "%.0f ms", false},
	{"fill.memory", "resident memory per member then", "%.1f KiB", false},
	{"reconnect.cpu", "the same rooms, and everybody reconnects: CPU", "%.0f ms", false},
	{"reconnect.departures", "departures that the clients saw", "%.0f", false},
	{"reconnect.right", "from the last reconnect until all views are right", "%.0f ms", false},
	{"count.cpu", "one room of 2,000, counts only, and 20 leave a second: CPU", "%.0f ms", false},
	{"count.right", "from the last change until all counts are right", "%.0f ms", false},
	{"idle.memory", "5,000 idle members in rooms of 10: resident memory per member", "%.1f KiB", false},
	{"idle.cpu", "CPU", "%.0f ms", false},
	{"idle.login", "CPU for a member's login and entry", "%.2f ms", false},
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

// table renders a table that compares Rollcall with the best other server in each row.
func (r results) table(systems []system) string {
	return r.markdown(systems, rows, r.cells, "times the best peer")
}

// dayTable is like table, for the working day.
func (r results) dayTable(systems []system) string {
	return r.markdown(systems, dayRows, r.cells, "one node, times the best peer")
}

// clusterTable renders a table that compares Rollcall with every other server.
func (r results) clusterTable(systems []system) string {
	return r.markdown(systems, clusterRows, r.ratioCells)
}

// roomTable renders a table that compares Rollcall with Centrifugo.
func (r results) roomTable(systems []system) string {
	return r.markdown(systems, roomRows, r.cells, "times Centrifugo")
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

// ratioCells returns a row's cells. Each other server's figure is followed by Rollcall's figure divided by it.
func (r results) ratioCells(row row, systems []system) []string {
	cells := []string{row.title}
	own, measured := r.median(ours, row.figure)
	for _, s := range systems {
		v, _ := r.median(s.name, row.figure)
		cell := fmt.Sprintf(row.format, v)
		if measured && s.isPeer() && v > 0 {
			cell += fmt.Sprintf(" (%.2f)", own/v)
		}
		cells = append(cells, cell)
	}
	return cells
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
	var ratio string
	v, measured := r.median(ours, row.figure)
	if measured && best != 0 {
		ratio = fmt.Sprintf("%.2f", v/best)
	}
	return append(cells, ratio)
}

func (r *row) better(a, b float64) bool { return a != b && a > b == r.more }
