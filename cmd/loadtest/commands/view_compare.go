package commands

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"rollcall/load/report"
)

// printComparison writes how two tests differ, metric by metric.
func printComparison(w io.Writer, a, b *report.Outcome) error {
	return printRunComparison(w, []*report.Outcome{a}, []*report.Outcome{b})
}

// printRunComparison writes how two sets of runs differ, and whether that is more than noise.
func printRunComparison(w io.Writer, a, b []*report.Outcome) error {
	var out strings.Builder
	var notes []string
	same := true
	for _, x := range a {
		for _, y := range b {
			notes = append(notes, report.Unlike(x, y)...)
			same = same && x.SameLoad(y)
		}
	}
	slices.Sort(notes)
	for _, note := range slices.Compact(notes) {
		fmt.Fprintf(&out, "careful: %s\n", note)
	}
	fmt.Fprintf(&out, "%-26s %14s %14s %9s\n", "", "before", "after", "change")
	for _, d := range report.CompareRuns(a, b) {
		word := ""
		if same { // with different loads, "better" and "worse" mean nothing
			word = judgement(d)
		}
		fmt.Fprintf(&out, "%-26s %14s %14s %9s %s\n", d.Metric, cell(d.Metric, d.Before, d.HadBefore), cell(d.Metric, d.After, d.HasAfter),
			d.Change(), word)
	}
	if len(a) > 1 && len(b) > 1 {
		fmt.Fprintf(&out, "\nMedians of %d and %d runs. noise: the runs of a side scatter too much to tell.\n", len(a), len(b))
	} else {
		out.WriteString("\nA single run cannot tell a change from noise: name a directory with three or more for each side.\n")
	}
	_, err := io.WriteString(w, out.String())
	return err
}

func judgement(d report.Difference) string {
	switch {
	case d.Significant:
		return d.Judgement()
	case d.Tested && d.Before != d.After:
		return "noise"
	case d.Judgement() != "":
		return "perhaps " + d.Judgement()
	}
	return ""
}

func cell(metric string, v float64, ok bool) string {
	if !ok {
		return report.NotMeasured
	}
	return formatValue(metric, v)
}
