package actors

import (
	"time"

	"rollcall/presence"
	"rollcall/shard"
)

// connection is the client's connection as its endpoint sees it.
type connection struct {
	endpoint   *endpoint
	conn       Conn // nil while there is none
	epoch      uint32
	device     presence.Device
	unwritten  bool  // conn holds what no flush has written
	attachedAt int64 // unix ms, of the connection there was last
	openedAt   int64 // unix ms of its Attach.Opened, which orders the connections of a device

	lostAt      time.Time // when the last one ended; zero: there is one
	checkAt     time.Time // when the client is asked for a sign of life, or its answer is looked for
	sleptAt     time.Time // since when the device sleeps, by its own word; zero: it does not
	silentSince time.Time // the last sign of life of a device that does not answer; zero: it answers
}

// isCurrent reports whether a message came over the present connection.
func (c *connection) isCurrent(epoch uint32) bool {
	return epoch == 0 || (epoch == c.epoch && c.conn != nil)
}

// stillWaits returns a function that reports, in any goroutine, whether the client still waits for
// answers on this connection.
func (c *connection) stillWaits() func() bool {
	e, conn := c.endpoint, c.conn
	return func() bool { return !e.signedOut.Load() && isOpen(conn) }
}

// isOpen reports whether a connection exists, and neither side is known to have begun to close it.
func isOpen(conn Conn) bool {
	c, ok := conn.(interface{ Closing() bool })
	return conn != nil && (!ok || !c.Closing())
}

func (c *connection) onDetach(m detach) {
	e := c.endpoint
	if c.conn == nil || m.epoch != c.epoch {
		return
	}
	c.conn = nil
	e.connected.Store(false)
	c.lostAt = e.sys.now()
	e.queue.Detach()
	e.sys.metrics.connected.Dec()
	if e.session.alive {
		e.session.lease(c.leaseEnd(c.lostAt))
	}
}

// disconnect closes the connection from this side; the endpoint stays for its
// grace.
func (c *connection) disconnect(r CloseReason) {
	if c.conn == nil {
		return
	}
	if r == CloseSlow {
		c.endpoint.sys.metrics.slow.Inc()
	}
	c.conn.Close(r)
	c.onDetach(detach{c.epoch})
}

// disconnectFor is disconnect without a word to the owner, for which the device stays connected.
func (c *connection) disconnectFor(r CloseReason) {
	e := c.endpoint
	leasing := e.session.alive
	e.session.alive = false
	c.disconnect(r)
	e.session.alive = leasing
}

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
			c.checkAt = now.Add(silentCheckEvery)
			return
		}
		c.silentSince, e.session.renewAt = time.Time{}, time.Time{}
	}
	c.checkAt = heard.Add(AskAfter)
	if silence >= AskAfter-pongTimeout { // else it speaks by itself
		e.sys.pings.send(e, now)
		c.checkAt = now.Add(AskAfter)
	}
	if e.session.alive && !c.absent() && !now.Before(e.session.renewAt) {
		e.session.renewAt = now.Add(renewEveryLease - silentCheckEvery)
		if e.sys.besideFirstRelease() { // whose owners wait for 30 s
			e.session.renewAt = now
		}
		e.session.lease(heard.Add(LeaseTime + PingEvery))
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
	now := e.sys.now()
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
	now := e.sys.now()
	c.silentSince, c.checkAt = m.since, now.Add(silentCheckEvery)
	if e.session.alive {
		e.session.lease(c.leaseEnd(now))
	}
}

// leaseEnd is when the device's session ends if the connection is lost now.
func (c *connection) leaseEnd(now time.Time) time.Time {
	grace := c.endpoint.sys.policies.Of(c.endpoint.key.User.Tenant).Grace
	until := now.Add(grace)
	if !c.sleptAt.IsZero() {
		until = c.sleptAt.Add(grace)
	} else if c.silent() {
		until = c.silentSince.Add(silenceLost + grace)
	}
	if soon := now.Add(silentCheckEvery); until.Before(soon) {
		return soon
	}
	return until
}

// firstBeat spreads connections that come together: they stay as far apart.
func firstBeat(number uint32) time.Duration {
	return AskAfter - time.Duration(shard.SplitMix(uint64(number))%uint64(pongTimeout))
}
