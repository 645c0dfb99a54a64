package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sort"
	"strings"

	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/sizing"
	"rollcall/load/target"
)

// sizingFlags holds the flags of loadtest sizing.
type sizingFlags struct {
	Scenario string `arg:"" optional:"" default:"office" help:"Name of a scenario with a steady load, or a YAML file. Default: office."`

	People  []int  `default:"10000,100000,1000000" help:"Numbers of people for whom machines are listed."`
	Users   int    `help:"People in the tests. Default: as many as keep this machine busy, and as it holds."`
	Nodes   int    `help:"Predict the use of so many nodes with both roles, instead of choosing machines."`
	Check   bool   `help:"After the prediction, play the largest number of --people on this machine, and compare."`
	Runs    int    `default:"3" help:"Runs of each test; the tables show their medians."`
	Reports string `placeholder:"DIR" help:"Directory that keeps each test's report. A test whose report is there is not run again. Default: a temporary one."`
	Into    string `placeholder:"FILE" help:"Markdown file whose part between the markers sizing:begin and sizing:end is rewritten. Default: print the tables."`
}

const (
	mostPeople      = 1_000_000_000
	mostSizingNodes = 9
)

func (f *sizingFlags) check() error {
	switch {
	case f.Runs < 1:
		return fmt.Errorf("--runs %d: use 1 or more", f.Runs)
	case len(f.People) == 0 || slices.Min(f.People) < sizing.LeastPeople || slices.Max(f.People) > mostPeople:
		return fmt.Errorf("--people: use numbers from %d to %d, without commas inside them", sizing.LeastPeople, mostPeople)
	case f.Users != 0 && f.Users < sizing.LeastPeople:
		return fmt.Errorf("--users %d: with fewer than %d, their cost cannot be told from that of the nodes", f.Users, sizing.LeastPeople)
	case f.Nodes < 0 || f.Nodes > mostSizingNodes:
		return fmt.Errorf("--nodes %d: use 1 to %d", f.Nodes, mostSizingNodes)
	}
	return nil
}

// Run measures, fits the model and writes the tables.
func (f *sizingFlags) Run(ctx context.Context, out io.Writer) (err error) {
	if err := f.check(); err != nil {
		return err
	}
	z := &sizer{sizingFlags: *f, out: out, shape: sizing.Split, played: report.Measured{}}
	if f.Nodes > 0 {
		z.shape = sizing.Shape{Stores: f.Nodes}
	}
	if z.scenario, err = load(f.Scenario); err != nil {
		return err
	}
	if err := sizing.Check(z.scenario); err != nil {
		return err
	}
	if z.Into != "" {
		if _, err := withPart(z.Into, "sizing", ""); err != nil {
			return fmt.Errorf("--into: %w", err)
		}
	}
	if z.Reports == "" {
		return z.sizeWithTemporaryReports(ctx)
	}
	if err := os.MkdirAll(z.Reports, 0o750); err != nil {
		return err
	}
	return z.size(ctx)
}

// sizeWithTemporaryReports keeps the reports only after an error, since each has taken minutes.
func (z *sizer) sizeWithTemporaryReports(ctx context.Context) (err error) {
	if z.Reports, err = os.MkdirTemp("", "rollcall-sizing-"); err != nil {
		return err
	}
	err = z.size(ctx)
	if err != nil && len(z.played) > 0 {
		_, _ = fmt.Fprintf(z.out, "The reports so far are kept. To go on with them, add --reports %s\n", z.Reports)
		return err
	}
	return errors.Join(err, os.RemoveAll(z.Reports))
}

// sizer is one run of loadtest sizing.
type sizer struct {
	sizingFlags
	out      io.Writer
	scenario *scenario.Scenario
	shape    sizing.Shape
	played   report.Measured // by the names of the tests
}

func (z *sizer) size(ctx context.Context) error {
	whole := sizing.Test{Shape: z.shape, People: slices.Max(z.People), Pace: 1}
	if z.Check && !z.fits(whole) {
		most := z.largest(whole.People, func(people int) sizing.Test { return sizing.Test{Shape: z.shape, People: people, Pace: 1} })
		return fmt.Errorf("--check: this machine cannot hold %d people of the scenario: use --people %d at most", whole.People, most.People)
	}
	busy, err := z.chooseBusy(ctx, whole.People)
	if err != nil {
		return err
	}
	costs, err := z.measure(ctx, sizing.Tests(busy)...)
	if err != nil {
		return err
	}
	model, err := sizing.Fit(busy, costs, z.scenario.Population.Pages > 0)
	if err != nil {
		return err
	}
	for run := range z.Runs {
		model.AddRun(z.costsOfRun(busy, run))
	}
	var text strings.Builder
	fmt.Fprintf(&text, "`%s` with Rollcall %s on %s, shared by nodes and load. Runs of each test, for the medians: %d. Other processes took at most %.2f CPUs.\n",
		z.scenario.Name, serve.Build().Version, target.Describe(), z.Runs, othersCPU(z.played))
	text.WriteString(model.Tables(z.People))
	noteInvalid(&text, z.played, nil)
	if err := writePart(z.out, z.Into, "sizing", text.String()); err != nil || !z.Check {
		return err
	}
	_, _ = fmt.Fprintln(z.out)
	if costs, err = z.measure(ctx, whole); err != nil {
		return err
	}
	_, err = fmt.Fprint(z.out, "\n", model.Verdict(whole, costs[whole]))
	return err
}

