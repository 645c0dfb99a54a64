package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
)

// Coordinate does for a test in parts what needs the nodes' admin listeners, and returns the merged outcome. It imports
// the pages' directory, and measures the nodes while play runs the parts elsewhere. cfg.Barrier says when their load
// begins. cfg.People and cfg.Identity are needed only for pages.
//
// play returns nil for a part that has no outcome, and then an error. The outcome is nil only if play was not called.
func Coordinate(ctx context.Context, cfg Config, play func() ([]*report.Outcome, error)) (*report.Outcome, error) {
	began := time.Now()
	r := &Run{cfg: cfg, recorder: measure.NewRecorder(began), began: began, meter: target.NewMeter(cfg.Admins, nil), company: cfg.company()}
	if err := r.importDirectory(ctx); err != nil {
		return nil, err
	}
	var stop context.CancelFunc
	r.ctx, stop = context.WithCancel(context.WithoutCancel(ctx))
	r.series.begin(r, r.ctx)
	var following sync.WaitGroup
	following.Go(r.followLoad)
	parts, err := play()
	stop()
	following.Wait()
	r.series.wait()

	o, failed := r.mergeWithNodes(parts)
	if err = errors.Join(err, failed); err != nil {
		o.Invalid = []string{unfinished(err)}
		o.Conclude()
	}
	return o, err
}

// followLoad samples the nodes at the times at which the parts begin and end their load.
func (r *Run) followLoad() {
	s := r.cfg.Scenario
	if r.awaitStart(r.ctx) != nil {
		return
	}
	end := time.Now().Add(s.Duration)
	warm := time.Now().Add(s.Warmup)
	r.enter(Load)
	r.countFromNow()
	if s.Warmup > 0 && pause.For(r.ctx, time.Until(warm)) == nil {
		r.countFromNow()
	}
	_ = pause.For(r.ctx, time.Until(end)) // a test that ends early is measured until then
	r.series.markEnd()
	r.enter(Quiet)
}

// mergeWithNodes merges the parts that have an outcome with this run's measurements of the nodes.
func (r *Run) mergeWithNodes(parts []*report.Outcome) (*report.Outcome, error) {
	s := r.cfg.Scenario
	nodes := &report.Outcome{Values: map[string]float64{}, Load: r.series.totals.Seconds, Series: r.timedSeries(), Part: &report.Part{}}
	r.server(nodes)
	delete(nodes.Values, "tester.cpu")
	delete(nodes.Values, "tester.memory")
	present := slices.DeleteFunc(slices.Clone(parts), func(o *report.Outcome) bool { return o == nil })
	var o *report.Outcome
	var err error
	if len(present) > 0 {
		o, err = merge(present, nodes, len(present) == len(parts))
	}
	if o == nil {
		return &report.Outcome{Format: report.Format, Scenario: s.Name, About: s.About, Source: s.Source, Seed: s.Seed, Began: r.began}, err
	}
	o.Notes = append(o.Notes, r.metricsNotes()...)
	if s.Activity.Kind == scenario.KindClosed && o.Bottleneck != nil && o.Bottleneck.Kind == report.LimitUnknown {
		u := r.utilisation(o)
		u.tester, u.machine = 0, 0 // the parts have found that they were not the limit
		o.Bottleneck = &report.Bottleneck{Kind: u.kind(), Evidence: cmp.Or(u.nodes(), o.Bottleneck.Evidence)}
	}
	return o, nil
}

func unfinished(err error) string {
	return fmt.Sprintf("The test did not come to its end (%s): what was under way was not waited for.", err)
}
