package run

import (
	"bytes"
	"slices"
	"time"

	"rollcall/actors/trouter"
	"rollcall/client/connstate"
	"rollcall/load/measure"
)

// Request IDs. A device has at most one request of each kind in flight, so they are constant.
const (
	watchID    = 1
	publishID  = 2
	tokenID    = 3
	byeID      = 4
	inputID    = 5
	groupID    = 6
	roomID     = 7
	farewellID = 8
)

// Unless noted otherwise, the client methods in this file require c.mu to be held.

// stoppedReading reports whether the device now simulates a consumer that no longer reads.
func (c *client) stoppedReading() bool { return c.slow == stopped && c.stage == ready }

// onWelcome resumes the previous session or starts a new one.
func (c *client) onWelcome(how connstate.Event, watches int, now time.Time) {
	r := c.run
	c.welcomedAt, c.watchRetry = r.moment(now), false
	if how == connstate.Resumed {
		r.recorder.Add(measure.Resumes, 1)
		if !c.newSession && !c.returning() {
			r.recorder.Record(measure.Resumed, c.index, c.since(c.attemptAt, now))
		}
		if c.informed() {
			c.arrived(now)
			return
		}
		c.stage = watching
		return
	}
	if how == connstate.Restarted {
		r.recorder.Add(measure.Snapshots, 1)
	}
	c.newSession = true
	have := c.versions()
	for i := range have {
		have[i] &^= seenBit
	}
	c.stage, c.snapshotsLeft = watching, int32(len(have))
	// Nodes keep watch lists for a day, so the list found at the first login may belong to another test.
	if c.greeting() == plainHello && (watches != len(have) || !c.wasReady && len(have) > 0) {
		c.transport.watch()
	}
	if c.informed() {
		c.arrived(now)
	}
}

// informed reports whether the device has the first state of every user and group that it watches, and of its rooms.
func (c *client) informed() bool {
	if c.greeting() == bareHello {
		return true
	}
	awaited := func(m *Member) bool { return !m.Loaded() }
	return c.snapshotsLeft == 0 && (c.page == nil || c.page.Loaded()) && !slices.ContainsFunc(c.members(), awaited)
}

// arrived marks the device as ready, once it has a snapshot of every user that it watches.
func (c *client) arrived(now time.Time) {
	r := c.run
	c.stage = ready
	c.rejoin(now)
	r.connected.Add(1)
	r.recorder.Add(measure.Connected, 1)
	anew := c.newSession
	c.newSession = false
	switch {
	case !c.wasReady:
		c.wasReady = true
		c.hasArrived()
		r.recorder.Record(measure.Ready, c.index, c.since(c.attemptAt, now))
		r.arrivals.Add(1)
		r.waiting.Add(-1)
		r.arrival.Store(int64(r.moment(now)))
	case c.returning():
		c.phone.returning = false
		r.recorder.Record(measure.Returned, c.index, c.since(c.attemptAt, now))
	case anew:
		r.recorder.Record(measure.Resumed, c.index, c.since(c.attemptAt, now))
	}
	defer c.sayFarewell()                    // after all that the device must say first
	if !c.publishes() || c.slow == stopped { // a device that has stopped reading would never see the response
		return
	}
	if c.inputOwed {
		defer c.input() // after the publish, which may have to restore the session
	}
	if c.plannedLoss {
		r.ledger.Postpone(c.user, r.time(c.attemptAt))
	}
	if c.resend() || c.greeting() != plainHello {
		return
	}
	if anew || c.since(c.lostAt, now) > connstate.GraceLeft { // the node may have dropped the device's state
		c.publishLocked(measure.Publish{Due: now, State: c.state})
	}
}

// publish sends p, or queues it behind the user's publish in flight. It returns false if p was dropped. It locks c.mu
// itself.
func (c *client) publish(p measure.Publish) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.inUse() {
		// A person whose only device is in the background misses the turn.
		return false
	}
	c.usedAt = max(c.usedAt, c.run.moment(p.Due))
	return c.publishLocked(p)
}

func (c *client) publishLocked(p measure.Publish) bool {
	switch {
	case c.slow == stopped:
		return false
	case c.stage == absent:
		c.run.recorder.Add(measure.Unsent, 1)
		return false
	}
	send, replaced := c.run.ledger.Begin(c.user, p)
	switch {
	case replaced:
		c.run.recorder.Add(measure.Replaced, 1)
	case send && c.stage == ready:
		c.sendPublish(p)
	}
	return true
}

