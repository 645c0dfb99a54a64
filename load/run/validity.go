package run

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/socket"
)

// timerTick is how often the load tester measures its own lateness.
const timerTick = 10 * time.Millisecond

// timeSelf measures how late the load tester's own timers fire, independently of the nodes. Ticks missed during a stall
// are recorded too, each from its due time.
func (r *Run) timeSelf(ctx context.Context) {
	for due := time.Now(); pause.For(ctx, time.Until(due)) == nil; {
		runtime.Gosched() // a goroutine woken by a timer runs first; yield to queue up as the readers do
		loading := Phase(r.phase.Load()) == Load
		for now := time.Now(); !due.After(now); due = due.Add(timerTick) {
			if loading || r.moment(due) < moment(r.loadEnded.Load()) {
				r.recorder.Record(measure.Timer, 0, now.Sub(due))
			}
		}
	}
}

const (
	// overwhelmed is the mean delay above which the load tester no longer produces the scenario's load.
	overwhelmed = 500 * time.Millisecond
	// handovers is how often the load tester's own delay can add to one latency: when a change is due, sent and read.
	handovers = 3
	moreCPU   = "Give it more CPU, a machine of its own, or several (--workers)."
)

// invalidity returns the reason why a finished run's figures cannot be trusted, or "" if they can.
func invalidity(o *report.Outcome, s *scenario.Scenario) string {
	switch {
	case o.Values["connected"] == 0:
		return "The test was not carried out: no device became ready."
	case o.Values["published"]+o.Values["backgrounds"]+o.Values["unanswered"] == 0 && s.Activity.Kind != scenario.KindNone:
		return "The test was not carried out: nobody published during the load."
	case o.Bottleneck != nil && o.Bottleneck.Kind == report.LimitTester:
		return "The load tester was the bottleneck: the nodes may bear more. " + moreCPU
	}
	if evidence := testerAtFault(o, s.Objectives); evidence != "" {
		return "The load tester was the bottleneck. " + evidence + " " + moreCPU
	}
	return ""
}

// testerAtFault returns evidence that the load tester's own delays made the run fail, or "" if they did not. At a fixed
// publish rate such delays only add to latencies, so an objective that is met despite them is really met.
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
		// The delay does not explain a miss if even the fastest sample misses the objective.
		if late <= float64(lagging) || len(bars) == 0 || !x.Holds(max(v-handovers*late, bars[0].To)) {
			return ""
		}
		evidence = fmt.Sprintf("Its own timer was %s late (%s), enough to break %s.", rounded(late), quantile, x.Text)
	}
	return evidence
}

func rounded(ns float64) time.Duration { return time.Duration(ns).Round(100 * time.Microsecond) }

// utilisation describes how busy each resource was during a load. Shares range from 0 to 1, and times are means in
// nanoseconds.
type utilisation struct {
	tester  float64 // share of its CPUs that the load tester used
	late    float64 // delay of the load tester's timer
	machine float64 // share of the machine's CPUs in use, if the nodes run on this machine
	metered bool    // the nodes' metrics were read
	node    float64 // share of its CPUs that the busiest node used
	store   float64 // share of the time that the busiest store spent writing
	batch   float64 // duration of one write of the busiest store
	inside  float64 // time from a publish's arrival at a node to its commit
	acked   float64
	limited int64 // publishes refused by a quota
}

// utilisation computes the utilisation during the load that has just ended. r.series.mu must be held.
func (r *Run) utilisation(o *report.Outcome) utilisation {
	s, seconds := &r.series, max(o.Load, 1e-3)
	u := utilisation{
		tester: o.Values["tester.cpu"] / float64(runtime.GOMAXPROCS(0)), late: o.Values["timer.mean"], acked: o.Values["acked.mean"],
		limited: r.recorder.Codes()["publish_rate"],
	}
	if slices.ContainsFunc(r.cfg.Targets, socket.Target.Loopback) {
		u.machine = s.used[1].less(s.used[0]).machine / seconds / float64(runtime.NumCPU())
	}
	each, sum, err := usageBetween(s.from, s.to)
	if err != nil {
		return u
	}
	u.metered = true
	u.inside = sum.CommitSeconds / max(sum.Commits, 1) * float64(time.Second)
	for _, node := range each {
		if node.CPUs > 0 {
			u.node = max(u.node, node.CPU/seconds/node.CPUs)
		}
		if busy := node.StoreSeconds / seconds; busy > u.store {
			u.store, u.batch = busy, storeBatch(node)
		}
	}
	return u
}

const (
	// saturated is the utilisation at which a resource counts as being at its limit.
	saturated = 0.85
	// starved is the mean delay at which the load tester, not the nodes, sets the pace of a closed loop.
	starved = 10 * time.Millisecond
	// distant is the mean time outside the nodes above which the network counts as the bottleneck.
	distant = 20 * time.Millisecond
)

// kind returns the resource that limited the load. The order of the cases matters: a lack of CPU also slows the store.
func (u utilisation) kind() string {
	switch outside := u.acked - u.inside; {
	case u.tester >= saturated || u.late > float64(starved):
		return report.LimitTester
	case u.node >= saturated || u.machine >= saturated:
		return report.LimitCPU
	case u.limited > 0:
		return report.LimitQuota
	case !u.metered:
		return report.LimitUnknown
	case u.inside > 0 && outside > float64(distant) && outside > 2*u.inside:
		return report.LimitNetwork
	case u.store >= saturated:
		return report.LimitDisk
	}
	return report.LimitNeither
}

// nodes describes the nodes' utilisation, or returns "" if it was not measured.
func (u utilisation) nodes() string {
	if !u.metered {
		return ""
	}
	return fmt.Sprintf("The busiest node used %.0f %% of its CPUs; the busiest store wrote %.0f %% of the time, %s a write."+
		" An answer took %s, of which %s inside the nodes.", 100*u.node, 100*u.store, rounded(u.batch), rounded(u.acked), rounded(u.inside))
}

func (u utilisation) bottleneck() *report.Bottleneck {
	text := fmt.Sprintf("The load tester used %.0f %% of its CPUs, and its timer was %s late on average.", 100*u.tester, rounded(u.late))
	if u.tester == 0 { // it is known only on Linux
		text = fmt.Sprintf("The load tester's timer was %s late on average.", rounded(u.late))
	}
	if u.metered {
		text += " " + u.nodes()
	} else {
		text += " The nodes were not measured: that takes --admin, and their metrics at both ends of the load."
	}
	if u.machine > 0 {
		text += fmt.Sprintf(" The machine that they share was %.0f %% busy.", 100*min(u.machine, 1))
	}
	if u.limited > 0 {
		text += fmt.Sprintf(" %d publishes were over a quota: take more people.", u.limited)
	}
	return &report.Bottleneck{Kind: u.kind(), Evidence: text}
}
