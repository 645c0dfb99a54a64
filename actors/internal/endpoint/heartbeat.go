package endpoint

import (
	"sync"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/shard"
	"rollcall/wheel"
)

// A process that is stopped still has a kernel that answers for it, so a device is asked
// itself. That is what idle connections cost: it is not done more often than needed.
const (
	// AskAfter is how long a connection may be silent before it is asked for a sign of life.
	AskAfter = env.RenewLeaseEvery / 2
	// pongTimeout is how long the answer may take before the device's time runs out.
	pongTimeout = 8 * time.Second
	// silenceLost is the silence after which a device counts as one that has lost its
	// connection: it has its tenant's grace from then, and 30 s with that of 15 s.
	silenceLost = 15 * time.Second
	// SilentCheckEvery is how often one that has not answered is looked after.
	SilentCheckEvery = time.Second
	// SilentAfter is how long a connection may be silent before it is closed. A device
	// that is heard of until then goes on where it was.
	SilentAfter = 60 * time.Second
)

// check pings a silent client, and renews the lease of the device's session and its list.
func (c *connection) check(now time.Time) {
	e := c.endpoint
	heard := c.conn.LastHeard()
	silence := now.Sub(heard)
	if silence >= SilentAfter {
		c.disconnect(CloseSilent)
		return
	}
	if c.silent() {
		if heard.Equal(c.silentSince) {
			c.checkAt = now.Add(SilentCheckEvery)
			return
		}
		c.silentSince, e.session.renewAt = time.Time{}, time.Time{}
	}
	c.checkAt = heard.Add(AskAfter)
	if silence >= AskAfter-pongTimeout { // else it speaks by itself
		e.gw.pings.send(e, now)
		c.checkAt = now.Add(AskAfter)
	}
	if e.session.alive && !c.absent() && !now.Before(e.session.renewAt) {
		e.session.renewAt = now.Add(env.RenewLeaseEvery - SilentCheckEvery)
		if e.gw.HasMemberBefore(env.AfterFirstRelease) { // whose owners wait for 30 s
			e.session.renewAt = now
		}
		e.session.lease(heard.Add(env.LeaseTime + PingEvery))
	}
	if now.Unix() >= e.watches.renewAt {
		e.watches.renew(now)
	}
}

// silent reports whether the device has not answered a ping in time.
func (c *connection) silent() bool { return !c.silentSince.IsZero() }

// absent reports whether the device sleeps or is silent although it is connected.
func (c *connection) absent() bool { return c.silent() || !c.sleptAt.IsZero() }

// onSleep follows what the device says of its own sleep. The session of a sleeping device ends
// as if the connection were lost, and comes back when the device wakes.
func (c *connection) onSleep(m sleep) {
	e := c.endpoint
	if !c.isCurrent(m.epoch) || m.on != c.sleptAt.IsZero() {
		return
	}
	now := e.gw.Now()
	if !m.on {
		c.sleptAt, e.session.renewAt, c.checkAt = time.Time{}, time.Time{}, now
		return
	}
	c.sleptAt = now
	if e.session.alive {
		e.session.lease(c.leaseEnd(now))
	}
}

// onSilence lets the session of a silent device end. It comes back when the device answers.
func (c *connection) onSilence(m silence) {
	e := c.endpoint
	if !c.isCurrent(m.epoch) || !c.conn.LastHeard().Equal(m.since) {
		return
	}
	now := e.gw.Now()
	c.silentSince, c.checkAt = m.since, now.Add(SilentCheckEvery)
	if e.session.alive {
		e.session.lease(c.leaseEnd(now))
	}
}

// leaseEnd is when the device's session ends if the connection is lost now.
func (c *connection) leaseEnd(now time.Time) time.Time {
	grace := c.endpoint.gw.Policies.Of(c.endpoint.key.User.Tenant).Grace
	until := now.Add(grace)
	if !c.sleptAt.IsZero() {
		until = c.sleptAt.Add(grace)
	} else if c.silent() {
		until = c.silentSince.Add(silenceLost + grace)
	}
	if soon := now.Add(SilentCheckEvery); until.Before(soon) {
		return soon
	}
	return until
}

// firstBeat spreads connections that come together: they stay as far apart.
func firstBeat(number uint32) time.Duration {
	return AskAfter - time.Duration(shard.SplitMix(uint64(number))%uint64(pongTimeout))
}

// pings are the connections that were asked and may not have answered yet, in the
// order in which they were asked. Most have, and cost no turn of their endpoint.
type pings struct {
	env   *env.Env
	timer wheel.Timer

	mu         sync.Mutex
	unanswered []ping
	armed      bool
	closed     bool
}

type ping struct {
	endpoint *endpoint
	conn     Conn
	silence
	due    time.Time
	stalls uint32 // of this process: while it was stopped it heard nobody
}

// silence says that a connection has not been heard of since a moment.
type silence struct {
	epoch uint32
	since time.Time
}

func (q *pings) start(e *env.Env) {
	q.env = e
	q.timer.Target = q
}

func (q *pings) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed, q.unanswered = true, nil
	q.env.Wheel.Stop(&q.timer)
}

// send asks a connection for a sign of life.
func (q *pings) send(e *endpoint, now time.Time) {
	x := ping{
		endpoint: e, conn: e.client.conn, silence: silence{e.client.epoch, e.client.conn.LastHeard()},
		due: now.Add(pongTimeout), stalls: q.env.Stalls.Count(),
	}
	e.client.conn.Ping()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unanswered = append(q.unanswered, x)
	q.arm()
}

// arm is called with mu held.
func (q *pings) arm() {
	if !q.armed && !q.closed && len(q.unanswered) > 0 {
		q.armed = true
		q.env.Wheel.Schedule(&q.timer, q.unanswered[0].due)
	}
}

// Fire is called by the wheel.
func (q *pings) Fire(_ *wheel.Timer, now time.Time) {
	stalls := q.env.Stalls.Count()
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.unanswered) > 0 && !now.Before(q.unanswered[0].due) {
		x := &q.unanswered[0]
		if x.stalls == stalls && x.conn.LastHeard().Equal(x.since) {
			x.endpoint.mailbox.PostOwn(x.silence)
		}
		*x = ping{}
		q.unanswered = q.unanswered[1:]
	}
	q.armed = false
	q.arm()
}
