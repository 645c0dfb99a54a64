package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rollcall/cmd/serve"
	"rollcall/load/report"
	"rollcall/load/target"
)

// Figures holds the flags of loadtest figures.
type Figures struct {
	Scenarios []string `arg:"" optional:"" help:"Measure only these scenarios. Default: all."`

	Into     string        `placeholder:"FILE" help:"Markdown file whose part between the markers figures:begin and figures:end is rewritten. Default: print the table."`
	Runs     int           `default:"3" help:"Runs of each test; the table shows their medians. Long tests run once."`
	Scale    float64       `default:"1" help:"Scale all tests, such as 0.1 for a tenth of the users."`
	Duration time.Duration `help:"Override the length of all loads."`
}

// figureTests lists the scenarios behind the performance table, in the order in which they run.
var figureTests = []struct {
	scenario string
	flags    []string
	floor    bool // also run the scenario against the minimal baseline server (target.ServeFloor)
	once     bool
}{
	{scenario: "fanout", floor: true},
	{scenario: "overload", floor: true},
	{scenario: "steady", flags: []string{"--duration", "6s"}, floor: true},
	{scenario: "hot-user", flags: []string{"--duration", "12s"}, once: true},
	{scenario: "reconnect"},
	{scenario: "durable"},
	{scenario: "wear", once: true},
	{scenario: "replicated"},
	{scenario: "calendars"},
	{scenario: "idle", once: true},
	{scenario: "cold-start", once: true},
	{scenario: "resync", once: true},
}

// Run measures and writes the table.
func (f *Figures) Run(ctx context.Context, out io.Writer) (err error) {
	if f.Runs < 1 {
		return fmt.Errorf("--runs %d: use 1 or more", f.Runs)
	}
	began := time.Now()
	dir, err := os.MkdirTemp("", "rollcall-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	nodes, floors := report.Measured{}, report.Measured{}
	for run := range f.Runs {
		for _, m := range figureTests {
			if m.once && run > 0 || len(f.Scenarios) > 0 && !slices.Contains(f.Scenarios, m.scenario) {
				continue
			}
			if err := f.play(ctx, out, dir, nodes, m.scenario, m.flags...); err != nil {
				return err
			}
			if m.floor {
				if err := f.play(ctx, out, dir, floors, m.scenario, append(m.flags, "--floor")...); err != nil {
					return err
				}
			}
		}
	}
	var table strings.Builder
	f.describe(&table, nodes, time.Since(began))
	writeTable := report.WriteFigures
	if f.Into != "" {
		writeTable = report.WriteFigureValues // the manual shows only the measured values, without the goals
	}
	if err := writeTable(&table, nodes, floors); err != nil {
		return err
	}
	noteInvalid(&table, nodes, floors)
	return writePart(out, f.Into, "figures", table.String())
}

// play runs one test in a new process, so that the heap of an earlier test cannot slow it down.
func (f *Figures) play(ctx context.Context, out io.Writer, dir string, into report.Measured, name string, flags ...string) error {
	program, err := self()
	if err != nil {
		return err
	}
	args := append([]string{"run", name, "--plain", "--report", filepath.Join(dir, "test"), "--scale", fmt.Sprint(f.Scale)}, flags...)
	if f.Duration > 0 {
		args = append(args, "--duration", f.Duration.String())
	}
	cmd := exec.CommandContext(ctx, program[0], append(program[1:], args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // an interrupt lets it stop its nodes
	began := time.Now()
	text, err := cmd.CombinedOutput()
	var ended *exec.ExitError
	if errors.As(err, &ended) && ended.ExitCode() == exitFailed || strings.HasSuffix(string(text), errInvalid.Error()+"\n") {
		err = nil // the table reports missed goals and invalid runs
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if err != nil {
		return fmt.Errorf("loadtest %s: %w\n%s", strings.Join(args, " "), err, text)
	}
	o, err := report.Read(filepath.Join(dir, "test.json"))
	if err != nil {
		return err
	}
	into[name] = append(into[name], o)
	_, err = fmt.Fprintf(out, "%-12s %3.0f s  %s\n", name, time.Since(began).Seconds(), strings.Join(flags, " "))
	return err
}

// describe writes the sentence about the machine and the method that precedes the table.
func (f *Figures) describe(w io.Writer, tests report.Measured, took time.Duration) {
	size := ""
	if f.Scale != 1 {
		size = fmt.Sprintf(" at %g times their size", f.Scale)
	}
	_, _ = fmt.Fprintf(w, "Rollcall %s on %s, shared by nodes and load. `make figures`: medians of %d runs, one of those that take long%s, %.0f minutes, "+
		"in which other processes took at most %.2f CPUs.\n\n",
		serve.Build().Version, target.Describe(), f.Runs, size, took.Minutes(), othersCPU(tests)) // w is a strings.Builder
}

// noteInvalid appends a note that names the scenarios in which the load tester was the bottleneck.
func noteInvalid(table *strings.Builder, nodes, floors report.Measured) {
	var names []string
	for suffix, tests := range map[string]report.Measured{"": nodes, " at the floor": floors} {
		for name, runs := range tests {
			if slices.ContainsFunc(runs, func(o *report.Outcome) bool { return !o.Valid() }) {
				names = append(names, "`"+name+"`"+suffix)
			}
		}
	}
	if slices.Sort(names); len(names) > 0 {
		fmt.Fprintf(table, "\nThe load tester was the bottleneck in runs of %s: on a machine of their own the nodes may do better.\n", strings.Join(names, ", "))
	}
}

// writePart puts table between the markers of part in the Markdown file. If file is empty, it prints the table.
func writePart(out io.Writer, file, part, table string) error {
	if file == "" {
		_, err := io.WriteString(out, "\n"+table)
		return err
	}
	changed, err := withPart(file, part, table)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(changed), 0o644) //nolint:gosec // a document for everybody
}

// withPart returns the text of a file with a table between the markers of a part.
func withPart(file, part, table string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	changed, err := report.ReplacePart(string(text), part, table)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return changed, nil
}

// othersCPU returns the most CPUs that other processes used in any of the tests.
func othersCPU(tests report.Measured) (most float64) {
	for _, runs := range tests {
		for _, o := range runs {
			most = max(most, o.Values["others.cpu"])
		}
	}
	return most
}
