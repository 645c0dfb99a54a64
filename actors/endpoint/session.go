package endpoint

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/presence"
)

// deviceSession holds the session that the client's device has published, and the device's publishes that the owner has
// not answered yet.
type deviceSession struct {
	endpoint    *endpoint
	alive       bool              // the device has published a session, or has inherited one
	returning   bool              // the client has reconnected and has not reported user activity since
	lost        bool              // see noteLoss
	quietStored bool              // the owner has stored that this connection's client is quiet
	failures    uint8             // how often in a row a statement has failed
	lead        atomic.Int32      // how far the cluster's clock was ahead when the statement was made, in ms
	last        *publishedSession // the latest change of the session; nil if this endpoint knows none
	lastUsed    atomic.Int64      // when the device was last used, in unix ms; 0 if unknown
	keptUntil   int64             // when a session that was published without a connection ends, in unix ms; or 0
	sleepEnd    int64             // see continueSleep
	provingAt   int64             // when prove sent a ping that is not answered yet, in unix ms; or 0
	stateAt     int64             // when the statement must be sent, in unix ms; or 0
	proof       atomic.Int64      // see connection.keepProof
	statement   atomic.Pointer[presence.Statement]
	counted     *presence.Statement // the one that is in the gateway's checksum, or nil
	queue       publishes
}

// receive handles the messages that concern the session, and ignores others.
func (d *deviceSession) receive(msg any) {
	switch m := msg.(type) {
	case *publish:
		d.onPublish(m)
	case publishAnswer:
		d.onPublishAnswer(m)
	case publishDone:
		d.onPublishDone(m)
	case activity:
		d.onActivity(m)
	case restate:
		d.onRestate(m)
	case stated:
		d.onStated(m)
	case inquired:
		d.onInquired(m)
	case stillThere:
		d.republish(m)
	}
}

func (d *deviceSession) onPublish(m *publish) {
	e := d.endpoint
	if !e.takes(m.epoch) {
		return
	}
	if newest := d.last.version(); m.forwarded && m.write.Stamp.Version < newest {
		m.done(&messages.Published{Error: write.Status(write.RefusedStamp{Offered: newest + 1})}, nil)
		return
	}
	key := presence.SessionKey(e.key.ID)
	p := devicePublish{Outgoing: m.Outgoing}
	for i := range m.Mutations {
		x := &m.Mutations[i]
		if x.Key != key {
			continue
		}
		if s, ok := x.Value.(presence.Session); ok {
			d.complete(x, s)
		}
		p.session = d.remember(*x, m.write)
		d.lost = false
		if e.client.wake(e.gw.Now()); d.alive && (e.client.conn == nil || e.client.silent()) {
			d.keptUntil = x.Expires
		}
		d.revise()
	}
	if m.done != nil {
		d.send(m.write, p, m.waits, m.done)
		return
	}
	d.publish(m.epoch, m.id, m.write, p)
}

// restateWithin is the period after a reconnect in which a repeated state is assumed to come from the client software,
// not from user activity.
const restateWithin = 10 * time.Second

// complete fills in a session's device type and last activity. A publish counts as activity, unless the client has just
// reconnected and only repeats its state.
func (d *deviceSession) complete(m *presence.Mutation, s presence.Session) {
	e := d.endpoint
	if s.Device == presence.DeviceUnknown {
		s.Device = e.client.device
	}
	now := e.gw.Now().UnixMilli()
	if s.LastActive == 0 && d.returning && now-e.client.attachedAt < restateWithin.Milliseconds() {
		m.Repeat = d.last == nil || d.last.sameState(s)
	}
	switch {
	case s.LastActive != 0:
		d.lastUsed.Store(s.LastActive)
	case !m.Repeat:
		d.lastUsed.Store(now)
	case d.last != nil:
		s.LastActive = d.lastUsed.Load()
	}
	m.Value = s
}

// publishedSession is a change of the session that the device has published: a Put or a Clear.
type publishedSession struct {
	presence.Mutation
	sent     presence.Version  // the version with which the change was sent to the owner
	stamp    presence.Stamp    // the stamp under which the owner stored it; zero if unknown
	previous *publishedSession // the change to fall back to if this one is refused; nil once accepted, or if unknown
	wasAlive bool              // the value of deviceSession.alive before this change
	refused  bool
}

