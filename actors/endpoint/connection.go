package endpoint

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"rollcall/actors/online"
	"rollcall/actors/trouter"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/messages"
	"rollcall/presence"
)

// connection is the endpoint's state for its client's current or most recent connection.
type connection struct {
	endpoint    *endpoint
	conn        Conn // nil while the client is disconnected
	epoch       uint32
	device      presence.Device
	unwritten   bool // conn has queued output that needs a Flush
	pongOwed    bool // the next write ends with a pong
	backlog     bool // the last write has left updates behind a full window, which follow even if the client is quiet
	attention   attention
	sentAway    bool          // the node's shutdown has ended the connection
	lostBy      online.Cause  // why the last connection ended
	lastSilence time.Duration // for how long the last connection had been silent when it ended
	attachedAt  int64         // when the latest connection was attached, in unix ms
	openedAt    int64         // Attach.Opened of the latest connection, in unix ms; it orders a device's connections

	names map[presence.UserID]string // by which the last connection has watched users; nil while it is open

	lostAt      time.Time // when the last connection ended; zero while connected
	checkAt     time.Time // when the next heartbeat check is due
	sleptAt     time.Time // when the device reported that it sleeps; zero while it is awake
	silentSince time.Time // the last sign of life before an unanswered ping; zero while the device answers
}

// isOpen reports whether a connection exists, and neither side is known to have begun to close it.
func isOpen(conn Conn) bool {
	c, ok := conn.(interface{ Closing() bool })
	return conn != nil && (!ok || !c.Closing())
}

// onAttach accepts a new connection. A client that resumes gets only its unacknowledged batches. Otherwise the endpoint
// begins a new session, and registers with every watched user again.
func (e *endpoint) onAttach(m *attach) {
	if e.bye != nil {
		// Finish the pending sign-out first. Gateway.Attach sees this endpoint end, and retries with a new one.
		e.signOut()
		return
	}
	if e.leaving {
		m.done <- attachResult{err: messages.ErrClosing}
		return
	}
	if isOpen(e.client.conn) && m.Opened.UnixMilli() < e.client.openedAt {
		m.done <- attachResult{err: write.ErrNewerConnection}
		return
	}
	if e.erased {
		e.client.disconnect(CloseSuperseded)
		e.end() // Gateway.Attach sees this endpoint end, and retries with a new one
		return
	}
	now := e.gw.Now()
	if e.client.conn != nil {
		e.client.keepNames()
		e.client.conn.Close(CloseSuperseded)
	} else {
		e.gw.Metrics.Connected.Inc()
	}
	e.client.epoch++
	e.client.conn, e.client.lostAt, e.client.attachedAt = m.Conn, time.Time{}, now.UnixMilli()
	e.client.openedAt, e.client.device, e.session.returning = m.Opened.UnixMilli(), m.Device, m.Session != ""
	e.openedAt.Store(e.client.openedAt)
	e.connected.Store(true)
	e.client.attention = alwaysLooking
	e.client.pongOwed = false
	e.session.quietStored = false
	e.session.lost = false
	e.client.checkAt = e.gw.onBeat(now.Add(e.client.firstBeat()))
	if e.session.sleepEnd, e.session.provingAt = 0, 0; !e.client.sleptAt.IsZero() {
		e.session.continueSleep(e.session.word().Until)
	}
	e.client.silentSince, e.client.sleptAt = time.Time{}, time.Time{}
	e.session.reportReturn(now)
	e.limits = e.limitsFor(m.LazyAcks)
	resumed := e.resumes(m.Session, m.Ack)
	if !resumed {
		e.begin()
		e.noteOrigin(m)
		e.client.names = nil
	}
	e.followPolicy()
	if e.setGrant(m.Grant); !resumed {
		if e.client.epoch > 1 { // another connection has created the endpoint since the list was read, and may have changed it
			m.inherited = nil
		}
		e.watches.begin(m)
	}
	e.reportHiding()
	e.client.conn.Welcome(Attached{
		Address: e.address(), Session: e.sessionID(), Resumed: resumed, Watching: e.watches.count(),
		LazyAcks: m.LazyAcks, UnstoredList: e.watches.unstored, Names: e.client.names,
	})
	e.client.names = nil
	e.client.unwritten = true
	m.done <- attachResult{link: &Link{endpoint: e, epoch: e.client.epoch}}
	if resumed {
		e.onAck(ack{e.client.epoch, m.Ack})
		e.sendAgain(e.queue.Replay(now))
	}
	if resumed && e.session.last.inBackground() {
		e.session.noteLoss()
	}
}