// resend sends the unanswered publish with the user's newest state. It returns false if there is none.
func (c *client) resend() bool {
	if c.run.ledger.Collapse(c.user) {
		c.run.recorder.Add(measure.Replaced, 1)
	}
	p, open := c.run.ledger.Open(c.user)
	if open {
		c.sendPublish(p)
	}
	return open
}

func (c *client) sendPublish(p measure.Publish) {
	if c.publishSent {
		c.run.recorder.Add(measure.Repeated, 1)
	} else {
		c.run.recorder.Add(measure.Published, 1)
	}
	c.state, c.publishSent = p.State, true
	c.run.ledger.Set(c.user, measure.Primary, p.State, p.Due)
	c.transport.publish(p.State)
}

// onDone handles a successful response. For a watch request, the argument refused counts the users that may not be
// watched. For a publish, the argument version is the user's resulting version.
func (c *client) onDone(id uint64, refused int, version uint64, now time.Time) {
	r := c.run
	switch id {
	case watchID:
		for range refused {
			r.recorder.Deny(measure.Denied, "watch_refused")
		}
		if c.snapshotsLeft -= int32(refused); refused > 0 && c.informed() && c.stage == watching {
			c.arrived(now)
		}
	case inputID:
		c.inputOwed = false
	case byeID:
		c.known = false
	case farewellID:
		c.onFarewell(version)
	case tokenID:
		r.recorder.Add(measure.Renewed, 1)
	case publishID:
		was, next, ok := r.ledger.Answered(c.user, version)
		if !ok {
			return
		}
		c.publishSent = false
		r.recorder.Add(measure.Answered, 1)
		for range 1 + was.Replaced {
			r.recorder.Record(measure.Acked, c.index, now.Sub(was.Due))
		}
		if c.slow == prompt {
			c.onlineVersion.CompareAndSwap(0, version)
		}
		r.closed.answered(c.user, was)
		c.sendNext(next)
	}
}

func (c *client) onError(id uint64, code string, told time.Duration) {
	if id == inputID && code == "no_session" {
		return // the device's first publish is still in flight
	}
	if (id == publishID || id == farewellID) && retryable[code] {
		c.run.recorder.Deny(measure.PublishErrors, code)
		c.scheduleRetry(id, told)
		return
	}
	c.run.recorder.Deny(measure.Denied, code)
	if id != publishID {
		if id == watchID && retryable[code] || id == farewellID {
			c.scheduleRetry(id, told) // the device receives nothing until the watch succeeds, and cannot leave without the farewell
		}
		return
	}
	c.publishSent = false
	if was, next, ok := c.run.ledger.Refused(c.user); ok {
		c.run.ledger.Doubt(c.user, measure.Primary)
		c.run.closed.failed(c.user, was)
		c.sendNext(next)
	}
}

// sendNext sends the publish that was queued behind the previous one, or the farewell that has waited for both.
func (c *client) sendNext(next *measure.Publish) {
	if next != nil {
		c.sendPublish(*next)
		return
	}
	c.sayFarewell()
}

// onBatch records a batch and reports whether it is new. A repeated batch only needs to be acknowledged. The batch's
// size matters only to a WebSocket client that acknowledges lazily, that is, several batches at a time.
func (c *client) onBatch(seq uint64, size int, now time.Time) (fresh bool) {
	r := c.run.recorder
	r.Add(measure.Batches, 1)
	if fresh = c.session.Receiver.SizedBatch(seq, size, now); !fresh {
		r.Add(measure.Resent, 1)
	}
	return fresh
}

// userIndex maps MRIs to user numbers.
type userIndex map[string]int32

// byName returns the number of the user with the given ID, or -1 if there is none. It ignores the tenant prefix,
// because MRIs are unique across the test's tenants.
func (x userIndex) byName(name []byte) int32 {
	if at := bytes.IndexByte(name, '/'); at >= 0 {
		name = name[at+1:]
	}
	if u, ok := x[string(name)]; ok {
		return u
	}
	return -1
}

// byMRI is like byName for an ID without a tenant prefix.
func (x userIndex) byMRI(mri string) int32 {
	if u, ok := x[mri]; ok {
		return u
	}
	return -1
}

