package endpoint

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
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

// isOpen reports whether a connection exists, and neither side is known to have begun to close it.
func isOpen(conn Conn) bool {
	c, ok := conn.(interface{ Closing() bool })
	return conn != nil && (!ok || !c.Closing())
}

// onAttach takes a new connection. With the session that is still here the
// client gets what it has not acknowledged and nothing else; otherwise its
// durable list is read and every watched user registered anew.
func (e *endpoint) onAttach(m *attach) {
	if e.bye != nil {
		e.signOut() // Attach goes on with a new endpoint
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
		e.end() // Attach goes on with a new endpoint
		return
	}
	now := e.gw.Now()
	if e.client.conn != nil {
		e.client.conn.Close(CloseSuperseded)
	} else {
		e.gw.Metrics.Connected.Inc()
	}
	e.client.epoch++
	e.client.conn, e.client.lostAt, e.client.attachedAt = m.Conn, time.Time{}, now.UnixMilli()
	e.client.openedAt, e.client.device, e.session.returning = m.Opened.UnixMilli(), m.Device, m.Session != ""
	e.openedAt.Store(e.client.openedAt)
	e.connected.Store(true)
	e.client.checkAt, e.session.renewAt = now.Add(firstBeat(e.number)), time.Time{}
	e.client.silentSince, e.client.sleptAt = time.Time{}, time.Time{}
	e.limits = e.limitsFor(m.LazyAcks)
	resumed := e.resumes(m.Session, m.Ack)
	if !resumed {
		e.begin()
		e.watches.clientVersions = m.Have
	}
	e.client.conn.Welcome(Attached{
		Address: e.address(), Session: e.resumeToken.String(), Resumed: resumed, Watching: cmp.Or(len(e.watches.list), m.inherited), LazyAcks: m.LazyAcks,
	})
	e.client.unwritten = true
	m.done <- attachResult{link: &Link{endpoint: e, epoch: e.client.epoch}}
	if e.session.alive {
		e.session.lease(now.Add(env.LeaseTime + PingEvery))
	}
	if resumed {
		e.onAck(ack{e.client.epoch, m.Ack})
		e.sendAgain(e.queue.Replay(now))
		return
	}
	e.watches.read()
}

// resumes reports whether the queue has all batches that follow the last one that the client has.
func (e *endpoint) resumes(session string, last uint64) bool {
	return e.resumeToken != (secret{}) && session == e.resumeToken.String() && e.postedAck <= last && last <= e.queue.LastSeq()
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

// callLimits bound what waits for a receiver. It is called with one batch at a time, and
// waited for as long as its subscription lives.
var callLimits = trouter.Limits{
	Window: 1, BatchItems: 100, BatchBytes: 128 << 10, QueueBytes: 256 << 10, TTL: 24 * time.Hour, Stall: 24 * time.Hour,
}

// begin starts a new session without the queue and the versions of the old one.
func (e *endpoint) begin() {
	e.resumeToken, e.postedAck = newSecret(), 0
	e.queue = trouter.Queue[*Update]{}
	e.watches.wave = registrationWave{}
	for i := range e.watches.list {
		e.watches.list[i].setVersion(0)
	}
}

func (c *connection) onDetach(m detach) {
	e := c.endpoint
	if c.conn == nil || m.epoch != c.epoch {
		return
	}
	c.conn = nil
	e.connected.Store(false)
	c.lostAt = e.gw.Now()
	e.queue.Detach()
	e.gw.Metrics.Connected.Dec()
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
		c.endpoint.gw.Metrics.Slow.Inc()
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

// supersededElsewhere says that the client has connected to another gateway.
type supersededElsewhere struct {
	openedAt int64 // unix ms of that connection; 0: not known
}

// onSuperseded ends the endpoint of a client that has connected to another gateway. Its session
// and its list go on there.
func (e *endpoint) onSuperseded(m supersededElsewhere) {
	if m.openedAt != 0 && m.openedAt < e.client.openedAt {
		return // the client has come back since
	}
	e.client.disconnectFor(CloseSuperseded)
	e.session.alive = false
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
	e.client.disconnect(CloseGoingAway)
	e.disconnected.Store(true)
}

// evict asks an endpoint to end if it has no connection.
type evict struct{ ended chan<- bool }

func (e *endpoint) onEvict(m evict) {
	// A client has the answer to its close frame before the endpoint is told of the end.
	if !isOpen(e.client.conn) {
		e.client.onDetach(detach{e.client.epoch})
	}
	if !e.client.lostAt.IsZero() {
		e.end()
	}
	m.ended <- e.ended
}

// userErased tells an endpoint that its durable list is gone.
type userErased struct{ done chan<- struct{} }

func (e *endpoint) onErased(m userErased) {
	defer close(m.done)
	e.erased = true
	if !isOpen(e.client.conn) { // see onEvict
		e.client.onDetach(detach{e.client.epoch})
	}
	e.endIfErased()
}

// onBye signs out once the client's earlier requests are answered. Later ones are ignored.
func (e *endpoint) onBye(m bye) {
	if e.takes(m.epoch) {
		e.bye = &m
	}
}

// signOut ends the endpoint, and has the owner clear its session and its durable list. A client that
// wants an answer keeps its connection until both are stored.
func (e *endpoint) signOut() {
	m := e.bye
	e.signedOut.Store(true)
	conn, gateway, openedAt := e.client.conn, e.gw.Node.Name, e.client.openedAt
	var writes []write.Request
	if e.session.alive || m.id != 0 && !e.key.User.Application() { // a session may be on its way from another gateway
		end := e.session.publication(presence.Mutation{Op: presence.Clear, Key: presence.SessionKey(e.key.ID)}, e.gw.Now())
		writes = append(writes, end.Message)
	}
	writes = append(writes, func(at *messages.WriteStamp) any {
		return &messages.Subscribe{Endpoint: e.key.ID, Replace: true, End: true, Gateway: gateway, Attached: openedAt, Write: at}
	})
	e.session.alive = false
	e.client.onDetach(detach{e.client.epoch})
	e.end()
	f := &farewell{conn: conn, id: m.id, pending: len(writes)}
	if m.id == 0 {
		f.finish()
		f.conn = nil
	}
	for _, request := range writes {
		e.gw.Writes.SendAsync(m.write, cluster.User(e.key.User), request, func() bool { return isOpen(conn) }, f.onAnswer)
	}
}

// farewell answers a bye after its endpoint has ended, and closes the connection.
type farewell struct {
	conn Conn // nil: there is none
	id   uint64

	mu      sync.Mutex
	pending int // writes without an answer
	err     error
}

func (f *farewell) onAnswer(a any, err error) {
	if answer, ok := a.(write.Answer); ok {
		err = answer.GetError().Err()
	}
	if errors.Is(err, messages.ErrPublishRate) {
		err = nil // the end of a session is never counted, so there was none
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
		f.conn.Close(CloseGoingAway) // the client may connect and sign out again
		return
	}
	f.conn.Close(CloseEnded)
}