// keepNames remembers the names of a connection that ends.
func (c *connection) keepNames() {
	if conn, ok := c.conn.(interface {
		Names() map[presence.UserID]string
	}); ok {
		c.names = conn.Names()
	}
}

// resumes reports whether a client can resume its session. The session argument must match the resume token, and the
// queue must still hold every batch after last, the last sequence number that the client received.
func (e *endpoint) resumes(session string, last uint64) bool {
	return e.resumeToken != (secret{}) && session == e.sessionID() && e.postedAck <= last && last <= e.queue.LastSeq()
}

func (e *endpoint) limitsFor(lazyAcks bool) *trouter.Limits {
	switch {
	case e.key.isSubscription():
		return &callLimits
	case lazyAcks:
		return &e.gw.LazyLimits
	}
	return &e.gw.Limits
}

// callLimits are the queue limits for a webhook subscription. Its receiver gets one batch at a time, and may be
// unreachable for as long as the subscription lives.
var callLimits = trouter.Limits{
	Window: 1, BatchItems: 100, BatchBytes: 128 << 10, QueueBytes: 256 << 10, TTL: 24 * time.Hour, Stall: 24 * time.Hour,
}

// begin starts a new delivery session, discarding the old one's queue.
func (e *endpoint) begin() {
	e.resumeToken, e.postedAck = newSecret(), 0
	e.queue = trouter.Queue[*Update]{}
	e.watches.wave = registrationWave{}
	if e.mask != nil {
		// Ask the owner again whether the user is hiding. The client may have got higher versions at another gateway,
		// and asking again moves this endpoint's versions past them.
		e.mask.known = false
	}
	for i := range e.watches.list {
		e.watches.restart(&e.watches.list[i])
	}
}

func (c *connection) onDetach(m detach) {
	e := c.endpoint
	if c.conn == nil || m.epoch != c.epoch {
		return
	}
	c.keepProof(e.gw.Now())
	c.keepNames()
	c.conn, c.lastSilence = nil, e.gw.Now().Sub(c.conn.LastHeard())
	e.connected.Store(false)
	c.lostAt, c.lostBy = e.gw.Now(), m.cause
	e.queue.Detach()
	e.gw.Metrics.Connected.Dec()
	e.session.report()
}

// disconnect closes the connection. The endpoint remains for EndpointGrace.
func (c *connection) disconnect(r CloseReason) {
	if c.conn == nil {
		return
	}
	if r == CloseSlow {
		c.endpoint.gw.Metrics.Slow.Inc()
	}
	c.conn.Close(r)
	c.onDetach(detach{c.epoch, endings[r]})
}

// supersededElsewhere reports that the client has connected to another gateway.
type supersededElsewhere struct {
	openedAt int64 // when the connection to the other gateway was opened, in unix ms; 0 if unknown
}

// onSuperseded ends the endpoint because its client has connected to another gateway, which takes over the session and
// the watch list.
func (e *endpoint) onSuperseded(m supersededElsewhere) {
	if m.openedAt != 0 && m.openedAt < e.client.openedAt {
		return // the client has since reconnected here
	}
	e.session.alive = false
	e.client.disconnect(CloseSuperseded)
	e.end()
}

