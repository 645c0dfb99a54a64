package commands

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"rollcall/load/report"
)

// Compare holds the flags of loadtest compare.
type Compare struct {
	Before    string `arg:"" help:"JSON of the earlier test; for several runs a directory, or a pattern in quotes."`
	After     string `arg:"" help:"The same for the later test."`
	FailAbove string `placeholder:"20%" help:"End with status 1 when a figure is worse by more than this, and by more than noise."`
}

// Run prints the differences between the two tests.
func (c *Compare) Run(out io.Writer) error {
	a, err := readOutcomes(c.Before)
	if err != nil {
		return err
	}
	b, err := readOutcomes(c.After)
	if err != nil {
		return err
	}
	if err := printRunComparison(out, a, b); err != nil || c.FailAbove == "" {
		return err
	}
	return c.gate(out, a, b)
}

// gateRuns is the minimum number of runs per side for --fail-above. With fewer, almost any change would pass as noise.
const gateRuns = 3

func (c *Compare) gate(out io.Writer, a, b []*report.Outcome) error {
	digits, isPercent := strings.CutSuffix(strings.ReplaceAll(c.FailAbove, " ", ""), "%")
	percent, err := strconv.ParseFloat(digits, 64)
	switch {
	case err != nil || !isPercent || !(percent >= 0):
		return fmt.Errorf("--fail-above %q is not a percentage such as 20%%", c.FailAbove)
	case len(a) < gateRuns || len(b) < gateRuns:
		return fmt.Errorf("--fail-above needs %d runs or more on each side, not %d and %d", gateRuns, len(a), len(b))
	case slices.ContainsFunc(slices.Concat(a, b), func(o *report.Outcome) bool { return !o.Valid() || !o.SameLoad(a[0]) }):
		return errors.New("--fail-above needs valid runs of one scenario and size")
	}
	for _, d := range report.CompareRuns(a, b) {
		if d.HadBefore != d.HasAfter {
			_, _ = fmt.Fprintf(out, "? %s is not judged, because a run has not measured it\n", d.Metric)
		}
		if d.WorseBy(percent / 100) {
			_, _ = fmt.Fprintf(out, "✗ %s is worse by more than %g %%\n", d.Metric, percent) // best effort: the exit status reports the failure too
			err = errFailed
		}
	}
	return err
}