// version returns the change's position in the order of writes, or 0 if o is nil. The endpoint must refuse a forwarded
// publish with a lower version itself, and not leave that to the owner. Otherwise it would remember the outdated state
// and repeat it to the user's next owner.
func (o *publishedSession) version() presence.Version {
	if o == nil {
		return 0
	}
	return max(o.sent, o.stamp.Version)
}

// inBackground reports whether the change moves the device to the background. o may be nil.
func (o *publishedSession) inBackground() bool {
	if o == nil {
		return false
	}
	s, isSession := o.Value.(presence.Session)
	return isSession && s.InBackground()
}

// sameState reports whether s has the same availability and activity as the published session.
func (o *publishedSession) sameState(s presence.Session) bool {
	v, ok := o.Value.(presence.Session)
	return ok && v.Availability == s.Availability && v.Activity == s.Activity
}

// remember records a Put or Clear of the session, so that the session can be published again if its owner or all its
// replicas are lost.
func (d *deviceSession) remember(m presence.Mutation, w order.Write) *publishedSession {
	if m.Op != presence.Put && m.Op != presence.Clear {
		return nil
	}
	d.last = &publishedSession{Mutation: m, sent: w.Stamp.Version, previous: d.last, wasAlive: d.alive}
	d.alive = m.Op == presence.Put && !d.last.inBackground()
	return d.last
}

// onOutcome records the owner's answer to a session change. After a refusal it reverts to the last change that was not
// refused.
func (d *deviceSession) onOutcome(m publishDone) {
	if m.session == nil {
		return
	}
	if m.session.refused = m.refused; !m.refused {
		m.session.stamp, m.session.previous = cmp.Or(m.stamp, m.session.stamp), nil
	}
	for d.last != nil && d.last.refused {
		d.alive, d.last = d.last.wasAlive, d.last.previous
	}
}

func (d *deviceSession) onActivity(m activity) {
	e := d.endpoint
	if !e.takes(m.epoch) {
		return
	}
	now := e.gw.Now()
	d.lastUsed.Store(now.UnixMilli())
	d.returning = false
	e.client.wake(now)
	d.report()
	d.publish(m.epoch, m.id, m.write, d.publication(presence.Mutation{Op: presence.Touch, Key: presence.SessionKey(e.key.ID)}, now))
}

func (d *deviceSession) publish(epoch uint32, id uint64, w order.Write, p devicePublish) {
	touch, background := p.onlyTouches(), p.session.inBackground()
	d.send(w, p, d.endpoint.client.stillWaits(), func(a *messages.Published, err error) {
		d.endpoint.mailbox.PostOwn(publishAnswer{epoch, id, touch, background, a, err})
	})
}

// onPublishAnswer passes the owner's answer on to the client. A request without an id is answered only if it failed. An
// activity report without an id is answered only if the device must publish its session again. Publishes that the
// endpoint made itself have epoch 0 and are never answered.
func (d *deviceSession) onPublishAnswer(m publishAnswer) {
	e := d.endpoint
	if e.client.conn == nil || !e.client.isCurrent(m.epoch) {
		return
	}
	err := m.err
	if err == nil {
		err = m.answer.GetError().Err()
	}
	unanswered := m.id == 0 && (err == nil || m.epoch == 0 || m.touch && !errors.Is(err, messages.ErrNoSession))
	if !unanswered {
		e.client.conn.Answer(m.id, Answer{Err: err, Version: m.answer.GetVersion(), Copies: int(m.answer.GetCopies())})
		e.client.unwritten = true
	}
	if m.background && err == nil {
		// On this connection the device would look as if it were in use, and stay Away.
		e.client.conn.Flush()
		e.client.disconnect(CloseBackground)
	}
}

// noteLoss is called if the owner has had a session of this endpoint, and has none for this connection. A returning client gets
// a moment to publish.
func (d *deviceSession) noteLoss() {
	c := &d.endpoint.client
	d.lost = d.returning && !d.alive
	if due := d.endpoint.gw.Now().Add(online.AnswerTime); d.lost && due.Before(c.checkAt) {
		c.checkAt = due
	}
}

