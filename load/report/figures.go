package report

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"rollcall/load/scenario"
)

// Figure defines one row of the performance table.
type Figure struct {
	What     string
	Scenario string
	Metric   string
	Goal     string  // an objective without its metric, such as "<= 5ms"; empty if there is none
	Times    float64 // the goal as a multiple of the baseline (floor) server's value; 0 if there is none
	Floor    bool    // also measure the minimal baseline server (target.ServeFloor) for comparison
	Time     bool    // the metric is a number of CPUs; show it as CPU time per second
}

// Figures lists the rows of the performance table in order.
var Figures = []Figure{
	{What: "64 publishes in flight: changes delivered", Scenario: "fanout", Metric: "delivered.rate", Goal: ">= 40000", Floor: true},
	{What: "the node's CPU for each", Scenario: "fanout", Metric: "server.cpu_per_delivery", Floor: true},
	{What: "the load tester's", Scenario: "fanout", Metric: "tester.cpu_per_delivery", Floor: true},
	{What: "1,024 publishes in flight: changes delivered", Scenario: "overload", Metric: "delivered.rate", Goal: ">= 150000", Floor: true},
	{What: "the node's CPU for each", Scenario: "overload", Metric: "server.cpu_per_delivery", Times: 2, Floor: true},
	{What: "the load tester's", Scenario: "overload", Metric: "tester.cpu_per_delivery", Floor: true},
	{What: "200 publishes/s: from a publish to a watcher, p50", Scenario: "steady", Metric: "received.p50", Goal: "<= 1ms", Floor: true},
	{What: "the same, p99", Scenario: "steady", Metric: "received.p99", Goal: "<= 5ms", Floor: true},
	{What: "the node's CPU for a delivery then", Scenario: "steady", Metric: "server.cpu_per_delivery", Goal: "<= 24us", Floor: true},
	{What: "somebody with 3,000 watchers: from a publish to a watcher, p99", Scenario: "hot-user", Metric: "received.p99"},
	{What: "people who connect, are shown and know the 50 whom they watch", Scenario: "fanout", Metric: "ready.rate", Goal: ">= 5000", Floor: true},
	{What: "5,000 connections lost at once: until all are resumed", Scenario: "reconnect", Metric: "resumed.max", Goal: "<= 4.2s"},
	{What: "publishes stored that nobody watches, 1,024 in flight", Scenario: "durable", Metric: "answered.rate", Goal: ">= 50000"},
	{What: "from such a publish to its answer, p99", Scenario: "durable", Metric: "acked.p99", Goal: "<= 10ms"},
	{What: "written to the disk for a publish, on a used store", Scenario: "wear", Metric: "server.written_per_publish", Goal: "<= 8KiB"},
	{What: "three nodes, 200 publishes/s: from a publish to its answer, p50", Scenario: "replicated", Metric: "acked.p50"},
	{What: "the same, p99", Scenario: "replicated", Metric: "acked.p99"},
	{What: "the three nodes' CPU for a publish", Scenario: "replicated", Metric: "server.cpu_per_publish"},
	{What: "three nodes, 50 people with full calendars change at once: answered, p99", Scenario: "calendars", Metric: "acked.p99"},
	{What: "15,000 idle devices: the node's CPU a second", Scenario: "idle", Metric: "server.cpu", Time: true},
	{What: "memory of an idle device", Scenario: "idle", Metric: "server.live_per_socket"},
	{What: "memory of a device that watches 50", Scenario: "reconnect", Metric: "server.live_per_socket"},
	{What: "a node with 1,000,000 people starts", Scenario: "cold-start", Metric: "server.start", Goal: "<= 3s"},
	{What: "an empty node gets 300,000 people from two others", Scenario: "resync", Metric: "recovery.sync"},
}

// Measured holds the outcomes of tests by scenario name.
type Measured map[string][]*Outcome

// WriteFigures writes the performance table, with the medians of the nodes next to those of the floor server. It omits
// figures that were not measured.
func WriteFigures(w io.Writer, nodes, floors Measured) error {
	return writeFigures(w, nodes, floors, true)
}

// WriteFigureValues is like WriteFigures, but omits the column of goals.
func WriteFigureValues(w io.Writer, nodes, floors Measured) error {
	return writeFigures(w, nodes, floors, false)
}

func writeFigures(w io.Writer, nodes, floors Measured, goals bool) error {
	var lines []string
	addRow := func(cells ...string) {
		if !goals {
			cells = slices.Delete(cells, 2, 3)
		}
		lines = append(lines, "| "+strings.Join(cells, " | ")+" |")
	}
	addRow("figure", "value", "goal", "floor", "times the floor")
	addRow("---", "---", "---", "---", "---")
	for _, f := range Figures {
		v, ok := medianOf(nodes[f.Scenario], f.Metric)
		if !ok {
			continue
		}
		floor, beside := medianOf(floors[f.Scenario], f.Metric)
		cells := []string{f.What, f.value(v), "", "", ""}
		if beside && floor > 0 {
			cells[3], cells[4] = value(f.Metric, floor), fmt.Sprintf("%.2g", v/floor)
		}
		var err error
		if cells[2], err = f.goal(v, floor); err != nil {
			return err
		}
		addRow(cells...)
	}
	if len(lines) == 2 {
		return errors.New("nothing was measured")
	}
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
	return err
}

func (f Figure) value(v float64) string {
	if f.Time {
		return duration(v * float64(time.Second))
	}
	if f.Goal == "" {
		return value(f.Metric, v)
	}
	return Rounded(f.Metric+" "+f.Goal, v, value)
}

// goal returns the text of the figure's goal, followed by ", missed" if v misses it.
func (f Figure) goal(v, floor float64) (string, error) {
	var text string
	var held bool
	switch {
	case f.Times > 0 && floor > 0:
		text, held = fmt.Sprintf("%g times the floor", f.Times), v <= f.Times*floor
	case f.Goal != "":
		o, err := scenario.ParseObjective(f.Metric + " " + f.Goal)
		if err != nil {
			return "", err
		}
		text, held = o.Op+" "+value(f.Metric, o.Limit), o.Holds(v)
	default:
		return "", nil
	}
	if !held {
		text += ", missed"
	}
	return text, nil
}

// ReplacePart replaces what stands between the markers `<!-- name:begin -->` and `<!-- name:end -->` of a document. Each marker
// must be on a line of its own, and may have a remark after its name.
func ReplacePart(document, name, text string) (string, error) {
	markers := regexp.MustCompile(`(?m)^<!-- *`+regexp.QuoteMeta(name)+`:(begin|end)\b.*--> *(\r?\n|\z)`).FindAllStringSubmatchIndex(document, -1)
	kind := func(i int) string { return document[markers[i][2]:markers[i][3]] }
	if len(markers) != 2 || kind(0) != "begin" || kind(1) != "end" {
		return "", fmt.Errorf("it needs the lines <!-- %[1]s:begin --> and <!-- %[1]s:end -->, once each and in this order", name)
	}
	newline := document[markers[0][4]:markers[0][5]]
	return document[:markers[0][1]] + strings.ReplaceAll("\n"+text+"\n", "\n", newline) + document[markers[1][0]:], nil
}
