package endpoint

import (
	"context"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
)

// MaxListChanges bounds the queued changes of one endpoint's watch list.
const MaxListChanges = 64

// onWatch sends a change of the stored watch list, or queues it behind earlier ones. Concurrent changes could be
// reordered while the user moves between nodes, and a replacement could then undo a later addition.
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

// listChanges holds the changes of a watch list that are queued behind the change in progress.
type listChanges struct{ waiting []*watch }

func (ws *endpointWatches) change(m *watch) {
	e := ws.endpoint
	if ws.unstored {
		targets, refused := interest.ListChange(m.WatchChange).Apply(ws.targets(), e.gw.Policies.Of(e.key.User.Tenant).Quotas.WatchesPerEndpoint)
		ws.reply(m, Answer{Watching: len(targets), Refused: ws.names(refused), OfWatch: true})
		ws.apply(targets, false)
		ws.nextChange()
		return
	}
	wanted := m.waits
	if wanted == nil {
		wanted = e.client.stillWaits()
	}
	ws.requestList(listAnswer{watch: m}, func(done func(any, error)) {
		e.gw.Writes.SendAsync(m.write, mailbox.User(e.key.User), func(at *messages.WriteStamp) any {
			return &messages.Subscribe{
				Endpoint: e.key.ID, Replace: m.Replace, Add: messages.FromUsers(m.Add), Remove: messages.FromUsers(m.Remove), Write: at,
			}
		}, wanted, done)
	})
}

// nextChange sends the next queued change, skipping changes from connections that have ended.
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

// onList handles the owner's answer with the current stored list. It answers the client, then updates the watches to
// match.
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
		ws.renewAt = e.gw.Now().Add(env.RenewListEvery).Unix()
		ws.reply(m.watch, Answer{Watching: len(targets), Refused: ws.names(refused), OfWatch: true})
	}
	if m.watch == nil && m.answer.Session {
		e.session.continueSleep(m.answer.AsleepUntil)
		e.session.inherit()
	}
	if m.watch == nil && m.answer.SessionLost {
		e.session.continueEndedSleep()
	}
	if m.watch == nil && m.answer.SessionLost && m.session == e.resumeToken {
		e.session.noteLoss()
	}
	if !m.withoutList && !ws.unstored {
		ws.adopt(targets, m.watch == nil)
	}
}

// adopt is like apply, and does not send the client the states that its hello has named.
func (ws *endpointWatches) adopt(targets []presence.UserID, all bool) {
	ws.apply(targets, all)
	if ws.clientVersions != nil {
		ws.seedVersions()
	}
}

// onListFailed handles a failed request for the stored watch list. A failed change is reported to the client. A failed
// read is retried during the first seconds of the connection, and after that the client is told to try another gateway.
// Retrying is better than disconnecting at once: an owner with a broken disk fails reads only until other nodes take
// over its users, while a client waits longer after each disconnect.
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

// listRetry is a timer for the next attempt to read the stored watch list.
type listRetry struct {
	timer    wheel.Timer
	endpoint *endpoint
	session  secret
}

// Fire implements wheel.Target.
func (r *listRetry) Fire(*wheel.Timer, time.Time) { r.endpoint.mailbox.PostOwn(r) }

