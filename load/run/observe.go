package run

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"rollcall/load/measure"
)

// disconnectedDevices counts the logged-in devices that are not ready.
func (r *Run) disconnectedDevices() int {
	n := 0
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		if c.stage != absent && c.stage != ready {
			n++
		}
		c.mu.Unlock()
	}
	return n
}

// watchers selects devices by whether somebody looks at them.
type watchers uint8

const (
	allWatchers watchers = iota
	lookingWatchers
)

func (w watchers) has(c *client) bool { return w == allWatchers || !c.quiet() }

// pending is a request that has no answer yet.
type pending struct {
	due     time.Time
	latency measure.Latency
}

// unanswered returns the publishes, farewells and requests of the backend that wait for an answer.
func (r *Run) unanswered() (all []pending) {
	for _, due := range r.ledger.Unanswered() {
		all = append(all, pending{due, measure.Acked})
	}
	if r.cfg.Scenario.PhonesPublish() {
		r.eachClient(func(c *client) {
			if c.stage != absent && !c.inUse() {
				all = append(all, pending{c.farewellDue(), measure.Acked})
			}
		})
	}
	return append(all, r.application.unanswered()...)
}

// missing returns the unanswered requests, and what the watchers lack. It looks at the watchers last: that is slow, and a
// publish answered in the meantime may not have been delivered yet.
func (r *Run) missing(of watchers) (unanswered []pending, lost losses) {
	unanswered = r.unanswered()
	return unanswered, r.lost(of)
}

// overdue records a latency for each request, delivery and login that is still outstanding at the end of a test. It
// uses the time until now, which is a lower bound.
func (r *Run) overdue(unanswered []pending, lost int, now time.Time) {
	if lost+len(unanswered) > 0 {
		r.undelivered(now)
	}
	for _, p := range unanswered {
		r.recorder.Record(p.latency, 0, now.Sub(p.due))
	}
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		c.recordAbsence(now)
		if took := c.since(c.attemptAt, now); c.stage != absent && c.stage != ready && took > 0 {
			which := measure.Ready
			if c.returning() {
				which = measure.Returned
			} else if c.wasReady {
				which = measure.Resumed
			}
			r.recorder.Record(which, c.index, took)
		}
		c.mu.Unlock()
	}
}

// undelivered records each change that a device still lacks.
func (r *Run) undelivered(now time.Time) {
	for d := range r.clients {
		c := &r.clients[d]
		for i := range c.list() {
			waits, _ := r.waits(c, i, now)
			for _, wait := range waits {
				r.recorder.Record(c.deliveries(), c.index, wait)
			}
		}
	}
}

// waits returns how long the device has waited for each missing change of its i-th watched user. That includes time
// without a connection, unless the scenario caused the outage. The bool is false if this watch is not measured.
func (r *Run) waits(c *client, i int, now time.Time) (waits []time.Duration, counts bool) {
	user := c.list()[i]
	c.mu.Lock()
	has, since, there := c.versions()[i]&^seenBit, r.time(c.onlineAt), c.wasReady && c.stage != absent
	c.mu.Unlock()
	if !there || c.slow != prompt || since.After(now) || !r.cfg.People.Plays(user) {
		return nil, false
	}
	publisher := r.primary(user)
	publisher.mu.Lock()
	online := r.time(publisher.onlineAt)
	publisher.mu.Unlock()
	for _, due := range r.ledger.Lacking(user, has, online) {
		if wait := now.Sub(measure.Later(due, since)); wait > 0 {
			waits = append(waits, wait)
		}
	}
	return waits, true
}

// samplesPerSecond is the number of watches whose staleness is sampled each second.
const samplesPerSecond = 500

// observe samples the staleness of random watches during the load, until ctx ends.
func (r *Run) observe(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if Phase(r.phase.Load()) != Load {
			continue
		}
		for range samplesPerSecond / 10 * max(r.cfg.People.Part.Of, 1) { // a part can only measure watches of its own users, so it samples more
			r.sampleStaleness(&r.clients[rand.IntN(len(r.clients))]) // not seeded: sampling does not affect the load
		}
	}
}

func (r *Run) sampleStaleness(c *client) {
	if len(c.list()) == 0 || c.quiet() {
		return
	}
	if waits, counts := r.waits(c, rand.IntN(len(c.list())), time.Now()); counts {
		r.recorder.Record(measure.Staleness, 0, slices.Max(append(waits, 0)))
	}
}