func (e *endpoint) onGoingAway(m connectionMove) {
	e.leaving = true
	if m.stay && e.client.conn != nil {
		return
	}
	if e.client.conn != nil && m.move != nil {
		e.client.conn.Move(m.hint)
		m.move.moved.Add(1)
	}
	e.client.sentAway = e.client.sentAway || e.client.conn != nil
	e.client.disconnect(CloseGoingAway)
	e.disconnected.Store(true)
}

// evict asks an endpoint to end if it has no connection.
type evict struct{ ended chan<- bool }

func (e *endpoint) onEvict(m evict) {
	// A client can finish closing its connection, and open the next, before the endpoint has been notified.
	if !isOpen(e.client.conn) {
		e.client.onDetach(detach{epoch: e.client.epoch})
	}
	if !e.client.lostAt.IsZero() {
		e.end()
	}
	m.ended <- e.ended
}

// userErased tells an endpoint that its user and its stored watch list have been erased.
type userErased struct{ done chan<- struct{} }

func (e *endpoint) onErased(m userErased) {
	defer close(m.done)
	e.erased = true
	if !isOpen(e.client.conn) { // the connection may have closed before the endpoint was notified
		e.client.onDetach(detach{epoch: e.client.epoch})
	}
	e.endIfErased()
}

// onBye records a sign-out, which Receive performs once the client's earlier requests are answered. Later requests are
// ignored.
func (e *endpoint) onBye(m bye) {
	if e.takes(m.epoch) {
		e.bye = &m
	}
}

// signOut ends the endpoint and asks the owner to delete its session and stored watch list. If the client wants an
// answer, its connection stays open until both deletions are stored.
func (e *endpoint) signOut() {
	m := e.bye
	e.signedOut.Store(true)
	conn, gateway, openedAt := e.client.conn, e.gw.Node.Name, e.client.openedAt
	var writes []write.Request
	// A client that signs out has its session cleared even if this endpoint knows of none, because the device may have
	// published one through another gateway.
	if e.session.alive || m.fromClient && !e.key.User.Application() {
		end := e.session.publication(presence.Mutation{Op: presence.Clear, Key: presence.SessionKey(e.key.ID)}, e.gw.Now())
		writes = append(writes, end.Message)
	}
	writes = append(writes, func(at *messages.WriteStamp) any {
		return &messages.Subscribe{Endpoint: e.key.ID, Replace: true, End: true, Gateway: gateway, Attached: openedAt, Write: at}
	})
	e.session.alive = false
	e.client.onDetach(detach{epoch: e.client.epoch})
	e.end()
	f := &farewell{conn: conn, id: m.id, pending: len(writes), failed: e.gw.CompareSessions}
	if m.id == 0 {
		f.finish()
		f.conn = nil
	}
	for _, request := range writes {
		e.gw.Writes.SendAsync(m.write, mailbox.User(e.key.User), request, func() bool { return isOpen(conn) }, f.onAnswer)
	}
}

// farewell answers a client's sign-out (bye) after the endpoint has ended, and then closes the connection.
type farewell struct {
	conn   Conn // nil if the client is disconnected or wants no answer
	id     uint64
	failed func()

	mu      sync.Mutex
	pending int // the number of writes not yet answered
	err     error
}

func (f *farewell) onAnswer(a any, err error) {
	if answer, ok := a.(write.Answer); ok {
		err = answer.GetError().Err()
	}
	if errors.Is(err, messages.ErrPublishRate) {
		err = nil // ending a session is never rate-limited, so this error means that there was no session
	}
	if err != nil {
		f.failed()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = cmp.Or(f.err, err)
	if f.pending--; f.pending == 0 {
		f.finish()
	}
}

func (f *farewell) finish() {
	if f.conn == nil {
		return
	}
	f.conn.Answer(f.id, Answer{Err: f.err})
	f.conn.Flush()
	if f.err != nil {
		f.conn.Close(CloseGoingAway) // this reason lets the client reconnect and retry the sign-out
		return
	}
	f.conn.Close(CloseEnded)
}
