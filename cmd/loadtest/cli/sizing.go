package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rollcall/cmd/loadtest/internal/sizing"
	"rollcall/load/report"
	"rollcall/load/target"
)

// sizingFlags holds the flags of loadtest sizing.
type sizingFlags struct {
	Runs    int    `default:"3" help:"Runs of each test; the tables show their medians."`
	Reports string `placeholder:"DIR" help:"Directory that keeps each test's scenario and report. A test whose report is there is not run again. Default: a temporary one."`
	Into    string `placeholder:"FILE" help:"Markdown file whose part between the markers sizing:begin and sizing:end is rewritten. Default: print the tables."`
}

const costScenario = `name: cost-%[1]d
duration: 20s
warmup: 5s
settle: 20s
target: {nodes: %[1]d}
population: {users: %[2]d, team: 1, contacts: {median: %[3]d, sigma: 0, most: %[3]d}}
connect: {over: 8s}
activity: {%[4]s, pause: 0s}
policy: {unlimited: true}
objectives: [lost == 0, unanswered == 0]
`

// sdkPings scales the measured idle cost to real clients. An idle SDK client pings every 5 s, while the load tester's
// clients only answer the node's ping every 20 s.
const sdkPings = 4

// maxSaturated is the largest cluster that also gets a saturation test. More nodes on one machine only compete for its
// CPUs.
const maxSaturated = 3

// Run measures, fits the model and writes the tables.
func (s *sizingFlags) Run(ctx context.Context, out io.Writer) (err error) {
	if s.Runs < 1 {
		return fmt.Errorf("--runs %d: use 1 or more", s.Runs)
	}
	if s.Reports == "" {
		if s.Reports, err = os.MkdirTemp("", "rollcall-sizing-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(s.Reports)) }()
	}
	if err := os.MkdirAll(s.Reports, 0o750); err != nil {
		return err
	}
	measured := report.Measured{}
	for run := range s.Runs { // interleave the sizes, so that a slow minute affects them all alike
		if err := s.round(ctx, out, measured, run+1); err != nil {
			return err
		}
	}
	idle, err := s.play(ctx, out, "idle", "idle")
	if err != nil {
		return err
	}
	measured["idle"] = append(measured["idle"], idle)
	tables, err := sizing.Tables(medianTests(measured), sdkPings*idle.Values["server.cpu"]/float64(idle.Population.Devices))
	if err != nil {
		return err
	}
	var text strings.Builder
	text.WriteString(s.method(measured) + tables)
	noteInvalid(&text, measured, nil)
	return writePart(out, s.Into, "sizing", text.String())
}

func costName(kind string, nodes int) string { return fmt.Sprintf("%s-%d", kind, nodes) }

// round runs each test once.
func (s *sizingFlags) round(ctx context.Context, out io.Writer, into report.Measured, run int) error {
	for _, load := range [][2]string{
		{"ordinary", fmt.Sprint("kind: rate, rate: ", sizing.Rate)},
		{"saturated", fmt.Sprintf("kind: closed, in_flight: %d, until: received", sizing.InFlight)},
	} {
		for _, nodes := range sizing.Sizes {
			if load[0] == "saturated" && nodes > maxSaturated {
				break
			}
			name := costName(load[0], nodes)
			file := filepath.Join(s.Reports, name+".yaml")
			if err := os.WriteFile(file, fmt.Appendf(nil, costScenario, nodes, sizing.People, sizing.Watchers, load[1]), 0o600); err != nil {
				return err
			}
			o, err := s.play(ctx, out, file, fmt.Sprintf("%s.%d", name, run))
			if err != nil {
				return err
			}
			into[name] = append(into[name], o)
		}
	}
	return nil
}

// play returns the saved report with the given name. If there is none, it runs the scenario first.
func (s *sizingFlags) play(ctx context.Context, out io.Writer, scenario, name string) (*report.Outcome, error) {
	file := filepath.Join(s.Reports, name+".json")
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		if err := (&Figures{Scale: 1}).play(ctx, out, s.Reports, report.Measured{}, scenario); err != nil {
			return nil, err
		}
		if err := errors.Join(ctx.Err(), os.Remove(filepath.Join(s.Reports, "test.html"))); err != nil {
			return nil, err // an interrupted test is not kept
		}
		if err := os.Rename(filepath.Join(s.Reports, "test.json"), file); err != nil {
			return nil, err
		}
	}
	o, err := report.Read(file)
	if err == nil && (o.Values["lost"]+o.Values["unanswered"] > 0 || o.Values["server.cpu"] == 0) {
		err = fmt.Errorf("%s: the test lost changes, left publishes unanswered or has no CPU time of the nodes", file)
	}
	return o, err
}

func medianTests(measured report.Measured) (tests [len(sizing.Sizes)]sizing.Test) {
	const toPublish = sizing.Watchers / 1e9 // converts nanoseconds per delivery to seconds per publish
	for i, nodes := range sizing.Sizes {
		ordinary := measured[costName("ordinary", nodes)]
		tests[i] = sizing.Test{
			Nodes:     nodes,
			Ordinary:  median(ordinary, "server.cpu_per_delivery") * toPublish,
			Saturated: median(measured[costName("saturated", nodes)], "server.cpu_per_delivery") * toPublish,
			Memory:    median(ordinary, "server.memory"),
		}
	}
	return tests
}

// median returns the median of a metric over the tests, or 0 if there are none.
func median(tests []*report.Outcome, metric string) float64 {
	if len(tests) == 0 {
		return 0
	}
	var values []float64
	for _, o := range tests {
		values = append(values, o.Values[metric])
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// method returns the sentence about the machine and the method that precedes the tables.
func (s *sizingFlags) method(measured report.Measured) string {
	return fmt.Sprintf("%s, shared by nodes and load. Runs of each test, for the medians: %d. Other processes took at most %.2f CPUs.\n\n",
		target.Describe(), s.Runs, othersCPU(measured))
}
