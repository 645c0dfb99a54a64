package run

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"rollcall/load/measure"
	"rollcall/load/socket"
)

// target is an address by its index: one of the targets, or behind them one that a
// node has named.
func (r *Run) target(aim int32) socket.Target {
	if n := int32(len(r.cfg.Targets)); aim >= n {
		return r.redirects.at(int(aim - n))
	}
	return r.cfg.Targets[aim]
}

// nextTarget is the target after a failed attempt: the targets in turn.
func (r *Run) nextTarget(aim int32) int32 { return (aim + 1) % int32(len(r.cfg.Targets)) }

// otherTarget is the target after the loss of a connection: any other one, so that a
// node's devices do not all go to the same one.
func (r *Run) otherTarget(aim, device int32) int32 {
	n := int32(len(r.cfg.Targets))
	if n < 2 {
		return 0
	}
	return (aim + 1 + device/n%(n-1)) % n
}

func (r *Run) source(device int32) netip.Addr {
	if len(r.cfg.Sources) == 0 {
		return netip.Addr{}
	}
	// Devices of one target are len(Targets) apart.
	return r.cfg.Sources[int(device)/len(r.cfg.Targets)%len(r.cfg.Sources)]
}

// disconnectedDevices counts the devices that should be there and are not.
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

// missing is when the publishes were due that are not answered, and how many pairs
// lack the newest. The pairs come second: looking at millions takes a while, and what
// is answered meanwhile has not arrived.
func (r *Run) missing() (unanswered []time.Time, lost int) {
	unanswered = r.ledger.Unanswered()
	return unanswered, r.lost()
}

// lost counts the pairs of device and watched user of which the device does not
// show the newest state. A device that is not there has nothing; one that is
// slow on purpose is not asked.
func (r *Run) lost() int {
	newest := make([]uint64, r.cfg.People.Config.Users)
	for u := range newest {
		if r.cfg.People.Plays(int32(u)) { // Merge judges the others
			newest[u] = r.ledger.Required(int32(u))
		}
	}
	n := 0
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		have := c.versions()
		for i, u := range c.list() {
			if c.slow == prompt && c.stage != absent && (c.stage != ready || have[i]&^seenBit < newest[u]) {
				n++
			}
		}
		c.mu.Unlock()
	}
	return n
}

// overdue records what should have come and has not at the end of a test, as having
// taken up to now: it took longer.
func (r *Run) overdue(unanswered []time.Time, lost int, now time.Time) {
	if lost+len(unanswered) > 0 {
		r.undelivered(now)
	}
	for _, due := range unanswered {
		r.recorder.Record(measure.Acked, 0, now.Sub(due))
	}
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		c.recordAbsence(now)
		if took := c.since(c.attemptAt, now); c.stage != absent && c.stage != ready && took > 0 {
			which := measure.Ready
			if c.wasReady {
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
				r.recorder.Record(measure.Received, c.index, wait)
			}
		}
	}
}

// waits is for how long a device has lacked each change of the i-th user whom it watches.
// A lost connection is no excuse, unless the scenario has taken the network away. False:
// the pair does not count.
func (r *Run) waits(c *client, i int, now time.Time) (waits []time.Duration, counts bool) {
	user := c.list()[i]
	c.mu.Lock()
	has, since, there := c.versions()[i]&^seenBit, r.time(c.onlineAt), c.wasReady
	c.mu.Unlock()
	if !there || c.slow != prompt || since.After(now) || !r.cfg.People.Plays(user) {
		return nil, false
	}
	publisher := r.desktop(user)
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

// samplesPerSecond is how many pairs are asked each second how far behind they are.
const samplesPerSecond = 500

// observe measures staleness: it asks devices at random what they have.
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
		for range samplesPerSecond / 10 * max(r.cfg.People.Part.Of, 1) { // of a part, few pairs count
			r.sampleStaleness(&r.clients[rand.IntN(len(r.clients))]) // a sample, no part of the plan
		}
	}
}

func (r *Run) sampleStaleness(c *client) {
	if len(c.list()) == 0 {
		return
	}
	if waits, counts := r.waits(c, rand.IntN(len(c.list())), time.Now()); counts {
		r.recorder.Record(measure.Staleness, 0, slices.Max(append(waits, 0)))
	}
}