// tellLoss tells a client that has returned without publishing that its device is not shown.
func (d *deviceSession) tellLoss() {
	c := &d.endpoint.client
	if d.lost && !d.alive && c.sleptAt.IsZero() {
		c.conn.Answer(0, Answer{Err: messages.ErrNoSession})
		c.unwritten = true
	}
	d.lost = false
}

// prove asks the client whether it is still there, so that its session can be published again. Recent input does not
// prove that: after a pause or a partition, it may come from a client that has long since left or moved.
func (d *deviceSession) prove() {
	e := d.endpoint
	if !d.repeatable() || e.gw.Now().Sub(time.UnixMilli(d.provingAt)) < pongTimeout { // a new ping would void the answer to the last
		return
	}
	d.provingAt = e.gw.Now().UnixMilli()
	m := stillThere{e.client.epoch, e.gw.Writes.Own()}
	if c, ok := e.client.conn.(interface{ RoundTrip(done func()) }); ok {
		if now := e.gw.Now(); now.Sub(e.client.conn.LastHeard()) >= SilentCheckEvery { // or the answer might not change that time
			e.gw.pings.expect(e, now)
		}
		c.RoundTrip(func() { e.mailbox.PostOwn(m) })
		return
	}
	d.republish(m)
}

func (d *deviceSession) repeatable() bool {
	e := d.endpoint
	return d.alive && d.last != nil && isOpen(e.client.conn) && !e.client.absent() && e.bye == nil
}

// stillThere reports that the client has answered on its connection.
type stillThere struct {
	epoch uint32
	write order.Write // stamped before the client was asked, and so before anything that it writes after leaving
}

// republish publishes the device's session again, without counting as user activity. The owner ignores it if it has a
// newer session, since the client may have moved to another gateway unnoticed.
func (d *deviceSession) republish(answer stillThere) {
	e := d.endpoint
	if d.provingAt = 0; !e.client.isCurrent(answer.epoch) || !d.repeatable() {
		return
	}
	m, now := d.last.Mutation, e.gw.Now()
	m.Expires = now.Add(online.StoredLease).UnixMilli()
	if s, ok := m.Value.(presence.Session); ok {
		s.LastActive = cmp.Or(d.lastUsed.Load(), s.LastActive)
		m.Value = s
	}
	p := d.publication(m, now)
	p.Again, p.session = true, d.last
	d.publish(0, 0, answer.write, p)
}

func (d *deviceSession) publication(m presence.Mutation, now time.Time) (p devicePublish) {
	e := d.endpoint
	p.Publish = write.Publish{Device: e.key.ID, Mutations: []presence.Mutation{m}, Received: now}
	p.Gateway, p.Attached = e.gw.Node.Name, e.client.openedAt
	return p
}

// publishes queues an endpoint's publishes. They are sent one at a time, so that none overtakes another while the user
// moves between nodes.
type publishes struct {
	busy    bool
	waiting []*queuedPublish
}

// MaxPublishes bounds the queued publishes of one endpoint.
const MaxPublishes = 64

// devicePublish is a publish of the endpoint's own user.
type devicePublish struct {
	write.Outgoing
	// session is the change of the device's session that this publish makes, or nil. Only the endpoint's actor may read
	// it.
	session *publishedSession
}

func (p *devicePublish) onlyTouches() bool {
	return len(p.Mutations) == 1 && p.Mutations[0].Op == presence.Touch
}

// queuedPublish is a publish in the queue, with the callback for its answer.
type queuedPublish struct {
	devicePublish
	write  order.Write
	wanted func() bool
	done   func(*messages.Published, error)
	// replaced lists the earlier publishes that this one supersedes. They get the same answer.
	replaced []*queuedPublish
}

// setsOnlySession reports whether the publish only sets the device's state.
func (q *queuedPublish) setsOnlySession() bool {
	return len(q.Mutations) == 1 && q.Mutations[0].Op == presence.Put && q.session != nil && !q.Again
}

