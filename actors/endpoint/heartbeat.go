package endpoint

import (
	"cmp"
	"sync"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/internal/clientrules"
	"rollcall/internal/wheel"
	"rollcall/presence/shard"
)

// The kernel of a stopped client process still answers TCP keep-alives, so the endpoint pings the client itself. Pings
// are the main cost of an idle connection, so they are sent as rarely as possible.
const (
	// AskAfter is how long a connection may be silent before it is pinged.
	AskAfter = 20 * time.Second
	// pingMargin is how late a client's own ping may be before the endpoint pings.
	pingMargin = 2 * time.Second
	// pongTimeout is how long a device has to answer a ping before it counts as silent.
	pongTimeout = 8 * time.Second
	// moveTime is how much later the grace begins for a device that this gateway has sent away to spread the clients.
	moveTime = 30 * time.Second
	// silenceLost is how long after its last sign of life a silent device counts as disconnected. The tenant's grace
	// period starts then, so with the default of 15 s the session ends after 30 s.
	silenceLost = 15 * time.Second
	// SilentCheckEvery is the interval between checks of a device that has not answered a ping.
	SilentCheckEvery = time.Second
	// SilentAfter is how long a connection may be silent before it is closed.
	SilentAfter = 60 * time.Second
)

// check is the periodic heartbeat. It pings or closes a silent connection, and renews the stored watch list when that
// is due.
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
		c.silentSince = time.Time{}
		c.reportAbsence(now)
		e.session.report()
	}
	_, oneWay := c.conn.(interface{ OneWay() })
	switch longest := c.longestSilence(); {
	case c.attention == quiet:
		c.beat(now)
	case oneWay || silence >= longest:
		e.gw.pings.expect(e, now)
		c.conn.Ping()
		c.unwritten = true
		c.checkAt = wheel.Next(now, c.pingInterval())
	default:
		// The client pings by itself.
		c.checkAt = e.gw.onBeat(heard.Add(longest))
	}
	e.session.tellLoss()
	e.watches.renewIfDue(now)
}

// longestSilence returns the longest time between two frames of a client that keeps the rules, as the SDKs do. It is below
// AskAfter unless the client is quiet. A silence is then stored early, so that the loss of this gateway hardly prolongs the session.
func (c *connection) longestSilence() time.Duration {
	if c.attention == quiet {
		return online.QuietTime
	}
	return clientrules.LongestPingInterval(c.endpoint.gw.Policies.Of(c.endpoint.key.User.Tenant).Grace) + pingMargin
}

// pingInterval returns AskAfter, or less if a silent device's grace would otherwise end before its ping has timed out.
func (c *connection) pingInterval() time.Duration {
	return min(AskAfter, silenceLost+c.endpoint.gw.Policies.Of(c.endpoint.key.User.Tenant).Grace-pongTimeout)
}

// lastHeard returns the device's last sign of life on its current or last connection.
func (c *connection) lastHeard() time.Time {
	if c.conn != nil {
		return c.conn.LastHeard()
	}
	return c.lostAt.Add(-c.lastSilence)
}

// clusterTime returns the time of a sign of life by the cluster's clock, in unix ms. It returns 0 if there is no sign, or if
// it may have waited in the socket during a pause of this process.
func (c *connection) clusterTime(sign, now time.Time) int64 {
	gw := c.endpoint.gw
	if sign.IsZero() || gw.Stalls.EndedAfter(time.Now().Add(-SilentAfter)) {
		return 0
	}
	return gw.Latest(now).Add(sign.Sub(now)).UnixMilli()
}

// proof returns a time at which the connected device was certainly there, as clusterTime does. A very recent frame counts
// only if the connection can tell that no partition has held it up.
func (c *connection) proof(now time.Time) int64 {
	if c.conn == nil {
		return 0
	}
	if sign := c.conn.LastHeard(); now.Sub(sign) >= online.AnswerTime {
		return c.clusterTime(sign, now)
	}
	if conn, ok := c.conn.(interface{ Proof(time.Time) time.Time }); ok {
		return c.clusterTime(conn.Proof(now), now)
	}
	return 0
}

// keepProof records the result of proof for a device that is leaving.
func (c *connection) keepProof(now time.Time) { c.endpoint.session.proof.Store(c.proof(now)) }

// silent reports whether the device has not answered a ping in time.
func (c *connection) silent() bool { return !c.silentSince.IsZero() }

// absent reports whether the device is asleep or silent, although its connection is open.
func (c *connection) absent() bool { return c.silent() || !c.sleptAt.IsZero() }

// ending returns why the device is absent, or ending.Unknown if it is present. Sleep and silence go first, because the
// connection often ends as their result.
func (c *connection) ending() online.Cause {
	switch {
	case !c.sleptAt.IsZero():
		return online.Asleep
	case c.silent():
		return online.Silent
	case c.conn == nil:
		return c.lostBy
	}
	return online.UnknownCause
}

