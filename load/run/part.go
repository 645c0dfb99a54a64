package run

import (
	"context"
	"fmt"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
)

// clockSlack is the tolerated time difference between the parts of a test.
const clockSlack = time.Second

func (c *Config) isPart() bool { return c.People != nil && c.People.Part.Of > 0 }

// start returns the time at which all parts begin their load, or the zero time while there is none.
func (r *Run) start() time.Time {
	if at := r.startAt.Load(); at != nil {
		return *at
	}
	return r.cfg.StartAt
}

// awaitStart waits until all parts begin their load.
func (r *Run) awaitStart(ctx context.Context) error {
	if r.cfg.Barrier != nil {
		at, err := r.cfg.Barrier(ctx)
		if err != nil {
			return err
		}
		r.startAt.Store(&at)
	} else if late := time.Since(r.start()); late > clockSlack && !r.start().IsZero() {
		return fmt.Errorf("the people were there only %s after --start-at: name a later time, or use --workers", late.Round(time.Second))
	}
	if r.start().IsZero() {
		return nil
	}
	return pause.For(ctx, time.Until(r.start()))
}

// awaitOthers waits until the other parts have measured too. An interrupt skips the wait.
func (r *Run) awaitOthers(ctx context.Context) {
	if r.cfg.Barrier != nil {
		_, _ = r.cfg.Barrier(ctx)
	} else if r.cfg.isPart() {
		_ = pause.For(ctx, clockSlack)
	}
}

// part returns the extra data that Merge needs.
func (r *Run) part(t measure.Totals) *report.Part {
	return &report.Part{
		Part: r.cfg.People.Part, StartAt: r.start(), Duration: r.cfg.Scenario.Duration, Histograms: t.Histograms,
		Views: r.company != nil || r.crowd != nil, Ending: r.ending().pack(),
	}
}