func (ws *endpointWatches) onListRetry(r *listRetry) {
	if r.session == ws.endpoint.resumeToken {
		ws.read(ws.unstored)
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

// names formats users for the client, omitting the tenant if it is the client's own.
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

// begin sets up the list of a new session.
func (ws *endpointWatches) begin(m *attach) {
	if ws.unstored || m.UnstoredList {
		ws.apply(nil, true)
	}
	ws.unstored, ws.clientVersions = m.UnstoredList, m.Have
	ws.read(ws.unstored || m.inherited != nil)
	if m.inherited == nil {
		return
	}
	if ws.adopt(m.inherited.targets, true); m.inherited.stale {
		ws.renewAt = 0 // at the first heartbeat, unless a change renews it before
	}
}

// read tells the user's actor which gateway holds the endpoint. Unless withoutList is true, it also asks for the stored
// watch list, which renews the list's lease.
func (ws *endpointWatches) read(withoutList bool) {
	e := ws.endpoint
	ws.renewAt = e.gw.Now().Add(env.RenewListEvery).Unix()
	m := ws.listRequest(withoutList)
	ws.requestList(listAnswer{withoutList: withoutList}, func(done func(any, error)) {
		e.gw.Node.Ask(mailbox.User(e.key.User), m, env.RequestTimeout, done)
	})
}

func (ws *endpointWatches) listRequest(withoutList bool) *messages.Subscribe {
	e := ws.endpoint
	return &messages.Subscribe{Endpoint: e.key.ID, Gateway: e.gw.Node.Name, Attached: e.client.openedAt, WithoutList: withoutList}
}

// renewIfDue extends the lease of the stored watch list without waiting for an answer.
func (ws *endpointWatches) renewIfDue(now time.Time) {
	if now.Unix() < ws.renewAt {
		return
	}
	e := ws.endpoint
	if e.gw.Node.Tell(mailbox.User(e.key.User), ws.listRequest(ws.unstored)) != nil {
		e.gw.Metrics.Dropped.Inc() // the next heartbeat tries again
		return
	}
	ws.renewAt = now.Add(env.RenewListEvery).Unix()
}

// requestList calls send once the gateway's ListLimiter has a free slot, and posts result with the answer to the endpoint.
// send may run concurrently with the endpoint's actor, so it must read only immutable state.
func (ws *endpointWatches) requestList(result listAnswer, send func(done func(any, error))) {
	e := ws.endpoint
	s := e.gw
	result.session = e.resumeToken
	over := func(a any, err error) {
		if next := s.Admission.Lists.Leave(); next != nil {
			s.Node.Go(next)
		}
		result.answer, _ = a.(*messages.Subscribed)
		result.err = err
		e.mailbox.PostOwn(result)
	}
	ask := func() {
		if !ws.trySend(send, over) {
			over(nil, messages.ErrInternal)
		}
	}
	if !s.Admission.Lists.Enter(ask) {
		result.err = messages.ErrOverloaded
		e.mailbox.PostOwn(result)
	}
}

// trySend calls send and returns false if it panics, so that the caller can still free the limiter's slot.
func (ws *endpointWatches) trySend(send func(done func(any, error)), done func(any, error)) (sent bool) {
	defer ws.endpoint.gw.Panics.One("the list of an endpoint")
	send(done)
	return true
}

// InheritTimeout bounds how long the answer to a hello waits for the endpoint's stored watch list.
const InheritTimeout = 250 * time.Millisecond

// storedList is a watch list that a new endpoint takes over.
type storedList struct {
	targets []presence.UserID
	stale   bool // its lease is due for renewal
}

// inherit reads the stored list of an endpoint that is about to be created. It returns nil if the endpoint already
// exists, if the gateway is busy with logins, or if the owner fails or is late. The endpoint then reads the list itself.
func (g *Gateway) inherit(ctx context.Context, k EndpointKey) *storedList {
	if g.endpoints.keyed(k) != nil || !g.Admission.Lists.EnterIfQuiet() {
		return nil
	}
	got := make(chan *messages.Subscribed, 1)
	g.Node.Ask(mailbox.User(k.User), &messages.Subscribe{Endpoint: k.ID, Peek: true}, env.RequestTimeout, func(a any, _ error) {
		if next := g.Admission.Lists.Leave(); next != nil {
			g.Node.Go(next)
		}
		list, _ := a.(*messages.Subscribed)
		got <- list
	})
	ctx, cancel := context.WithTimeout(ctx, InheritTimeout)
	defer cancel()
	select {
	case list := <-got:
		if targets, err := messages.ToUsers(list.GetTargets()); err == nil && list != nil && list.Error.Err() == nil {
			return &storedList{targets, list.Stale}
		}
	case <-ctx.Done():
	}
	return nil
}
