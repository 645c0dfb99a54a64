package commands

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/scenario"
)

// CoordinatorConfig describes a coordinator.
type CoordinatorConfig struct {
	Secret, Version string
	Workers         int
	Say             func(format string, args ...any) // is called from any goroutine, until Gather has returned
}

// staleMoments is after how many missing reports the live view stops counting a worker's devices as connected.
const staleMoments = 3

// stopTime is how long the workers have for their outcomes after the test was stopped.
const stopTime = time.Minute

// Coordinator starts the workers together and collects what they measure. It is safe for concurrent use.
type Coordinator struct {
	config   CoordinatorConfig
	listener net.Listener
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced after each change of the following fields
	workers  []*worker
	complete bool      // all have attached, so the list no longer changes
	arrivals int       // at the present barrier
	startAt  time.Time // zero until the first barrier has opened
	failure  error     // the first reason why the test cannot go on
}

// worker is the coordinator's record of a worker. Coordinator.mu guards all but its link.
type worker struct {
	name     string
	link     *link
	last     run.Progress
	lastAt   time.Time
	unseen   []report.Moment // since the last call of Combine
	outcome  *report.Outcome
	problem  error
	finished bool
}

// serveWorkers accepts workers on l until Close is called.
func serveWorkers(l net.Listener, c CoordinatorConfig) (*Coordinator, error) {
	config, err := secured(c.Secret)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	co := &Coordinator{config: c, listener: l, cancel: cancel, changed: make(chan struct{})}
	co.running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			co.running.Go(func() { co.serve(ctx, newLink(tls.Server(conn, config))) })
		}
	})
	return co, nil
}

// Close ends all connections.
func (c *Coordinator) Close() {
	_ = c.listener.Close() // nothing was written to it
	c.cancel()
	c.running.Wait()
}

func (c *Coordinator) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	close(c.changed)
	c.changed = make(chan struct{})
}

