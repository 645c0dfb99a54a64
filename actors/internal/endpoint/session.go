package endpoint

import (
	"cmp"
	"errors"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// deviceSession is the session that the client's device has published, with the publishes that
// are under way to the owner.
type deviceSession struct {
	endpoint  *endpoint
	alive     bool              // the device has published a session whose lease must be renewed
	returning bool              // the client was connected before, and its user has given no sign since
	last      *publishedSession // nil if it is not known here
	lastUsed  int64             // unix ms, when the device was; 0: not known here
	renewAt   time.Time         // when the lease is renewed
	queue     publishes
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
		p.session, e.client.sleptAt = d.remember(*x, m.write), time.Time{}
	}
	if m.done != nil {
		d.send(m.write, p, m.waits, m.done)
		return
	}
	d.publish(m.epoch, m.id, m.write, p)
}

// restateWithin is the time in which a client that has come back repeats its state by itself.
const restateWithin = 10 * time.Second

// complete adds the device and the time of its last use to a session. The device is in use now,
// unless its client has just come back and repeats its state, which needs no user.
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
		d.lastUsed = s.LastActive
	case !m.Repeat:
		d.lastUsed = now
	case d.last != nil:
		s.LastActive = d.lastUsed
	}
	m.Value = s
}

// publishedSession is a change of the session that the device has published: a Put or a Clear.
type publishedSession struct {
	presence.Mutation
	sent     presence.Version  // with which it was sent to the owner
	stamp    presence.Stamp    // under which it is stored; zero: that is not known
	previous *publishedSession // what it said before, until this is answered; nil: that is not known here
	wasAlive bool              // it had a session before
	refused  bool
}

// version returns the place of the change in the order of writes, or 0 for nil. A forwarded publish
// below it has been overtaken. The endpoint must refuse that itself: it would repeat the state to
// the next owner, and an owner of an earlier release orders publishes as the endpoint sends them.
func (o *publishedSession) version() presence.Version {
	if o == nil {
		return 0
	}
	return max(o.sent, o.stamp.Version)
}

// sameState reports whether s shows the same.
func (o *publishedSession) sameState(s presence.Session) bool {
	v, ok := o.Value.(presence.Session)
	return ok && v.Availability == s.Availability && v.Activity == s.Activity
}

// remember keeps the last change of the session. It is published again if the owner is lost, or
// all nodes that had stored it.
func (d *deviceSession) remember(m presence.Mutation, w order.Write) *publishedSession {
	if m.Op != presence.Put && m.Op != presence.Clear {
		return nil
	}
	d.last = &publishedSession{Mutation: m, sent: w.Stamp.Version, previous: d.last, wasAlive: d.alive}
	d.alive = m.Op == presence.Put
	return d.last
}

// onOutcome goes back to the session before a change that the owner has refused.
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
	d.lastUsed, d.returning, e.client.sleptAt = now.UnixMilli(), false, time.Time{}
	d.publish(m.epoch, m.id, m.write, d.publication(presence.Mutation{Op: presence.Touch, Key: presence.SessionKey(e.key.ID)}, now))
}

func (d *deviceSession) publish(epoch uint32, id uint64, w order.Write, p devicePublish) {
	touch := len(p.Mutations) == 1 && p.Mutations[0].Op == presence.Touch
	d.send(w, p, d.endpoint.client.stillWaits(), func(a *messages.Published, err error) {
		d.endpoint.mailbox.PostOwn(publishAnswer{epoch, id, touch, a, err})
	})
}

// onPublishAnswer answers the client. A request without an id is answered only if it has failed, and
// a sign of activity only if the device must publish its session again. Epoch 0 is the endpoint's own request.
func (d *deviceSession) onPublishAnswer(m publishAnswer) {
	e := d.endpoint
	if e.client.conn == nil || !e.client.isCurrent(m.epoch) {
		return
	}
	err := m.err
	if err == nil {
		err = m.answer.GetError().Err()
	}
	if m.id == 0 && (err == nil || m.epoch == 0 || m.touch && !errors.Is(err, messages.ErrNoSession)) {
		return
	}
	e.client.conn.Answer(m.id, Answer{Err: err, Version: m.answer.GetVersion(), Copies: int(m.answer.GetCopies())})
	e.client.unwritten = true
}

// republish publishes the device's session again, which does not show its user as active. The
// owner may know a newer session, since the client may have moved to another gateway unnoticed.
func (d *deviceSession) republish(now, until time.Time) {
	if !d.alive || d.last == nil || !now.Before(until) {
		return
	}
	m := d.last.Mutation
	m.Expires = until.UnixMilli()
	if s, ok := m.Value.(presence.Session); ok {
		s.LastActive = d.lastUsed
		m.Value = s
	}
	p := d.publication(m, now)
	p.Again, p.session = true, d.last
	d.publish(0, 0, d.endpoint.gw.Writes.Own(), p)
}

func (d *deviceSession) onEnded() {
	e := d.endpoint
	if now := e.gw.Now(); e.client.conn != nil && !e.client.absent() && e.bye == nil {
		d.republish(now, now.Add(env.LeaseTime+PingEvery))
	}
}

