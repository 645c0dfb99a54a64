package run

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/population"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// ramp is the steps of a rising rate so far.
type ramp struct {
	steps  []report.Step
	held   *report.Outcome // of the last step that held; nil: none did
	broken *report.Outcome // of the step that ended it; nil: none did
}

// climb plays one step after another until an objective breaks.
func (r *Run) climb(ctx context.Context) error {
	s := r.cfg.Scenario
	objectives := slices.DeleteFunc(slices.Clone(s.Objectives), scenario.Objective.OfLimit)
	for rate, events := range r.cfg.People.Steps(s.Activity, s.Duration) {
		if err := r.step(ctx, events); err != nil {
			return err
		}
		o := r.figures(true)
		verdicts(o, objectives)
		step := report.Step{Rate: rate, Values: maps.Clone(o.Values), Missed: o.Missed()}
		if evidence := testerAtFault(o, objectives); evidence != "" {
			o.Bottleneck = &report.Bottleneck{Kind: report.LimitTester, Evidence: evidence + " " + o.Bottleneck.Evidence}
			step.Missed = append(step.Missed, "the load tester was late")
		}
		r.ramp.steps = append(r.ramp.steps, step)
		if len(step.Missed) > 0 {
			r.ramp.broken = o
			break
		}
		o.Values["limit.rate"], o.Bottleneck, r.ramp.held = rate, nil, o
	}
	return nil
}

// step is a load of its own: what it leaves under way is waited for, and counts for it.
func (r *Run) step(ctx context.Context, events iter.Seq[population.Event]) error {
	r.startCounting()
	r.enter(Load)
	began := time.Now()
	r.drive(ctx, began, events)
	err := pause.For(ctx, time.Until(began.Add(r.cfg.Scenario.Activity.Step)))
	r.series.markEnd()
	r.enter(Quiet)
	if err != nil {
		return err
	}
	return r.settle(ctx)
}

// result has the figures of the last step that held, and the bottleneck of the next.
func (p *ramp) result() *report.Outcome {
	o := p.held
	if o == nil {
		o = p.broken
	}
	if o.Steps = p.steps; p.broken != nil {
		o.Bottleneck = p.broken.Bottleneck
	}
	return o
}
