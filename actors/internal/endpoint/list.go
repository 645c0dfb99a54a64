package endpoint

import (
	"context"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/wheel"
)

// MaxListChanges bounds the changes of an endpoint's list that wait.
const MaxListChanges = 64

// onWatch changes the durable list when the changes before have been answered:
// sent together they could be placed in another order while the user moves
// between nodes, and a list that is to replace the old one would replace what
// was added after it.
func (ws *endpointWatches) onWatch(m *watch) {
	if !ws.endpoint.takes(m.epoch) {
		return
	}
	if ws.changes == nil {
		ws.changes = &listChanges{}
		ws.change(m)
		return
	}
	if len(ws.changes.waiting) >= MaxListChanges {
		ws.reply(m, Answer{Err: messages.ErrOverloaded.With("too many changes of this endpoint's list wait for an answer")})
		return
	}
	ws.changes.waiting = append(ws.changes.waiting, m)
}

// listChanges are what waits while a change of the list is under way.
type listChanges struct{ waiting []*watch }

func (ws *endpointWatches) change(m *watch) {
	e := ws.endpoint
	wanted := m.waits
	if wanted == nil {
		wanted = e.client.stillWaits()
	}
	ws.requestList(m, func(done func(any, error)) {
		e.gw.Writes.SendAsync(m.write, cluster.User(e.key.User), func(at *messages.WriteStamp) any {
			return &messages.Subscribe{
				Endpoint: e.key.ID, Replace: m.Replace, Add: messages.FromUsers(m.Add), Remove: messages.FromUsers(m.Remove), Write: at,
			}
		}, wanted, done)
	})
}

// nextChange sends the next change that its client still wants.
func (ws *endpointWatches) nextChange() {
	for len(ws.changes.waiting) > 0 {
		m := ws.changes.waiting[0]
		ws.changes.waiting = ws.changes.waiting[1:]
		if ws.endpoint.client.isCurrent(m.epoch) {
			ws.change(m)
			return
		}
	}
	ws.changes = nil
}

// onList takes the durable list as it is now: the client is answered,
// then what is new is registered and what is gone let go.
func (ws *endpointWatches) onList(m listAnswer) {
	e := ws.endpoint
	if m.watch != nil {
		ws.nextChange()
	}
	err := m.err
	if err == nil {
		err = write.Err(m.answer.GetError())
	}
	var targets, refused []presence.UserID
	if err == nil {
		targets, err = messages.ToUsers(m.answer.Targets)
	}
	if err == nil {
		refused, err = messages.ToUsers(m.answer.Refused)
	}
	if err != nil {
		ws.onListFailed(m, err)
		return
	}
	if m.watch != nil {
		ws.reply(m.watch, Answer{Watching: len(targets), Refused: ws.names(refused), OfWatch: true})
	}
	if m.watch == nil && m.answer.Session && !e.session.alive { // it was published at another gateway
		e.session.alive = true
		e.session.lease(e.gw.Now().Add(env.LeaseTime + PingEvery))
	}
	ws.apply(targets, m.watch == nil)
	if ws.clientVersions != nil {
		ws.seedVersions()
	}
}

// onListFailed tells the client. A list that could not be read is read again while
// the connection is young: an owner whose disk has failed answers so until others
// have its users, and clients that were sent away for it would come back later
// each time. Then the client is asked to try another gateway.
func (ws *endpointWatches) onListFailed(m listAnswer, err error) {
	e := ws.endpoint
	now := e.gw.Now()
	switch wait := messages.ErrorOf(err).RetryAfter; {
	case m.watch != nil:
		ws.reply(m.watch, Answer{Err: err})
	case m.session != e.resumeToken:
	case wait > 0 && now.Add(wait).Before(time.UnixMilli(e.client.attachedAt).Add(env.RequestTimeout)):
		r := &listRetry{endpoint: e, session: m.session}
		r.timer.Target = r
		e.gw.Wheel.Schedule(&r.timer, now.Add(wheel.Jitter(wait, uint64(e.number))))
	default:
		e.client.disconnect(CloseGoingAway)
		e.resumeToken = secret{}
	}
}

// listRetry is the next attempt at reading the list of a session.
type listRetry struct {
	timer    wheel.Timer
	endpoint *endpoint
	session  secret
}

// Fire is called by the wheel.
func (r *listRetry) Fire(*wheel.Timer, time.Time) { r.endpoint.mailbox.PostOwn(r) }

