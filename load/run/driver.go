package run

import (
	"context"
	"iter"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/population"
)

// load is the load itself: events as they are due, or a closed loop beside them.
func (r *Run) load(ctx context.Context, logins, events iter.Seq[population.Event]) error {
	s := r.cfg.Scenario
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, s.Duration, errOver)
	defer cancel()
	parts := []func(){func() { r.drive(ctx, began, events) }}
	if s.Connect.Measured {
		parts = append(parts, func() { r.drive(ctx, began, logins) })
	}
	if s.Activity.Kind == population.KindClosed {
		parts = append(parts, func() { r.closed.play(ctx, s.Activity) })
	}
	if s.Warmup > 0 {
		parts = append(parts, func() {
			if pause.For(ctx, s.Warmup) == nil {
				r.startCounting()
			}
		})
	}
	if end := s.Activity.SurgeEnd(); end > 0 {
		parts = append(parts, func() {
			if pause.For(ctx, time.Until(began.Add(end))) == nil {
				r.faults.endSurge(began.Add(end))
			}
		})
	}
	for _, f := range s.Faults {
		parts = append(parts, func() { r.faults.play(ctx, began, f) })
	}
	done := make(chan struct{}, len(parts))
	for _, part := range parts {
		go func() { // waited for below
			part()
			done <- struct{}{}
		}()
	}
	<-ctx.Done()
	for range parts {
		<-done
	}
	if !isOver(ctx) {
		return context.Cause(ctx)
	}
	return nil
}

// isOver is whether a load's context has ended because its time is over.
func isOver(ctx context.Context) bool {
	return context.Cause(ctx) == errOver //nolint:errorlint // it is this very value or another reason
}

type over struct{}

func (over) Error() string { return "the load's time is over" }

var errOver error = over{}

// drive does what is due when it is due, counting from began.
func (r *Run) drive(ctx context.Context, began time.Time, events iter.Seq[population.Event]) {
	for e := range events {
		due := began.Add(e.At)
		if wait := time.Until(due); wait > 0 {
			if pause.For(ctx, wait) != nil {
				return
			}
		} else if ctx.Err() != nil {
			return
		}
		if e.Action == population.Login && r.arriving != nil {
			if !r.arrive(ctx, e) {
				return
			}
			continue
		}
		r.recorder.Record(measure.Lag, 0, time.Since(due))
		r.do(e, due)
	}
}

// arrive lets a user's devices come, each when there is room for one more. False: none
// of those on their way arrives any more, or ctx has ended.
func (r *Run) arrive(ctx context.Context, e population.Event) bool {
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	from, to := r.cfg.People.Of(e.User)
	for d := from; d < to; d++ {
		select {
		case r.arriving <- struct{}{}:
		case <-ctx.Done():
			return false
		}
		if !r.clients[d].login(time.Now(), e.State) {
			<-r.arriving
		}
	}
	return true
}

func (r *Run) do(e population.Event, due time.Time) {
	from, to := r.cfg.People.Of(e.User)
	switch e.Action {
	case population.Login:
		for d := from; d < to; d++ {
			r.clients[d].login(due, e.State)
		}
	case population.Publish:
		r.clients[from].publish(measure.Publish{Due: due, State: e.State})
	case population.Drop:
		r.clients[e.Device].drop(due.Add(e.Away))
	case population.Logout:
		for d := from; d < to; d++ {
			r.clients[d].logout()
		}
	}
}

// reportInput has the desktops say in turn that somebody uses them.
func (r *Run) reportInput(ctx context.Context) {
	every, began := r.cfg.Scenario.Activity.InputEvery, time.Now()
	for done := 0; every > 0 && pause.For(ctx, wheelTick) == nil; {
		for due := int(float64(len(r.clients)) * float64(time.Since(began)) / float64(every)); done < due; done++ {
			c := &r.clients[done%len(r.clients)]
			c.mu.Lock()
			if c.stage == ready && c.publishes() && c.slow != stopped {
				c.transport.active()
			}
			c.mu.Unlock()
		}
	}
}

// connect makes connections for the devices in the queue.
func (r *Run) connect() {
	for {
		select {
		case c := <-r.dials:
			c.dial(r.ctx)
		case <-r.ctx.Done():
			return
		}
	}
}

// acknowledge sends what has waited long enough.
func (r *Run) acknowledge() {
	for {
		select {
		case c := <-r.acks:
			c.acknowledge(time.Now())
		case p := <-r.retries:
			p.do()
		case <-r.ctx.Done():
			return
		}
	}
}