// replace lets q supersede the publish that is queued before it, and reports whether it did. That is possible if both
// publishes only set the device's state, and q is the newer one.
func (q *queuedPublish) replace(earlier *queuedPublish) bool {
	if !q.setsOnlySession() || !earlier.setsOnlySession() || q.write.Stamp.Compare(earlier.write.Stamp) <= 0 {
		return false
	}
	q.replaced, earlier.replaced = append(earlier.replaced, earlier), nil
	q.session.previous, q.session.wasAlive = earlier.session.previous, earlier.session.wasAlive
	return true
}

// unanswered returns the number of queued publishes, including superseded ones.
func (p *publishes) unanswered() (n int) {
	for _, q := range p.waiting {
		n += 1 + len(q.replaced)
	}
	return n
}

// send sends a publish to the user's actor once the earlier ones are answered. Of consecutive queued device states,
// only the newest is sent. done may run in any goroutine and must not block.
func (d *deviceSession) send(w order.Write, p devicePublish, wanted func() bool, done func(*messages.Published, error)) {
	e := d.endpoint
	if d.queue.unanswered() >= MaxPublishes {
		err := messages.ErrOverloaded.With("too many publishes of this endpoint wait for an answer")
		d.onOutcome(publishDone{session: p.session, refused: !p.Again})
		d.retryStatement()
		write.EndSpan(p.Span, nil, err)
		done(nil, err)
		return
	}
	p.Gateway, p.Attached = e.gw.Node.Name, e.client.openedAt
	q := &queuedPublish{devicePublish: p, write: w, wanted: wanted, done: done}
	switch last := len(d.queue.waiting) - 1; {
	case !d.queue.busy:
		d.sendNow(q)
	case last >= 0 && q.replace(d.queue.waiting[last]):
		d.queue.waiting[last] = q
	default:
		d.queue.waiting = append(d.queue.waiting, q)
	}
}

func (d *deviceSession) sendNow(q *queuedPublish) {
	e := d.endpoint
	d.queue.busy = true
	if q.session != nil {
		d.stateAt = 0
		d.revise()
		q.Statement = d.word()
	}
	if q.Again {
		q.Known = q.session.stamp
	}
	e.gw.Writes.SendAsync(q.write, mailbox.User(e.key.User), q.Message, q.wanted, func(a any, err error) {
		answer, _ := a.(*messages.Published)
		for _, earlier := range q.replaced {
			write.EndSpan(earlier.Span, answer, err)
			earlier.done(answer, err)
		}
		write.EndSpan(q.Span, answer, err)
		q.done(answer, err)
		e.mailbox.PostOwn(q.outcome(answer, err))
	})
}

// publishDone reports the outcome of a publish to the endpoint, which then sends the next one.
type publishDone struct {
	session   *publishedSession // nil if the publish did not change the session
	word      presence.Statement
	touch     bool
	failed    bool
	signedOut bool // see messages.Published
	refused   bool
	stamp     presence.Stamp
}

// outcome converts the owner's answer to a publishDone. A timeout does not count as a refusal, because the change may
// have been stored. Nor does a failure to publish a session again (p.Again), because that session was already stored
// once.
func (p *devicePublish) outcome(answer *messages.Published, err error) publishDone {
	if err == nil {
		err = answer.GetError().Err()
	}
	return publishDone{
		session: p.session, word: p.Statement, touch: p.onlyTouches(), failed: err != nil, signedOut: answer.GetSignedOut(),
		refused: err != nil && !errors.Is(err, messages.ErrTimeout) && !p.Again,
		stamp:   presence.Stamp{Version: presence.Version(answer.GetStamp()), Node: answer.GetStampNode()},
	}
}

func (d *deviceSession) onPublishDone(m publishDone) {
	d.onOutcome(m)
	switch {
	case m.signedOut && m.session == d.last:
		d.alive = false
	case m.failed && (m.session != nil || m.touch):
		d.retryStatement()
	case m.session != nil && m.word != d.word(): // the newer statement may have arrived first, and found no session
		d.state()
	case m.session != nil:
		d.quietStored = m.word.Quiet
	}
	d.queue.busy = false
	if w := d.queue.waiting; len(w) > 0 {
		d.queue.waiting = w[1:]
		if len(w) == 1 {
			d.queue.waiting = nil
		}
		d.sendNow(w[0])
	}
}