const (
	// trialPeople is the size of the test that shows how many people this machine can play.
	trialPeople = 2000
	// busyShare is the share of this machine's CPUs that the nodes and the load tester should use together.
	busyShare = 0.6
)

// chooseBusy returns the largest busy test that this machine plays without strain.
func (z *sizer) chooseBusy(ctx context.Context, wanted int) (sizing.Test, error) {
	busy := func(people int) sizing.Test { return sizing.Busy(z.scenario, z.shape, people, wanted) }
	if z.Users != 0 {
		return busy(z.Users), nil
	}
	trial := busy(min(trialPeople, wanted))
	o, err := z.play(ctx, trial, 1)
	if err == nil {
		_, err = sizing.CostOf(trial, []*report.Outcome{o})
	}
	if err != nil {
		return trial, err
	}
	factor := busyShare * float64(runtime.NumCPU()) / (o.Values["server.cpu"] + o.Values["tester.cpu"])
	return z.largest(int(min(float64(trial.People)*factor, float64(wanted))), busy), nil
}

// largest returns the test with the most people, in whole hundreds up to a limit, that this machine holds. If it holds none, that
// is the smallest test.
func (z *sizer) largest(limit int, test func(people int) sizing.Test) sizing.Test {
	const step = 100
	steps := sort.Search((limit-sizing.LeastPeople)/step, func(i int) bool { return !z.fits(test(sizing.LeastPeople + (i+1)*step)) })
	return test(sizing.LeastPeople + steps*step)
}

// fits reports whether this machine holds a test.
func (z *sizer) fits(t sizing.Test) bool {
	s := *z.scenario
	t.Apply(&s)
	if s.Check() != nil {
		return false
	}
	_, err := (&Options{}).people(&s)
	return err == nil
}

// measure returns the median cost of each test. It interleaves them, so that a slow minute affects them all alike.
func (z *sizer) measure(ctx context.Context, tests ...sizing.Test) (map[sizing.Test]sizing.Cost, error) {
	reports, costs := map[sizing.Test][]*report.Outcome{}, map[sizing.Test]sizing.Cost{}
	for run := range z.Runs {
		for _, t := range tests {
			o, err := z.play(ctx, t, run+1)
			if err != nil {
				return nil, err
			}
			reports[t] = append(reports[t], o)
			z.played[t.Name()] = reports[t]
			if costs[t], err = sizing.CostOf(t, reports[t]); err != nil {
				return nil, fmt.Errorf("%s: %w", z.file(t, run+1), err)
			}
		}
	}
	return costs, nil
}

// costsOfRun returns the costs in one run of the tests, which have been measured.
func (z *sizer) costsOfRun(busy sizing.Test, run int) map[sizing.Test]sizing.Cost {
	costs := map[sizing.Test]sizing.Cost{}
	for _, t := range sizing.Tests(busy) {
		costs[t], _ = sizing.CostOf(t, z.played[t.Name()][run:run+1]) // measure has checked each report
	}
	return costs
}

func (z *sizer) file(t sizing.Test, run int) string {
	return filepath.Join(z.Reports, fmt.Sprintf("%s-%s.%d.json", z.scenario.Name, t.Name(), run))
}

// play returns the kept report of a run. If there is none, it plays the test first.
func (z *sizer) play(ctx context.Context, t sizing.Test, run int) (*report.Outcome, error) {
	file := z.file(t, run)
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		variant, _ := json.Marshal(t) // it has only numbers
		_, _ = fmt.Fprintf(z.out, "%s, run %d\n", t.Name(), run)
		if err := (&Figures{Scale: 1}).play(ctx, io.Discard, z.Reports, report.Measured{}, z.Scenario, "--variant", string(variant)); err != nil {
			return nil, err
		}
		if err := os.Remove(filepath.Join(z.Reports, "test.html")); err != nil {
			return nil, err
		}
		if err := os.Rename(filepath.Join(z.Reports, "test.json"), file); err != nil {
			return nil, err
		}
	}
	o, err := report.Read(file)
	if err == nil && o.Source != cli.PlainLines(z.scenario.Source) {
		return nil, fmt.Errorf("%s is of another version of the scenario: remove it, or name other --reports", file)
	}
	return o, err
}
