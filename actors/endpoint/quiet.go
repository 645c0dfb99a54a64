package endpoint

import (
	"time"

	"rollcall/actors/online"
	"rollcall/cluster/topology"
	"rollcall/presence"
)

// A client that nobody looks at is quiet. Its updates wait in the queue, where a newer state replaces an older one, and leave
// with the next pong. The endpoint sends such a pong by itself every online.QuietTime, so the client need not ping.
//
// Without pings a client notices a hung gateway later, and its user's owner must wait that much longer for it. So the pong
// frees the client from its pings only once the owner has stored a statement that says so.

const (
	// quietPingAfter is the time after a pong for which a quiet client need not ping. It leaves the next one some time.
	quietPingAfter = online.QuietTime + 2*time.Second
	// quietStatementPeriod is the period in which the statements of clients that have gone quiet share a write to the disk.
	quietStatementPeriod = time.Second
	// maxHeldShare is the part of the queue's bytes that held updates may take, so that they hold up no registration.
	maxHeldShare = 4
)

// QuietConn is a Conn whose client can be quiet.
type QuietConn interface {
	// Pong queues a pong. If pingAfter is not zero, a quiet client need not ping for that long.
	Pong(pingAfter time.Duration)
	// Mute makes the client's small frames wait in the socket without waking the node, until Unmute is called.
	Mute()
	// Unmute has the waiting frames read. It may be called from any goroutine.
	Unmute()
}

// attention says whether somebody looks at a connection's client.
type attention uint8

const (
	// alwaysLooking means that the client has never been quiet on this connection.
	alwaysLooking attention = iota
	// quiet means that nobody looks.
	quiet
	// lookingAgain means that the client has been quiet. Its statement goes on saying so, which saves a write to the disk for
	// each glance.
	lookingAgain
)

// attentionPing is a ping that says whether its client is quiet.
type attentionPing struct {
	epoch uint32
	seq   uint64
	quiet bool
}

// Ping takes a ping of a client that is quiet, or was so until now. seq acknowledges as in Ack, unless it is 0. The endpoint
// sends the pong, after the updates that it has held. The connection must be a QuietConn.
func (l *Link) Ping(seq uint64, quiet bool) {
	l.endpoint.mailbox.PostOwn(attentionPing{l.epoch, seq, quiet}) // the front end limits the rate
}

func (c *connection) onPing(m attentionPing) {
	e := c.endpoint
	if m.seq != 0 {
		e.onAck(ack{m.epoch, m.seq})
	}
	if !c.isCurrent(m.epoch) {
		return
	}
	now := e.gw.Now()
	if m.quiet {
		c.attention = quiet
		e.session.reportQuiet(now)
	} else {
		c.attention = lookingAgain
	}
	c.owePong()
	if !c.silent() {
		// The ping takes the place of the heartbeat, which never comes while a quiet client goes on pinging.
		c.checkAt = e.gw.onBeat(now.Add(c.longestSilence()))
		e.watches.renewIfDue(now)
	}
}

// olderMember reports that a member has joined which does not wait longer for a quiet device.
type olderMember struct{}

// NoteNewMembers makes the quiet clients ping again if a member does not know that clients can be quiet.
func (g *Gateway) NoteNewMembers() {
	if !g.Node.Table().AllSpeak(topology.QuietProtocol) {
		g.tell(func(presence.UserID) bool { return true }, olderMember{})
	}
}

func (c *connection) onOlderMember() {
	if c.conn != nil && c.attention == quiet {
		c.endpoint.session.reportQuiet(c.endpoint.gw.Now())
		c.owePong()
	}
}

// owePong makes the next write to the client end with a pong.
func (c *connection) owePong() {
	c.pongOwed = true
	c.unwritten = true
}

// queuePong queues the pong that is owed.
func (c *connection) queuePong() {
	c.pongOwed = false
	var pingAfter time.Duration
	if c.attention == quiet && !c.silent() && c.endpoint.session.ownerAllowsQuiet() {
		pingAfter = quietPingAfter
	}
	c.conn.(QuietConn).Pong(pingAfter)
}

// beat sends a quiet client its updates and a pong, and asks it for a sign of life, all in one write.
func (c *connection) beat(now time.Time) {
	e := c.endpoint
	e.session.reportQuiet(now)
	e.gw.muted.add(c.conn.(QuietConn), now)
	e.gw.pings.expect(e, now)
	c.conn.Ping()
	c.owePong()
	c.checkAt = e.gw.onBeat(now.Add(online.QuietTime))
}

// holdsUpdates reports whether the queued updates wait for the next pong.
func (e *endpoint) holdsUpdates() bool {
	return e.client.attention == quiet && !e.client.backlog && e.queue.Bytes() <= e.limits.QueueBytes/maxHeldShare
}

// statesQuiet reports whether the endpoint's statement asks the owner to wait longer. An owner of release 1.1.0 would not.
func (c *connection) statesQuiet() bool {
	return c.attention != alwaysLooking && c.endpoint.gw.Node.Table().AllSpeak(topology.QuietProtocol)
}

// reportQuiet tells the owner soon if the statement has changed.
func (d *deviceSession) reportQuiet(now time.Time) {
	if d.revise() {
		d.stateAfter(now.Truncate(quietStatementPeriod).Add(quietStatementPeriod).Sub(now))
	}
}

// ownerAllowsQuiet reports whether the device would stay online while it takes online.QuietTime to notice a hung gateway.
func (d *deviceSession) ownerAllowsQuiet() bool {
	e := d.endpoint
	switch {
	case !d.word().Quiet:
		return false
	case d.alive:
		return d.quietStored
	}
	// A new connection may be about to take over a session.
	return e.gw.Now().Sub(time.UnixMilli(e.client.attachedAt)) >= online.AnswerTime
}