// onItem handles one user's presence in a batch.
func (c *client) onItem(user int32, version uint64, availability, activity []byte, now time.Time) {
	r := c.run
	i, listed := slices.BinarySearch(c.list(), user)
	if !listed {
		r.recorder.Add(measure.Other, 1)
		return
	}
	have := &c.versions()[i]
	had, snapshot := *have&^seenBit, *have&seenBit == 0
	version &^= seenBit
	*have |= seenBit
	c.checkOrder(user, had, version, snapshot)
	if version > had {
		*have = version | seenBit
		r.closed.received(user)
		shown, state := &r.states[int(c.at)+i], measure.StateOf(availability, activity)
		same := *shown == state && !snapshot
		*shown = state
		r.ledger.Observe(user, version, state)
		if string(availability) == "Offline" {
			r.checkOffline(user, version)
		}
		if snapshot && (!c.wasReady || c.returning()) {
			r.ledger.Note(user, version) // the state from before the login or the return, which does not count as a delivery
		} else {
			c.recordDelivery(user, r.ledger.Delivered(user, had, version, availability), same, now)
		}
	}
	if snapshot && c.snapshotsLeft > 0 {
		if c.snapshotsLeft--; c.informed() && c.stage == watching {
			c.arrived(now)
		}
	}
}

// checkOrder counts a version as reordered or duplicated if it is not newer than the previous one of this session.
// Earlier sessions are ignored: if a new session starts from an older snapshot, the node rightly sends versions again
// that the device already had.
func (c *client) checkOrder(user int32, had, version uint64, snapshot bool) {
	r, last := c.run, had
	older, behind := r.outdated.Load([2]int32{c.index, user})
	if behind {
		last = older.(uint64)
	}
	switch {
	case !snapshot && version < last:
		r.recorder.Add(measure.Reordered, 1)
	case !snapshot && version == last:
		r.recorder.Add(measure.Duplicated, 1)
	case version < had:
		r.outdated.Store([2]int32{c.index, user}, version)
		if snapshot {
			r.recorder.Add(measure.Outdated, 1)
		}
	case behind:
		r.outdated.Delete([2]int32{c.index, user})
	}
}

// recordDelivery records the latency of a change. After a lost connection, the latency counts from the first change
// that the device missed. The argument same is true if the device already showed this state.
func (c *client) recordDelivery(user int32, s measure.Delivery, same bool, now time.Time) {
	r := c.run
	r.recorder.Add(measure.Delivered, 1)
	r.recorder.Add(measure.Coalesced, int64(s.Skipped))
	switch {
	case !r.cfg.People.Plays(user): // only the publisher's part knows when the publish was due
	case !s.First.IsZero() && s.First.Before(r.time(c.welcomedAt)):
		r.recorder.Add(measure.Late, 1)
		if c.slow == prompt {
			r.recorder.Record(c.deliveries(), c.index, now.Sub(measure.Later(s.First, r.time(c.onlineAt))))
			c.recordBystander(user, s.First, now)
		}
	case c.quiet() && !s.First.IsZero():
		r.recorder.Record(measure.Held, c.index, now.Sub(s.First))
	case s.Due.IsZero():
		r.recorder.Add(measure.Other, 1)
		if catchingUp := c.reconnected && c.since(c.welcomedAt, now) < slack; same && s.Skipped == 0 && !catchingUp {
			r.recorder.Add(measure.Unchanged, 1)
		}
	default:
		r.recorder.Record(measure.Received, c.index, now.Sub(s.Due))
		c.recordBystander(user, s.Due, now)
	}
}

// ackSpacing is the minimum interval between acknowledgements. It keeps a device below the rate at which a node counts
// them against its limits.
const ackSpacing = 55 * time.Millisecond

// scheduleAck acknowledges now or arms the timer. A silent device does neither.
func (c *client) scheduleAck(now time.Time) {
	due, owed := c.session.Receiver.AckDue()
	if !owed || c.slow == silent && c.stage == ready {
		return
	}
	if w, ok := c.transport.(*socketTransport); ok && w.state.Quiet {
		due, _ = w.state.AckDue(now) // while it rests, there is no ping to wait for
	}
	if latest := c.run.time(c.lastAck).Add(trouter.LazyAckDelay); latest.Before(due) && c.speaksJSON() && !c.acksInPings() {
		due = latest // the TypeScript SDK counts the delay from its previous acknowledgement
	}
	if earliest := c.run.time(c.lastAck).Add(ackSpacing); due.Before(earliest) {
		due = earliest
	}
	if due.After(now) {
		c.run.wheel.Schedule(&c.timer, due)
		return
	}
	c.ack(now)
}

func (c *client) ack(now time.Time) {
	c.run.wheel.Stop(&c.timer)
	c.lastAck = c.run.moment(now)
	c.run.recorder.Add(measure.Acks, 1)
	c.transport.ack(c.session.Receiver.Ack())
}

// acknowledge sends the pending acknowledgement after its timer has fired. It locks c.mu itself.
func (c *client) acknowledge(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, owed := c.session.Receiver.AckDue(); owed && c.transport != nil {
		c.ack(now)
	}
}

func (c *client) since(m moment, now time.Time) time.Duration { return now.Sub(c.run.time(m)) }
