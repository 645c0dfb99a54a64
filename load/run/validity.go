package run

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/population"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// timerTick is how often the load tester measures its own lateness.
const timerTick = 10 * time.Millisecond

// timeSelf measures how late the load tester is, whatever the nodes do. Every tick counts
// from when it was due, also those that fall into a stall.
func (r *Run) timeSelf(ctx context.Context) {
	for due := time.Now(); pause.For(ctx, time.Until(due)) == nil; {
		runtime.Gosched() // a timer's goroutine jumps the queue in which readers wait
		loading := Phase(r.phase.Load()) == Load
		for now := time.Now(); !due.After(now); due = due.Add(timerTick) {
			if loading || r.moment(due) < moment(r.loadEnded.Load()) {
				r.recorder.Record(measure.Timer, 0, now.Sub(due))
			}
		}
	}
}

const (
	// overwhelmed is the mean lateness at which the load is no longer the scenario's.
	overwhelmed = 500 * time.Millisecond
	// handovers is how often a change may wait for the load tester: when it is due, when it
	// is sent, and when it is read.
	handovers = 3
	moreCPU   = "Give it more CPU, a machine of its own, or several (--part)."
)

// invalidity is why the figures of a finished run say nothing of the nodes; empty: they do.
func invalidity(o *report.Outcome, s *scenario.Scenario) string {
	switch {
	case o.Values["connected"] == 0:
		return "The test was not carried out: no device became ready."
	case o.Values["published"]+o.Values["unanswered"] == 0 && s.Activity.Kind != population.KindNone:
		return "The test was not carried out: nobody published during the load."
	case o.Bottleneck != nil && o.Bottleneck.Kind == report.LimitTester:
		return "The load tester was the bottleneck: the nodes may bear more. " + moreCPU
	}
	if evidence := testerAtFault(o, s.Objectives); evidence != "" {
		return "The load tester was the bottleneck. " + evidence + " " + moreCPU
	}
	return ""
}

// testerAtFault says how the load tester's lateness has decided a run; empty: it has not.
// In an open loop lateness only adds to latencies: an objective that holds in spite of it holds.
func testerAtFault(o *report.Outcome, objectives []scenario.Objective) (evidence string) {
	if late := max(o.Values["timer.mean"], o.Values["lag.mean"]); late > float64(overwhelmed) {
		return fmt.Sprintf("It was %s late on average.", rounded(late))
	}
	for _, x := range objectives {
		v, measured := o.Values[x.Metric]
		if measured && x.Holds(v) || x.OfLimit() {
			continue
		}
		name, quantile, _ := strings.Cut(x.Metric, ".")
		late, bars := o.Values["timer."+quantile], o.Bars[name]
		// Lateness is no excuse where even the fastest sample misses.
		if late <= float64(lagging) || len(bars) == 0 || !x.Holds(max(v-handovers*late, bars[0].To)) {
			return ""
		}
		evidence = fmt.Sprintf("Its own timer was %s late (%s), enough to break %s.", rounded(late), quantile, x.Text)
	}
	return evidence
}

func rounded(ns float64) time.Duration { return time.Duration(ns).Round(100 * time.Microsecond) }