// sessionEnded says that the owner does not know the device's session, or has ended it.
type sessionEnded struct{}

// lease renews the lease of the device's session, with the time of its last use. A session that
// the owner does not know any more is published again.
func (d *deviceSession) lease(until time.Time) {
	e := d.endpoint
	m := presence.Mutation{Op: presence.Lease, Key: presence.SessionKey(e.key.ID), Expires: until.UnixMilli()}
	if d.lastUsed != 0 {
		m.Value = presence.Session{LastActive: d.lastUsed}
	}
	p := d.publication(m, e.gw.Now())
	if d.last != nil {
		p.Known = d.last.stamp
	}
	e.gw.Node.Ask(cluster.User(e.key.User), p.Message(nil), env.RequestTimeout, func(a any, err error) {
		answer, _ := a.(*messages.Published)
		if err == nil && errors.Is(answer.GetError().Err(), messages.ErrNoSession) {
			e.mailbox.PostOwn(sessionEnded{})
		}
	})
}

func (d *deviceSession) publication(m presence.Mutation, now time.Time) (p devicePublish) {
	e := d.endpoint
	p.Publish = write.Publish{Device: e.key.ID, Mutations: []presence.Mutation{m}, Received: now}
	p.Gateway, p.Attached = e.gw.Node.Name, e.client.openedAt
	return p
}

// publishes sends the publishes of an endpoint one at a time, so that none overtakes another
// while the user moves between nodes.
type publishes struct {
	lastID  uint64 // id of the newest
	busy    bool
	waiting []*queuedPublish
}

// MaxPublishes bounds those that wait.
const MaxPublishes = 64

// devicePublish is a publish of the endpoint's own user.
type devicePublish struct {
	write.Outgoing
	session *publishedSession // the session change that it carries, or nil; read only in the endpoint's turns
}

// queuedPublish is a publish with all who wait for its answer.
type queuedPublish struct {
	devicePublish
	write  order.Write
	wanted func() bool
	done   func(*messages.Published, error)
	// replaced are the earlier publishes that this one is sent in place of.
	replaced []*queuedPublish
}

// setsOnlySession reports whether all that the publish does is to set the device's state.
func (q *queuedPublish) setsOnlySession() bool {
	return len(q.Mutations) == 1 && q.Mutations[0].Op == presence.Put && q.session != nil && !q.Again
}

// replace makes q stand for the publish that waits before it, if that one would leave no trace.
// Both then have the same outcome.
func (q *queuedPublish) replace(earlier *queuedPublish) bool {
	if !q.setsOnlySession() || !earlier.setsOnlySession() || q.write.Stamp.Compare(earlier.write.Stamp) <= 0 {
		return false
	}
	q.replaced, earlier.replaced = append(earlier.replaced, earlier), nil
	q.session.previous, q.session.wasAlive = earlier.session.previous, earlier.session.wasAlive
	return true
}

// unanswered returns how many publishes wait, with those that were replaced.
func (p *publishes) unanswered() (n int) {
	for _, q := range p.waiting {
		n += 1 + len(q.replaced)
	}
	return n
}

// send sends a publish of the endpoint's own user when those before it have been answered. Of
// states that wait in a row only the newest is sent. done may run in any goroutine and must not block.
func (d *deviceSession) send(w order.Write, p devicePublish, wanted func() bool, done func(*messages.Published, error)) {
	e := d.endpoint
	if d.queue.unanswered() >= MaxPublishes {
		d.onOutcome(publishDone{session: p.session, refused: !p.Again})
		p.Span.Fail(messages.ErrOverloaded.Code)
		done(nil, messages.ErrOverloaded.With("too many publishes of this endpoint wait for an answer"))
		return
	}
	p.Gateway, p.Attached = e.gw.Node.Name, e.client.openedAt
	d.queue.lastID = max(d.queue.lastID+1, uint64(e.gw.Now().UnixMicro()))
	p.ID = d.queue.lastID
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
	if q.Again {
		q.Known = q.session.stamp
	}
	e.gw.Writes.SendAsync(q.write, cluster.User(e.key.User), q.Message, q.wanted, func(a any, err error) {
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

// publishDone is the outcome of a publish. The next one follows.
type publishDone struct {
	session *publishedSession // nil: it was about none
	refused bool
	stamp   presence.Stamp
}

// outcome returns the effect of an answer on the session. After a timeout a change may be stored, so it
// counts as such; a session that is published again was stored before.
func (p *devicePublish) outcome(answer *messages.Published, err error) publishDone {
	if err == nil {
		err = answer.GetError().Err()
	}
	return publishDone{
		session: p.session, refused: err != nil && !errors.Is(err, messages.ErrTimeout) && !p.Again,
		stamp: presence.Stamp{Version: presence.Version(answer.GetStamp()), Node: answer.GetStampNode()},
	}
}

func (d *deviceSession) onPublishDone(m publishDone) {
	d.onOutcome(m)
	d.queue.busy = false
	if w := d.queue.waiting; len(w) > 0 {
		d.queue.waiting = w[1:]
		if len(w) == 1 {
			d.queue.waiting = nil
		}
		d.sendNow(w[0])
	}
}
