package actors

import (
	"cmp"
	"context"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/trouter"
)

var errNewerConnection = messages.ErrMoved.With("the endpoint has a newer connection")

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
		m.done <- attachResult{err: errNewerConnection}
		return
	}
	if e.erased {
		e.client.disconnect(CloseSuperseded)
		e.end() // Attach goes on with a new endpoint
		return
	}
	now := e.sys.now()
	if e.client.conn != nil {
		e.client.conn.Close(CloseSuperseded)
	} else {
		e.sys.metrics.connected.Inc()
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
		e.session.lease(now.Add(LeaseTime + PingEvery))
	}
	if resumed {
		e.onAck(ack{e.client.epoch, m.Ack})
		e.sendAgain(e.queue.Replay(now))
		return
	}
	e.watches.read()
}

// inheritTimeout bounds how long a welcome waits for the length of the stored list.
const inheritTimeout = 250 * time.Millisecond

// inheritedLength returns the length of the stored list that a new endpoint is about to take over.
// It is 0 if the endpoint exists and knows its list, in a login storm, and if the owner does not
// answer in time. The endpoint reads the list again, and handles errors then.
func (t *endpoints) inheritedLength(ctx context.Context, k EndpointKey) int {
	s := t.sys
	if t.keyed(k) != nil || !s.listLimiter.enterIfQuiet() {
		return 0
	}
	got := make(chan *messages.Subscribed, 1)
	s.node.Ask(cluster.User(k.User), &messages.Subscribe{Endpoint: k.ID}, RequestTimeout, func(a any, _ error) {
		if next := s.listLimiter.leave(); next != nil {
			s.node.Go(next)
		}
		list, _ := a.(*messages.Subscribed)
		got <- list
	})
	ctx, cancel := context.WithTimeout(ctx, inheritTimeout)
	defer cancel()
	select {
	case list := <-got:
		targets, _ := messages.ToUsers(list.GetTargets())
		return len(targets)
	case <-ctx.Done():
		return 0
	}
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
		return &e.sys.lazyLimits
	}
	return &e.sys.limits
}

// caughtUp reports whether the client has acknowledged all that it would without a wait.
func (e *endpoint) caughtUp() bool {
	if e.limits == &e.sys.lazyLimits && e.client.conn != nil {
		return e.queue.InFlight() < trouter.LazyWindow/2 && e.queue.Bytes() <= waveQueueBytes
	}
	return e.queue.InFlight() == 0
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

// end is the endpoint's last turn.
func (e *endpoint) end() {
	if e.ended {
		return
	}
	e.client.disconnect(CloseGoingAway)
	e.ended = true
	e.sys.wheel.Stop(&e.timer)
	e.sys.endpoints.forget(e)
	e.watches.end(e.watches.list)
	e.watches.list, e.queue = nil, trouter.Queue[*Update]{}
	e.count()
	e.done() // so that nobody makes another
	close(*e.doneChan.Load())
	e.mailbox.Stop()
}

// onTick sends batches again, drops expired ones, checks the connection and ends the endpoint
// after its grace.
func (e *endpoint) onTick() {
	e.armed = time.Time{}
	now := e.sys.now()
	if !e.client.lostAt.IsZero() && !now.Before(e.client.lostAt.Add(EndpointGrace)) {
		e.end()
		return
	}
	switch e.queue.Expire(now, e.limits) {
	case trouter.Stalled:
		e.client.disconnect(CloseSlow)
	case trouter.Resync: // batches are gone for good: only a new session can go on
		e.sys.metrics.resyncs.Inc()
		e.resumeToken = secret{}
		e.client.disconnect(CloseSlow)
	}
	e.sendAgain(e.queue.Due(now))
	if e.client.conn != nil && !now.Before(e.client.checkAt) {
		e.client.check(now)
	}
}

// arm sets the timer to the next of these.
func (e *endpoint) arm(now time.Time) {
	next := e.client.checkAt
	if e.client.conn == nil {
		next = e.client.lostAt.Add(EndpointGrace)
	}
	if d, ok := e.queue.Deadline(e.limits); ok && d.Before(next) {
		next = d
	}
	if again := e.watches.wave.deadline; !again.IsZero() && again.Before(next) {
		next = again
	}
	if next.Before(now) {
		next = now
	}
	if !next.Equal(e.armed) {
		e.armed = next
		e.sys.wheel.Schedule(&e.timer, next)
	}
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
