package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"rollcall/internal/parse"
)

// Objective is a condition that a test must meet, such as `received.p99 <= 100ms`.
type Objective struct {
	Text   string
	Metric string
	Op     string  // <=, <, >=, > or ==
	Limit  float64 // in the metric's unit
	Unit   Unit
}

// Unit is the unit of a metric.
type Unit uint8

// The units: times in ns, memory in bytes, growth in percent an hour.
const (
	Count Unit = iota
	PerSecond
	Time
	Bytes
	Growth
)

// Holds reports whether the measured value v meets the objective.
func (o Objective) Holds(v float64) bool {
	switch o.Op {
	case "<=":
		return v <= o.Limit
	case "<":
		return v < o.Limit
	case ">=":
		return v >= o.Limit
	case ">":
		return v > o.Limit
	}
	return v == o.Limit
}

// Latencies lists the names of the histograms. Each has the quantiles in Quantiles.
var Latencies = []string{
	"acked", "received", "ready", "resumed", "staleness", "lag", "timer", "bystanders", "rooms", "held", "returned", "read", "posted", "feed",
}

// Slopes lists the metrics that are checked for growth during a run. Each has the derived metrics .slope and .growth.
var Slopes = []string{
	"server.memory", "server.private", "server.heap", "server.goroutines", "server.descriptors", "server.store",
	"acked.p99", "received.p99",
}

// Quantiles maps the names of quantiles to their percentiles.
var Quantiles = map[string]float64{"p50": 50, "p90": 90, "p99": 99, "p999": 99.9, "max": 100}

// units maps every metric to its unit.
var units = func() map[string]Unit {
	m := map[string]Unit{
		"published.rate": PerSecond, "answered.rate": PerSecond, "delivered.rate": PerSecond, "ready.rate": PerSecond,
		"recovery.fault": Time, "recovery.return": Time, "recovery.max": Time,
		"server.cpu_per_delivery": Time, "server.cpu": Count, "server.memory": Bytes, "server.memory_per_socket": Bytes,
		"server.cpu_per_login": Time, "server.cpu_per_publish": Time, "server.live_per_socket": Bytes, "server.start": Time, "recovery.sync": Time,
		"recovery.clients": Time, "recovery.surge": Time, "ready.peak_rate": PerSecond, "ready.worst_share": Count,
		"bystanders.worst": Time, "bystanders.logins": Time, "bystanders.fault": Time, "bystanders.return": Time,
		"limit.rate": PerSecond, "server.store_batch": Time, "server.written_per_publish": Bytes, "tester.memory": Bytes,
		"server.written": Bytes, "tester.read": Bytes, "tester.written": Bytes,
		"tester.cpu": Count, "tester.cpu_per_delivery": Time, "others.cpu": Count,
	}
	for _, name := range []string{
		"lost", "duplicated", "reordered", "denied", "unanswered", "unsent", "resent", "coalesced", "published", "answered",
		"delivered", "connected", "disconnected", "failed_connects", "resumes", "snapshots", "late", "outdated", "repeated",
		"renewed", "moves", "publish_errors", "faults", "unrecovered", "replaced", "unchanged", "false_offline", "false_departures",
		"backgrounds", "wrong_reads",
	} {
		m[name] = Count
	}
	for _, name := range Slopes {
		m[name+".slope"], m[name+".growth"] = Growth, Growth
	}
	for _, l := range Latencies {
		m[l+".mean"] = Time
		for q := range Quantiles {
			m[l+"."+q] = Time
		}
	}
	return m
}()

// Metrics returns the sorted names of the metrics that an objective may use.
func Metrics() []string { return slices.Sorted(maps.Keys(units)) }

// UnitOf returns the unit of a metric.
func UnitOf(metric string) Unit { return units[metric] }

func (p *parser) objective(s *Scenario, path string, n *yaml.Node) {
	text, ok := p.scalar(path, n, "a line as `received.p99 <= 100ms`")
	if !ok {
		return
	}
	o, err := ParseObjective(text)
	if err != nil {
		p.fail(n.Line, path, "%s", err)
		return
	}
	s.Objectives = append(s.Objectives, o)
}

// ParseObjective parses an objective of the form `metric op limit`.
func ParseObjective(text string) (Objective, error) {
	parts := strings.Fields(text)
	if len(parts) != 3 {
		return Objective{}, fmt.Errorf("%s is not of the form `received.p99 <= 100ms`", strconv.Quote(cut(text)))
	}
	o := Objective{Text: strings.Join(parts, " "), Metric: parts[0], Op: parts[1]}
	unit, ok := units[o.Metric]
	if !ok {
		return o, fmt.Errorf("unknown metric %s, known are %s", strconv.Quote(cut(o.Metric)), strings.Join(Metrics(), ", "))
	}
	if !slices.Contains([]string{"<=", "<", ">=", ">", "=="}, o.Op) {
		return o, fmt.Errorf("%s is none of <= < >= > ==", strconv.Quote(cut(o.Op)))
	}
	o.Unit = unit
	var err error
	if o.Limit, err = parseLimit(unit, parts[2]); err != nil {
		return o, err
	}
	return o, nil
}

func parseLimit(unit Unit, text string) (float64, error) {
	switch unit {
	case Time:
		d, err := parse.Duration(text)
		if err != nil {
			return 0, fmt.Errorf("%s is not a time such as 500us, 100ms or 2s", strconv.Quote(cut(text)))
		}
		return float64(d), nil
	case Bytes:
		return parseBytes(text)
	case Growth:
		digits, ok := strings.CutSuffix(text, "%/h")
		v, err := strconv.ParseFloat(digits, 64)
		if err != nil || !ok || !(v >= 0 && v < 1e9) {
			return 0, fmt.Errorf("%s is not a growth rate such as 2%%/h", strconv.Quote(cut(text)))
		}
		return v, nil
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || !(v >= 0 && v < 1e18) {
		return 0, fmt.Errorf("%s is not a number from 0", strconv.Quote(cut(text)))
	}
	return v, nil
}

func parseBytes(text string) (float64, error) {
	digits := strings.TrimRight(text, "KMGiB")
	v, err := strconv.ParseFloat(digits, 64)
	factor, ok := map[string]float64{"": 1, "B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}[text[len(digits):]]
	if err != nil || !ok || !(v >= 0 && v < 1e9) {
		return 0, fmt.Errorf("%s is not a size such as 800MiB or 2GiB", strconv.Quote(cut(text)))
	}
	return v * factor, nil
}
