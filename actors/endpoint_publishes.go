package actors

import (
	"errors"

	"rollcall/cluster"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// publishes sends the publishes of an endpoint one at a time, so that none overtakes another
// while the user moves between nodes.
type publishes struct {
	lastID  uint64 // id of the newest
	busy    bool
	waiting []*queuedPublish
}

// maxPublishes bounds those that wait.
const maxPublishes = 64

// queuedPublish is a publish with all who wait for its answer.
type queuedPublish struct {
	Publish
	write  order.Write
	wanted func() bool
	done   func(*messages.Published, error)
	// replaced are the earlier publishes that this one is sent in place of.
	replaced []*queuedPublish
}

// setsOnlySession reports whether all that the publish does is to set the device's state.
func (q *queuedPublish) setsOnlySession() bool {
	return len(q.Mutations) == 1 && q.Mutations[0].Op == presence.Put && q.session != nil && !q.republished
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
func (d *deviceSession) send(w order.Write, p Publish, wanted func() bool, done func(*messages.Published, error)) {
	e := d.endpoint
	if d.queue.unanswered() >= maxPublishes {
		d.onOutcome(publishDone{session: p.session, refused: !p.republished})
		p.span.Fail(messages.ErrOverloaded.Code)
		done(nil, messages.ErrOverloaded.With("too many publishes of this endpoint wait for an answer"))
		return
	}
	p.gateway, p.attached = e.sys.node.Name, e.client.openedAt
	d.queue.lastID = max(d.queue.lastID+1, uint64(e.sys.now().UnixMicro()))
	p.id = d.queue.lastID
	q := &queuedPublish{Publish: p, write: w, wanted: wanted, done: done}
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
	if q.republished {
		q.known = q.session.stamp
	}
	e.sys.sendWrite(q.write, cluster.User(e.key.User), q.message, q.wanted, func(a any, err error) {
		answer, _ := a.(*messages.Published)
		for _, earlier := range q.replaced {
			endSpan(earlier.span, answer, err)
			earlier.done(answer, err)
		}
		endSpan(q.span, answer, err)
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
func (p *Publish) outcome(answer *messages.Published, err error) publishDone {
	if err == nil {
		err = answer.GetError().Err()
	}
	return publishDone{
		session: p.session, refused: err != nil && !errors.Is(err, messages.ErrTimeout) && !p.republished,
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