// await returns once the condition holds, which it checks with c.mu held, or with the cause of ctx.
func (c *Coordinator) await(ctx context.Context, condition func() bool) error {
	for {
		c.mu.Lock()
		holds, changed := condition(), c.changed
		c.mu.Unlock()
		if holds {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (c *Coordinator) serve(ctx context.Context, l *link) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, l.close)
	m, err := l.receive()
	if err != nil || m.Hello == nil {
		return // a stranger; a worker with another secret has been told by TLS
	}
	host, _, _ := net.SplitHostPort(l.conn.RemoteAddr().String())
	w := &worker{name: fmt.Sprintf("%.64s (%s)", m.Hello.Name, host), link: l}
	if c.update(func() { err = c.admit(w, m.Hello.Version) }); err != nil {
		_ = l.send(message{Stop: "the coordinator refuses this worker: " + err.Error()}) // it notices the end in any case
		_, _ = l.receive()                                                               // closing at once might discard the reason
		return
	}
	c.running.Go(func() { l.beat(ctx) })
	for m.Outcome == nil && err == nil {
		if m, err = l.receive(); err == nil {
			c.update(func() { c.handle(w, m) })
		}
	}
	if err == nil && l.send(message{Stop: received}) == nil {
		for _, err := l.receive(); err == nil; _, err = l.receive() { // the worker closes first
		}
	}
	c.update(func() { c.lose(w, err) })
}

func (c *Coordinator) admit(w *worker, version string) error {
	switch {
	case version != c.config.Version:
		return fmt.Errorf("it has version %s, and the coordinator %s", version, c.config.Version)
	case c.complete:
		return fmt.Errorf("the test has its %d workers", c.config.Workers)
	}
	c.workers = append(c.workers, w)
	c.complete = len(c.workers) == c.config.Workers
	c.config.Say("worker %s has attached: %d of %d", w.name, len(c.workers), c.config.Workers)
	for i := 0; c.complete && i < len(c.workers); i++ {
		c.workers[i].name += fmt.Sprintf(" of part %d", i+1)
	}
	return nil
}

func (c *Coordinator) handle(w *worker, m message) {
	switch {
	case m.Progress != nil:
		w.last, w.lastAt, w.unseen = *m.Progress, time.Now(), append(w.unseen, m.Progress.Moment)
	case m.Stop != "":
		c.fail(w, fmt.Errorf("worker %s has stopped: %s", w.name, m.Stop))
	case m.Outcome != nil:
		w.outcome, w.finished = m.Outcome, true
	case m.Arrived:
		if c.arrivals++; c.arrivals == len(c.workers) {
			at := time.Now().Add(startDelay).Round(0)
			c.arrivals, c.startAt = 0, cmp.Or(c.startAt, at)
			c.tellAll(message{GoOn: at})
		}
	}
}

// lose records the end of a worker's connection. err is nil if its outcome has arrived.
func (c *Coordinator) lose(w *worker, err error) {
	switch w.finished = true; {
	case err == nil:
	case c.complete:
		c.fail(w, fmt.Errorf("worker %s was lost: %w", w.name, err))
		w.last.Connected, w.last.Waiting = 0, 0
	default:
		c.workers = slices.DeleteFunc(c.workers, func(other *worker) bool { return other == w })
		c.config.Say("worker %s has left, and another can take its place: %v", w.name, err)
	}
}

func (c *Coordinator) fail(w *worker, err error) {
	w.problem, c.failure = cmp.Or(w.problem, err), cmp.Or(c.failure, err)
}

// tellAll does not wait, so a worker that hangs delays no other. c.mu must be held.
func (c *Coordinator) tellAll(m message) {
	for _, w := range c.workers {
		c.running.Go(func() { _ = w.link.send(m) }) // the reader notices a failure
	}
}

// Gather waits until all workers have attached.
func (c *Coordinator) Gather(ctx context.Context) error {
	return c.await(ctx, func() bool { return c.complete })
}

// Started implements run.Config.Barrier for the coordinator, which only waits for the workers.
func (c *Coordinator) Started(ctx context.Context) (at time.Time, err error) {
	err = c.await(ctx, func() bool {
		at = c.startAt
		return !at.IsZero()
	})
	return at, err
}

// Play gives each worker its part of the plan, after Gather. It returns the parts' outcomes, with nil for a worker that gave
// none, and the reason why the test has ended early, if it has.
func (c *Coordinator) Play(ctx context.Context, plan any) ([]*report.Outcome, error) {
	text, err := json.Marshal(plan)
	if err != nil {
		return nil, err
	}
	for i, w := range c.workers {
		_ = w.link.send(message{Plan: text, Part: scenario.Part{Number: i + 1, Of: len(c.workers)}}) // the reader notices a failure
	}
	finished := func() bool { return !slices.ContainsFunc(c.workers, func(w *worker) bool { return !w.finished }) }
	interrupted := c.await(ctx, func() bool { return c.failure != nil || finished() })
	c.update(func() {
		if err = cmp.Or(c.failure, interrupted); err != nil {
			c.tellAll(message{Stop: "the coordinator has stopped the test: " + err.Error()})
		}
	})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	_ = c.await(ctx, finished) // those that have not are named below
	return c.outcomes(err)
}

func (c *Coordinator) outcomes(ended error) (all []*report.Outcome, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, w := range c.workers {
		o := w.outcome
		if !w.finished {
			w.problem = fmt.Errorf("worker %s has sent no outcome within %s", w.name, stopTime)
		}
		if o == nil || o.Part == nil {
			o = nil
			if w.problem != nil && !errors.Is(ended, w.problem) {
				ended = fmt.Errorf("%w; %w", ended, w.problem)
			}
		} else {
			o.Notes = append(o.Notes, fmt.Sprintf("It was played by worker %s: %s.", w.name, o.Environment.Machine))
			o.Part.Part, o.Part.StartAt = scenario.Part{Number: i + 1, Of: len(c.workers)}, c.startAt
		}
		all = append(all, o)
	}
	return all, ended
}

// Combine returns the coordinator's own progress, which has the nodes' metrics, with the workers' measurements since the
// last call.
func (c *Coordinator) Combine(own run.Progress) run.Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	var moments []report.Moment
	p := run.Progress{Phase: run.Leaving, Last: own.Last}
	for _, w := range c.workers {
		moments, w.unseen = append(moments, w.unseen...), nil
		if w.problem == nil && w.last.Phase <= p.Phase { // the test is as far as its last worker
			p.Phase, p.Elapsed, p.Length = w.last.Phase, w.last.Elapsed, w.last.Length
		}
	}
	p.Moment, _ = report.Sum(moments) // a damaged histogram is left out here, and reported by the merge
	p.Seconds, p.Server, p.Moment.Phase = own.Seconds, own.Server, p.Phase.String()
	p.Unread = own.Unread
	for _, w := range c.workers {
		if p.Devices += w.last.Devices; w.last.Phase <= run.Load && time.Since(w.lastAt) > time.Duration(staleMoments*max(w.last.Seconds, 1))*time.Second {
			continue // it hangs, so its devices are as good as disconnected
		}
		p.Connected, p.Behind = p.Connected+w.last.Connected, p.Behind+w.last.Behind
		p.Waiting, p.OwnCPU = p.Waiting+w.last.Waiting, p.OwnCPU+w.last.OwnCPU
	}
	return p
}