func (ws *endpointWatches) onListRetry(r *listRetry) {
	if r.session == ws.endpoint.resumeToken {
		ws.read()
	}
}

func (ws *endpointWatches) reply(w *watch, a Answer) {
	e := ws.endpoint
	if w.done != nil {
		w.done(a)
		return
	}
	if e.client.conn != nil && e.client.isCurrent(w.epoch) {
		e.client.conn.Answer(w.id, a)
		e.client.unwritten = true
	}
}

// names are the users as the client calls them.
func (ws *endpointWatches) names(users []presence.UserID) []string {
	var out []string
	for _, u := range users {
		if u.Tenant == ws.endpoint.key.User.Tenant {
			out = append(out, u.MRI)
		} else {
			out = append(out, u.String())
		}
	}
	return out
}

// read asks the endpoint's own user for the durable list, which renews it.
func (ws *endpointWatches) read() {
	e := ws.endpoint
	ws.renewAt = e.gw.Now().Add(env.RenewListEvery).Unix()
	m := ws.listRequest()
	ws.requestList(nil, func(done func(any, error)) { e.gw.Node.Ask(cluster.User(e.key.User), m, env.RequestTimeout, done) })
}

// listRequest asks for the durable list and says where the endpoint is.
func (ws *endpointWatches) listRequest() *messages.Subscribe {
	e := ws.endpoint
	return &messages.Subscribe{Endpoint: e.key.ID, Gateway: e.gw.Node.Name, Attached: e.client.openedAt}
}

// renew reads the durable list, which renews it, without need of the answer.
func (ws *endpointWatches) renew(now time.Time) {
	e := ws.endpoint
	if e.gw.Node.Tell(cluster.User(e.key.User), ws.listRequest()) != nil {
		e.gw.Metrics.Dropped.Inc() // the next heartbeat tries again
		return
	}
	ws.renewAt = now.Add(env.RenewListEvery).Unix()
}

// requestList sends a request about the endpoint's durable list when its turn comes, and
// posts the answer. send is called then, beside the endpoint's turns: it must only
// read what does not change.
func (ws *endpointWatches) requestList(w *watch, send func(done func(any, error))) {
	e := ws.endpoint
	s, session := e.gw, e.resumeToken
	over := func(a any, err error) {
		if next := s.Admission.Lists.Leave(); next != nil {
			s.Node.Go(next)
		}
		answer, _ := a.(*messages.Subscribed)
		e.mailbox.PostOwn(listAnswer{watch: w, session: session, answer: answer, err: err})
	}
	ask := func() {
		if !ws.trySend(send, over) {
			over(nil, messages.ErrInternal)
		}
	}
	if !s.Admission.Lists.Enter(ask) {
		e.mailbox.PostOwn(listAnswer{watch: w, session: session, err: messages.ErrOverloaded})
	}
}

// trySend is false after a panic: the turn must end all the same.
func (ws *endpointWatches) trySend(send func(done func(any, error)), done func(any, error)) (sent bool) {
	defer ws.endpoint.gw.Panics.One("the list of an endpoint")
	send(done)
	return true
}

// InheritTimeout bounds how long a welcome waits for the length of the stored list.
const InheritTimeout = 250 * time.Millisecond

// inheritedLength returns the length of the stored list that a new endpoint is about to take over.
// It is 0 if the endpoint exists and knows its list, in a login storm, and if the owner does not
// answer in time. The endpoint reads the list again, and handles errors then.
func (s *Gateway) inheritedLength(ctx context.Context, k EndpointKey) int {
	if s.endpoints.keyed(k) != nil || !s.Admission.Lists.EnterIfQuiet() {
		return 0
	}
	got := make(chan *messages.Subscribed, 1)
	s.Node.Ask(cluster.User(k.User), &messages.Subscribe{Endpoint: k.ID}, env.RequestTimeout, func(a any, _ error) {
		if next := s.Admission.Lists.Leave(); next != nil {
			s.Node.Go(next)
		}
		list, _ := a.(*messages.Subscribed)
		got <- list
	})
	ctx, cancel := context.WithTimeout(ctx, InheritTimeout)
	defer cancel()
	select {
	case list := <-got:
		targets, _ := messages.ToUsers(list.GetTargets())
		return len(targets)
	case <-ctx.Done():
		return 0
	}
}
