package run

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// load runs the load phase: it plays the scheduled events, the closed loop and the faults until the scenario's duration
// is over.
func (r *Run) load(ctx context.Context, logins, events iter.Seq[scenario.Event]) error {
	s := r.cfg.Scenario
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, s.Duration, errOver)
	defer cancel()
	parts := []func(){
		func() { r.drive(ctx, began, events) },
		func() { r.drive(ctx, began, r.cfg.People.ProductEvents(s.Phones, s.Backend, s.Duration)) },
	}
	if s.Connect.Measured {
		parts = append(parts, func() { r.drive(ctx, began, logins) })
	}
	if s.Activity.Kind == scenario.KindClosed {
		parts = append(parts, func() { r.closed.play(ctx, s.Activity) })
	}
	if s.Warmup > 0 {
		parts = append(parts, func() {
			if pause.For(ctx, s.Warmup) == nil {
				r.countFromNow()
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

// isOver reports whether the load's context ended because the scenario's duration is over.
func isOver(ctx context.Context) bool {
	return context.Cause(ctx) == errOver //nolint:errorlint // it is this very value or another reason
}

var errOver = errors.New("the load's time is over")

// drive performs each event at its due time, which is an offset from the given start.
func (r *Run) drive(ctx context.Context, began time.Time, events iter.Seq[scenario.Event]) {
	for e := range events {
		due := began.Add(e.At)
		if wait := time.Until(due); wait > 0 {
			if pause.For(ctx, wait) != nil {
				return
			}
		} else if ctx.Err() != nil {
			return
		}
		if e.Action == scenario.Login && r.arriving != nil {
			if !r.arrive(ctx, e) {
				return
			}
			continue
		}
		r.recorder.Record(measure.Lag, 0, time.Since(due))
		r.do(e, due)
	}
}

// arrive logs in a user's devices, each as soon as a slot in r.arriving is free. It returns false if no slot becomes
// free in time or ctx ends.
func (r *Run) arrive(ctx context.Context, e scenario.Event) bool {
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

func (r *Run) do(e scenario.Event, due time.Time) {
	from, to := r.cfg.People.Of(e.User)
	switch e.Action {
	case scenario.Login:
		for d := from; d < to; d++ {
			r.clients[d].login(due, e.State)
		}
	case scenario.Publish:
		r.clients[from].publish(measure.Publish{Due: due, State: e.State})
	case scenario.Drop:
		if r.cfg.Scenario.Returns(e.At + e.Away) {
			r.clients[e.Device].drop(due.Add(e.Away))
		} else {
			r.clients[e.Device].vanish()
		}
	case scenario.Logout:
		for d := from; d < to; d++ {
			r.clients[d].logout()
		}
	case scenario.ToBackground:
		r.clients[e.Device].toBackground(due, e.Cold)
	case scenario.ToForeground:
		r.clients[e.Device].toForeground(due)
	case scenario.Read, scenario.ReadDevices, scenario.StartCall, scenario.EndCall:
		r.application.request(e.Action, e.User, due)
	}
}

// reportInput makes each device that has a state report user input once per Activity.InputEvery, spread evenly over that interval.
func (r *Run) reportInput(ctx context.Context) {
	every, began := r.cfg.Scenario.Activity.InputEvery, time.Now()
	for done := 0; every > 0 && pause.For(ctx, wheelTick) == nil; {
		for due := int(float64(len(r.clients)) * float64(time.Since(began)) / float64(every)); done < due; done++ {
			c := &r.clients[done%len(r.clients)]
			c.mu.Lock()
			c.input()
			c.mu.Unlock()
		}
	}
}

// input reports user input. If no node confirms it, the device repeats it on its next connection, or its user would
// fade to idle. c.mu must be held.
func (c *client) input() {
	if !c.inUse() {
		return
	}
	c.usedAt, c.inputOwed = c.run.moment(time.Now()), c.wasReady
	if c.stage == ready && (c.publishes() || c.phone != nil) && c.slow != stopped {
		c.transport.active()
	}
}

// connect dials for the devices queued in r.dials until the run ends.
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

// acknowledge sends the acknowledgements, retries and pings whose timers have fired, until the run ends.
func (r *Run) acknowledge() {
	for {
		select {
		case c := <-r.acks:
			c.acknowledge(time.Now())
		case p := <-r.retries:
			p.do()
		case p := <-r.pingers:
			p.check(time.Now())
		case <-r.ctx.Done():
			return
		}
	}
}

// closedLoop keeps a fixed number of publishes in flight, at most one per user. A publish ends with its response or, if
// the scenario asks for it, when every watching device has also received the change.
type closedLoop struct {
	run      *Run
	slots    chan struct{}  // semaphore: one slot per publish in flight
	awaits   []atomic.Int32 // per user: responses and deliveries still expected
	watchers []int32        // per user: number of watching devices; nil if deliveries are not awaited
	paused   time.Duration  // total time spent waiting until a user was allowed to publish again
}

func newClosedLoop(r *Run, a scenario.Activity) *closedLoop {
	l := &closedLoop{run: r}
	if a.Kind != scenario.KindClosed {
		return l
	}
	from, to := r.cfg.People.Part.Range(a.InFlight)
	l.slots, l.awaits = make(chan struct{}, max(to-from, 1)), make([]atomic.Int32, r.cfg.People.Config.Users)
	if a.Until == scenario.UntilReceived {
		l.watchers = r.cfg.People.Observers()
	}
	return l
}

// play publishes until ctx ends. Users take turns. The loop waits for a user whose pause is not over yet, and skips a
// user whose publish is still in flight.
func (l *closedLoop) play(ctx context.Context, a scenario.Activity) {
	turns := l.run.cfg.People.Turns(a)
	last, count := make([]time.Time, len(l.awaits)), make([]int, len(l.awaits))
	for n := 0; len(turns) > 0; n++ {
		u := turns[n%len(turns)]
		if l.awaits[u].Load() > 0 {
			if n%len(turns) == 0 && pause.For(ctx, time.Millisecond) != nil { // do not spin if every user has a publish in flight
				return
			}
			continue
		}
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		if wait := time.Until(last[u].Add(a.Pause)); wait > 0 {
			l.paused += wait
			if pause.For(ctx, wait) != nil {
				return
			}
		}
		last[u] = time.Now()
		l.begin(int32(u), measure.Publish{Due: last[u], State: scenario.Alternating(count[u]), ClosedLoop: true})
		count[u]++
	}
}

func (l *closedLoop) begin(user int32, p measure.Publish) {
	awaits := int32(1)
	if l.watchers != nil {
		awaits += l.watchers[user]
	}
	l.awaits[user].Store(awaits)
	from, _ := l.run.cfg.People.Of(user)
	if !l.run.clients[from].publish(p) {
		l.failed(user, p)
	}
}

// answered records that a node has acknowledged a publish.
func (l *closedLoop) answered(user int32, p measure.Publish) {
	if p.ClosedLoop {
		l.arrived(user)
	}
}

// received records that one device has received a change of the user.
func (l *closedLoop) received(user int32) {
	if l.watchers != nil {
		l.arrived(user)
	}
}

// arrived counts one expected response or delivery for the user. The last one frees the publish's slot.
func (l *closedLoop) arrived(user int32) {
	for {
		n := l.awaits[user].Load()
		if n == 0 {
			return // the change was not caused by a publish of this loop
		}
		if l.awaits[user].CompareAndSwap(n, n-1) {
			if n == 1 {
				<-l.slots
			}
			return
		}
	}
}

// failed frees the slot of a publish that was refused or abandoned.
func (l *closedLoop) failed(user int32, p measure.Publish) {
	if p.ClosedLoop && l.awaits[user].Swap(0) > 0 {
		<-l.slots
	}
}

// ramp holds the results of a test whose publish rate rises in steps.
type ramp struct {
	steps  []report.Step
	held   *report.Outcome // outcome of the last step that met the objectives, or nil
	broken *report.Outcome // outcome of the step that missed an objective, or nil
}

// climb plays one step of the ramp after another until a step misses an objective.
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

// step plays one step of the ramp and then waits for its outstanding deliveries, which count towards this step.
func (r *Run) step(ctx context.Context, events iter.Seq[scenario.Event]) error {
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

// result returns the figures of the ramp's last step that met the objectives, and the failed step's bottleneck and losses.
func (p *ramp) result() *report.Outcome {
	o := p.held
	if o == nil {
		o = p.broken
	}
	if o.Steps = p.steps; p.broken != nil {
		o.Bottleneck, o.Losses = p.broken.Bottleneck, p.broken.Losses
	}
	return o
}
