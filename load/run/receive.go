package run

import (
	"bytes"
	"time"

	"rollcall/load/measure"
)

// Numbers of requests: a device has one of each kind under way.
const (
	watchID   = 1
	publishID = 2
	tokenID   = 3
	byeID     = 4
	inputID   = 5
)

// Everything here is called with c.mu held.

// stoppedReading says that the device has stopped reading.
func (c *client) stoppedReading() bool { return c.slow == stopped && c.stage == ready }

// onWelcome goes on with a session or starts over.
func (c *client) onWelcome(session string, resumed bool, watches int, now time.Time) {
	r := c.run
	c.welcomedAt, c.watchRetry = r.moment(now), false
	known := c.session != ""
	c.session = session
	if resumed {
		c.rx.Ack() // the hello has said it
		r.recorder.Add(measure.Resumes, 1)
		if !c.newSession {
			r.recorder.Record(measure.Resumed, c.index, c.since(c.attemptAt, now))
		}
		if c.snapshotsLeft == 0 {
			c.arrived(now)
			return
		}
		c.stage = watching
		return
	}
	if known {
		r.recorder.Add(measure.Snapshots, 1)
	}
	c.newSession = true
	c.rx.Reset(0)
	have := c.versions()
	for i := range have {
		have[i] &^= seenBit
	}
	c.stage, c.snapshotsLeft = watching, int32(len(have))
	// The node keeps lists for a day: the first may be that of another test.
	if watches != len(have) || !c.wasReady && len(have) > 0 {
		c.transport.watch()
	}
	if c.snapshotsLeft == 0 {
		c.arrived(now)
	}
}

// graceLeft is what a device may be away for without its session ending on the
// node, with something to spare.
const graceLeft = 10 * time.Second

// arrived is when the device knows all that it watches.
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
	case anew:
		r.recorder.Record(measure.Resumed, c.index, c.since(c.attemptAt, now))
	}
	if !c.publishes() || c.slow == stopped { // it would never read the answer
		return
	}
	if c.plannedLoss {
		r.ledger.Postpone(c.user, r.time(c.attemptAt))
	}
	if c.resend() {
		return
	}
	if anew || c.since(c.lostAt, now) > graceLeft { // the node may not know any more what the device shows
		c.publishLocked(measure.Publish{Due: now, State: c.state})
	}
}

// publish sends what is due, or lets it wait for what is under way. False: it
// was given up. Other than the rest, it locks c.mu.
func (c *client) publish(p measure.Publish) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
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
	c.transport.publish(p.State)
}

// onDone is the answer to a request: so many users of a list were refused, or
// this is the version that a publish has led to.
func (c *client) onDone(id uint64, refused int, version uint64, now time.Time) {
	r := c.run
	switch id {
	case watchID:
		for range refused {
			r.recorder.Deny(measure.Denied, "watch_refused")
		}
		if c.snapshotsLeft -= int32(refused); refused > 0 && c.snapshotsLeft == 0 && c.stage == watching {
			c.arrived(now)
		}
	case byeID:
		c.known = false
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
		return // its first publish is still on the way
	}
	if id == publishID && retryable[code] {
		c.run.recorder.Deny(measure.PublishErrors, code)
		c.scheduleRetry(id, told)
		return
	}
	c.run.recorder.Deny(measure.Denied, code)
	if id != publishID {
		if id == watchID && retryable[code] {
			c.scheduleRetry(id, told) // until then it knows nobody
		}
		return
	}
	c.publishSent = false
	if was, next, ok := c.run.ledger.Refused(c.user); ok {
		c.run.closed.failed(c.user, was)
		c.sendNext(next)
	}
}

// sendNext sends the publish that has waited for the one before.
func (c *client) sendNext(next *measure.Publish) {
	if next != nil {
		c.sendPublish(*next)
	}
}

// onBatch notes a batch. False: it came again, and only wants its acknowledgement.
// Only sockets acknowledge lazily, and need its size.
func (c *client) onBatch(seq uint64, size int, now time.Time) (fresh bool) {
	r := c.run.recorder
	r.Add(measure.Batches, 1)
	if fresh = c.rx.SizedBatch(seq, size, now); !fresh {
		r.Add(measure.Resent, 1)
	}
	return fresh
}

// userByName is the user with a node's name for them, -1 for a stranger. The text after
// a tenant is enough: nobody is called like somebody of another tenant.
func (r *Run) userByName(name []byte) int32 {
	if at := bytes.IndexByte(name, '/'); at >= 0 {
		name = name[at+1:]
	}
	if u, ok := r.names[string(name)]; ok {
		return u
	}
	return -1
}

// userByMRI is userByName without the tenant.
func (r *Run) userByMRI(mri string) int32 {
	if u, ok := r.names[mri]; ok {
		return u
	}
	return -1
}

// onItem is one user's presence.
func (c *client) onItem(user int32, version uint64, availability, activity []byte, now time.Time) {
	r := c.run
	i, listed := c.indexOf(user)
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
		if snapshot && !c.wasReady {
			r.ledger.Note(user, version) // how it was before the login
		} else {
			c.recordDelivery(user, r.ledger.Delivered(user, had, version, availability), same, now)
		}
	}
	if snapshot && c.snapshotsLeft > 0 {
		if c.snapshotsLeft--; c.snapshotsLeft == 0 && c.stage == watching {
			c.arrived(now)
		}
	}
}

// checkOrder counts a version that is not above the one before it in this session. After an
// outdated snapshot the node rightly sends what an earlier session had.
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

// recordDelivery records how long a change took. After a lost connection that is the time
// since the first change that the device has missed. With same, the device already showed the state.
func (c *client) recordDelivery(user int32, s measure.Delivery, same bool, now time.Time) {
	r := c.run
	r.recorder.Add(measure.Delivered, 1)
	r.recorder.Add(measure.Coalesced, int64(s.Skipped))
	switch {
	case !r.cfg.People.Plays(user): // another part knows when it was due
	case !s.First.IsZero() && s.First.Before(r.time(c.welcomedAt)):
		r.recorder.Add(measure.Late, 1)
		if c.slow == prompt {
			r.recorder.Record(measure.Received, c.index, now.Sub(measure.Later(s.First, r.time(c.onlineAt))))
			c.recordBystander(user, s.First, now)
		}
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

// ackSpacing keeps below the acknowledgements a second that a node takes for
// free.
const ackSpacing = 55 * time.Millisecond

// scheduleAck acknowledges now or arms the timer. A silent device does neither.
func (c *client) scheduleAck(now time.Time) {
	due, owed := c.rx.AckDue()
	if !owed || c.slow == silent && c.stage == ready {
		return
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
	c.transport.ack(c.rx.Ack())
}

// acknowledge is what the timer was for. Other than the rest, it locks c.mu.
func (c *client) acknowledge(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, owed := c.rx.AckDue(); owed && c.transport != nil {
		c.ack(now)
	}
}

// since is how long a moment is ago.
func (c *client) since(m moment, now time.Time) time.Duration { return now.Sub(c.run.time(m)) }