// onSleep handles a device's report that it sleeps or has woken. A sleeping device's session ends as if the connection
// were lost, and is restored when the device wakes.
func (c *connection) onSleep(m sleep) {
	e := c.endpoint
	if !c.isCurrent(m.epoch) || m.on != c.sleptAt.IsZero() {
		return
	}
	now := e.gw.Now()
	if !m.on {
		c.wake(now)
		e.session.report()
		return
	}
	c.sleptAt = now
	c.keepProof(now)
	c.reportAbsence(now)
	e.session.report()
}

// wake records that the device does not sleep.
func (c *connection) wake(now time.Time) {
	c.endpoint.session.sleepEnd = 0
	if !c.sleptAt.IsZero() {
		c.sleptAt = time.Time{}
		c.reportAbsence(now)
	}
}

// reportAbsence tells the connection when the session of its absent device ends, or the zero time if the device is back.
// Its entries in rooms end with the session.
func (c *connection) reportAbsence(now time.Time) {
	conn, ok := c.conn.(interface{ SetAbsence(until time.Time) })
	switch {
	case !ok:
	case c.absent():
		conn.SetAbsence(c.graceEnd(now))
	default:
		conn.SetAbsence(time.Time{})
	}
}

// onSilence reports a device that has not answered a ping. The session is restored if the device answers
// later.
func (c *connection) onSilence(m silence) {
	e := c.endpoint
	if !c.isCurrent(m.epoch) || !c.conn.LastHeard().Equal(m.since) {
		return
	}
	now := e.gw.Now()
	c.silentSince, c.checkAt = m.since, now.Add(SilentCheckEvery)
	if c.attention == quiet {
		// The client may hear a node that cannot hear it. This pong makes it ping, and so find that out.
		c.owePong()
	}
	c.reportAbsence(now)
	e.session.report()
}

// graceEnd returns when the session of a device that is disconnected or absent should end.
func (c *connection) graceEnd(now time.Time) time.Time {
	grace := c.endpoint.gw.Policies.Of(c.endpoint.key.User.Tenant).Grace
	until := c.graceStart(now).Add(grace)
	if soon := now.Add(SilentCheckEvery); until.Before(soon) {
		return soon
	}
	return now.Add(until.Sub(now)) // the clock may have been set since the connection's times were taken
}

func (c *connection) graceStart(now time.Time) time.Time {
	heartbeatDue := c.lastHeard().Add(online.QuietTime)
	switch {
	case !c.sleptAt.IsZero():
		return c.sleptAt
	case c.silent() && c.attention == quiet:
		return c.silentSince.Add(online.QuietTime + silenceLost)
	case c.silent():
		return c.silentSince.Add(silenceLost)
	case c.conn == nil && c.attention == quiet && c.lostBy.Interrupts() && heartbeatDue.After(c.lostAt):
		// A proxy may have closed only this side, or the close may not arrive. The client finds that out when its heartbeat
		// does not come.
		return heartbeatDue
	case c.conn == nil && c.lostBy == online.Moved:
		// The client did not ask to leave, and may first try addresses that do not answer.
		return c.lostAt.Add(moveTime)
	}
	return cmp.Or(c.lostAt, now)
}

// firstBeat returns the delay before an endpoint's first heartbeat. It varies by endpoint, so that clients that connect
// together are not all checked together.
func (c *connection) firstBeat() time.Duration {
	return c.pingInterval() - time.Duration(shard.SplitMix(uint64(c.endpoint.number))%uint64(pongTimeout))
}

// pings holds a gateway's outstanding pings, oldest first. One shared timer checks them, so an endpoint whose ping is
// answered need not be woken.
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
	due time.Time
	// stalls is how often this process had been paused when the ping was sent. If it has been paused again since, a
	// missing answer proves nothing about the client.
	stalls uint32
}

// silence reports that a connection has not answered a ping, and when it was last heard.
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

// expect schedules the check for the answer to a ping that is about to be sent.
func (q *pings) expect(e *endpoint, now time.Time) {
	x := ping{
		endpoint: e, conn: e.client.conn, silence: silence{e.client.epoch, e.client.conn.LastHeard()},
		due: now.Add(pongTimeout), stalls: q.env.Stalls.Count(),
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unanswered = append(q.unanswered, x)
	q.arm()
}

// arm sets the timer for the oldest outstanding ping. The caller must hold mu.
func (q *pings) arm() {
	if !q.armed && !q.closed && len(q.unanswered) > 0 {
		q.armed = true
		q.env.Wheel.Schedule(&q.timer, wheel.RoundUp(q.unanswered[0].due, wheel.Beat))
	}
}

// Fire notifies the endpoints whose pings have timed out.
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
