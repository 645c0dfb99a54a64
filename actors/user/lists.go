package user

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// renewWatch decides when reading a stored watch list also renews it: when less than this much of its lease remains.
const renewWatch = env.WatchLease - env.RenewListEvery

// watchLists reads and changes the stored watch lists and subscriptions of a user. Only the requests in
// progress are kept in memory.
type watchLists struct {
	record  *record
	devices *devices
	mailbox *mailbox.Mailbox
	disk    Store
	host    func(u presence.UserID, subscription presence.Element, fresh bool)
	changes listQueue
}

// listQueue holds a user's list requests that are not yet answered, oldest first.
type listQueue []listChange

// listChange is a request for one endpoint's watch list or for the subscriptions. Requests for the same endpoint run
// one at a time.
type listChange struct {
	endpoint string
	req      *messages.Subscribe
	change   any              // a request about subscriptions; if it is set, req is nil
	changed  presence.Element // the subscription that is being stored
	sender   *actor.PID
	answer   *messages.Subscribed
}

type (
	listLoaded struct {
		endpoint string
		element  presence.Element
		found    bool
		err      error
	}
	listStored struct {
		endpoint string
		err      error
	}
)

func (l *watchLists) handle(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case listLoaded:
		l.onLoaded(ctx, m)
	case listStored:
		l.onStored(ctx, m)
	case subscriptionsLoaded:
		l.onSubscriptionsLoaded(ctx, m)
	default:
		l.onRequest(ctx, m, ctx.Sender())
	}
}

// onRequest queues a request for an endpoint's list or for the subscriptions.
func (l *watchLists) onRequest(ctx actor.Context, msg any, sender *actor.PID) {
	if len(l.changes) >= MaxWaiting {
		request{msg, sender}.refuse(ctx, l.record.env, messages.ErrOverloaded)
		return
	}
	c := listChange{endpoint: allSubscriptions, change: msg, sender: sender}
	if m, ok := msg.(*messages.Subscribe); ok {
		l.devices.onAttached(m)
		if m.WithoutList {
			reply(ctx, sender, l.record.sessionAnswer(m.Endpoint))
			return
		}
		c = listChange{endpoint: m.Endpoint, req: m, sender: sender}
	}
	busy := l.changes.of(c.endpoint) >= 0
	l.changes = append(l.changes, c)
	if !busy {
		l.load(c.endpoint)
	}
}

func (l *watchLists) load(endpoint string) {
	if endpoint == allSubscriptions {
		l.loadSubscriptions()
		return
	}
	l.disk.LoadWatch(l.record.id, endpoint, func(e presence.Element, found bool, err error) {
		l.mailbox.PostOwn(listLoaded{endpoint, e, found, err})
	})
}

// of returns the index of an endpoint's oldest request, or -1 if there is none.
func (s listQueue) of(endpoint string) int {
	return slices.IndexFunc(s, func(s listChange) bool { return s.endpoint == endpoint })
}

func (l *watchLists) onLoaded(ctx actor.Context, m listLoaded) {
	s := &l.changes[l.changes.of(m.endpoint)]
	if m.err != nil {
		l.answer(ctx, m.endpoint, &messages.Subscribed{Error: messages.StatusOf(persistence.ClientError(m.err))})
		return
	}
	now := l.record.env.Now()
	var old []presence.UserID
	if w, ok := m.element.Value.(presence.Watch); ok && m.found && m.element.Live(now) && !l.record.predatesErasure(m.element) {
		old = w.Targets
	}
	if _, ok := presence.WatchKey(m.endpoint).SubscriptionID(); ok { // a subscription's endpoint may read its targets but not change them
		l.answer(ctx, m.endpoint, &messages.Subscribed{Targets: messages.FromUsers(old)})
		return
	}
	e, err := l.changedList(s, m.element, old, now)
	switch {
	case err != nil:
		l.answer(ctx, m.endpoint, &messages.Subscribed{Error: write.Status(err)})
	case e.Key == "":
		l.answer(ctx, m.endpoint, s.answer)
	default:
		l.store(m.endpoint, e)
	}
}

// changedList prepares the answer to a request and returns the element to store. The element has no key if nothing
// needs storing. A request that only reads the list may renew its lease.
func (l *watchLists) changedList(s *listChange, stored presence.Element, old []presence.UserID, now time.Time) (e presence.Element, err error) {
	m := s.req
	targets, refused, err := change(old, m, l.record.policy().Quotas.WatchesPerEndpoint)
	if err != nil {
		return e, err
	}
	s.answer = l.record.sessionAnswer(m.Endpoint)
	s.answer.Targets = messages.FromUsers(targets)
	s.answer.Refused = messages.FromUsers(refused)
	marker, _ := l.record.Get(presence.ErasedKey)
	switch fresh := stored.Expires-now.UnixMilli() > renewWatch.Milliseconds(); {
	case m.End && l.devices.movedOn(m.Endpoint, m.Gateway, m.Attached):
		return e, nil // the list belongs to the newer connection
	case m.End && marker.Key != "" && m.Attached <= marker.Stamp.Version.Millis() && stored.Stamp.Compare(marker.Stamp) <= 0:
		e.Stamp = marker.Stamp // the erasure covers a tombstone with this stamp, so the endpoint's name is not kept
	case m.Replace || m.End || len(m.Add)+len(m.Remove) > 0:
		// Even a list that has not changed is stored. Only its new stamp stops an older change that is still under way.
		holdsWrite := func() bool { return slices.Equal(old, targets) && (!m.End || len(old) == 0) }
		if e.Stamp, _, err = l.record.checkWrite(m.Write, write.Stored{Stamp: stored.Stamp, HoldsWrite: holdsWrite}); err != nil {
			return e, err
		}
	case stored.Key == "" || (len(targets) == 0 || fresh) && !l.record.listsMaybeLost:
		return e, nil
	case m.Peek && !l.record.listsMaybeLost:
		s.answer.Stale = true
		return e, nil
	default:
		e.Stamp = order.Successor(stored.Stamp)
	}
	e.Key, e.Expires = presence.WatchKey(m.Endpoint), now.Add(env.WatchLease).UnixMilli()
	if !m.End && len(targets) > 0 {
		e.Value = presence.Watch{Targets: targets}
	}
	return e, nil
}

func (l *watchLists) store(endpoint string, e presence.Element) {
	c := users.Commit{User: l.record.id, Elements: []presence.Element{e}}
	l.disk.Commit(c, false, func(_ int, err error) { l.mailbox.PostOwn(listStored{endpoint, err}) })
}

func (l *watchLists) onStored(ctx actor.Context, m listStored) {
	if m.endpoint == allSubscriptions {
		l.onSubscriptionStored(ctx, m.err)
		return
	}
	s := &l.changes[l.changes.of(m.endpoint)]
	a := s.answer
	if m.err != nil {
		l.record.listsMaybeLost = l.record.listsMaybeLost || errors.Is(m.err, messages.ErrUnconfirmed)
		a = &messages.Subscribed{Error: messages.StatusOf(persistence.ClientError(m.err))}
	}
	l.answer(ctx, m.endpoint, a)
}

// answer replies to an endpoint's oldest request and starts the next.
func (l *watchLists) answer(ctx actor.Context, endpoint string, a *messages.Subscribed) {
	reply(ctx, l.changes[l.changes.of(endpoint)].sender, a)
	l.next(endpoint)
}

// next removes an endpoint's oldest request from the queue and starts the following one.
func (l *watchLists) next(endpoint string) {
	i := l.changes.of(endpoint)
	l.changes = slices.Delete(l.changes, i, i+1)
	if l.changes.of(endpoint) >= 0 {
		l.load(endpoint)
	}
}

// change decodes a request and applies it to a list.
func change(old []presence.UserID, req *messages.Subscribe, limit int) (list, refused []presence.UserID, err error) {
	add, err := messages.ToUsers(req.Add)
	if err != nil {
		return nil, nil, err
	}
	remove, err := messages.ToUsers(req.Remove)
	if err != nil {
		return nil, nil, err
	}
	list, refused = interest.ListChange{Add: add, Remove: remove, Replace: req.Replace}.Apply(old, limit)
	return list, refused, nil
}

// MaxSubscriptions is the largest number of webhook subscriptions of one user or application.
const MaxSubscriptions = 100

// allSubscriptions is the pseudo endpoint under which all subscription requests of a user are queued. They must run one
// at a time to enforce MaxSubscriptions. No real endpoint has this name.
const allSubscriptions = "@"

// subscriptionsLoaded carries the result of reading a user's subscriptions from the store.
type subscriptionsLoaded struct {
	all []presence.Element
	err error
}

func (l *watchLists) loadSubscriptions() {
	l.disk.Subscriptions(l.record.id, func(all []presence.Element, err error) {
		l.mailbox.PostOwn(subscriptionsLoaded{all, err})
	})
}

// onSubscriptionsLoaded continues the oldest subscription request: it answers a listing, or stores a change.
func (l *watchLists) onSubscriptionsLoaded(ctx actor.Context, loaded subscriptionsLoaded) {
	if loaded.err != nil {
		l.answerSubscriptions(ctx, &messages.Subscriptions{Error: messages.StatusOf(persistence.ClientError(loaded.err))})
		return
	}
	s, now := &l.changes[l.changes.of(allSubscriptions)], l.record.env.Now()
	var live []presence.Element
	for _, e := range loaded.all {
		if w, ok := e.Value.(presence.Watch); ok && w.Subscription != nil && e.Live(now) {
			live = append(live, e)
		}
	}
	var changed presence.Element
	var err error
	switch m := s.change.(type) {
	case *messages.ListSubscriptions:
		live = l.endErased(ctx, live)
		for _, e := range live {
			l.host(l.record.id, e, false)
		}
		l.answerSubscriptions(ctx, subscriptionsAfter(live, m.After))
		return
	case *messages.KeepSubscription:
		changed, err = l.stamped(loaded.all, presence.Key(m.Element.GetKey()), m.Write, false, func() (presence.Element, error) { return newSubscription(live, m) })
	case *messages.RenewSubscription:
		changed, err = l.stamped(loaded.all, presence.SubscriptionKey(m.Id), m.Write, m.End, func() (presence.Element, error) { return renewed(live, m) })
	}
	if err != nil {
		l.answerSubscriptions(ctx, &messages.Subscriptions{Error: write.Status(err)})
		return
	}
	s.changed = changed
	l.store(allSubscriptions, changed)
}

// endErased queues the end of the subscriptions that the user's erasure has missed, and returns the others.
func (l *watchLists) endErased(ctx actor.Context, live []presence.Element) []presence.Element {
	return slices.DeleteFunc(live, func(e presence.Element) bool {
		erased := l.record.predatesErasure(e)
		if id, _ := e.Key.SubscriptionID(); erased {
			l.onRequest(ctx, &messages.RenewSubscription{Id: id, End: true}, nil)
		}
		return erased
	})
}

// stamped calls change to compute a subscription's new element, and gives it the stamp w. If the same write has been
// applied before, stamped returns the stored element instead, even if that write ended the subscription.
func (l *watchLists) stamped(all []presence.Element, key presence.Key, w *messages.WriteStamp, ends bool, change func() (presence.Element, error)) (presence.Element, error) {
	var stored presence.Element
	if i := slices.IndexFunc(all, func(e presence.Element) bool { return e.Key == key }); i >= 0 {
		stored = all[i]
	}
	e, err := change()
	at, repeated, refused := l.record.checkWrite(w, write.Stored{Stamp: stored.Stamp, HoldsWrite: func() bool {
		return err == nil && sameContent(e, stored) || ends && stored.Value == nil
	}})
	if repeated {
		return stored, nil
	}
	e.Stamp = at
	return e, cmp.Or(err, refused)
}

// subscriptionsAfter returns one page of subscriptions, starting after the given key.
func subscriptionsAfter(live []presence.Element, after string) *messages.Subscriptions {
	a, page := &messages.Subscriptions{}, limit.Page{Room: cluster.PageBytes / 2}
	for _, e := range live {
		if string(e.Key) <= after {
			continue
		}
		m := withoutTargets(e)
		if a.More = !page.Take(m.SizeVT()); a.More {
			break
		}
		a.Elements = append(a.Elements, m)
	}
	return a
}

// withoutTargets converts a subscription to its wire form. It omits the watched users and their last known states,
// which only the node that calls the receiver needs.
func withoutTargets(e presence.Element) *messages.Element {
	if w, ok := e.Value.(presence.Watch); ok {
		s := *w.Subscription
		s.Known = nil
		e.Value = presence.Watch{Subscription: &s}
	}
	return messages.FromElement(e)
}

func newSubscription(live []presence.Element, m *messages.KeepSubscription) (presence.Element, error) {
	e, err := messages.ToElement(m.Element)
	if err == nil {
		err = e.Check()
	}
	w, _ := e.Value.(presence.Watch)
	if _, ok := e.Key.SubscriptionID(); err == nil && (!ok || w.Subscription == nil || e.Expires == 0) {
		err = messages.ErrBadRequest
	}
	// A repeated request for an existing subscription must not fail because of MaxSubscriptions.
	known := slices.ContainsFunc(live, func(l presence.Element) bool { return l.Key == e.Key })
	if err == nil && len(live) >= MaxSubscriptions && !known {
		err = messages.ErrSubscriptions
	}
	return e, err
}

func renewed(live []presence.Element, m *messages.RenewSubscription) (presence.Element, error) {
	i := slices.IndexFunc(live, func(e presence.Element) bool { return e.Key == presence.SubscriptionKey(m.Id) })
	if i < 0 {
		return presence.Element{}, messages.ErrNotSubscribed
	}
	e := live[i]
	w := e.Value.(presence.Watch)
	s := *w.Subscription
	if m.Application != "" && m.Application != s.Application {
		return e, messages.ErrNotSubscribed
	}
	if m.End {
		e.Value = nil
		return e, nil
	}
	if m.Expires != 0 {
		e.Expires = m.Expires
	}
	if len(m.Certificate) > 0 {
		s.Certificate, s.CertificateID = string(m.Certificate), m.CertificateId
	}
	s.URL = cmp.Or(m.Url, s.URL)
	w.Subscription = &s
	e.Value = w
	return e, e.Check()
}

// onSubscriptionStored passes the changed subscription to the host that calls its receiver, and answers the request.
func (l *watchLists) onSubscriptionStored(ctx actor.Context, err error) {
	s := &l.changes[l.changes.of(allSubscriptions)]
	a := &messages.Subscriptions{}
	if err != nil {
		l.record.listsMaybeLost = l.record.listsMaybeLost || errors.Is(err, messages.ErrUnconfirmed)
		a.Error = messages.StatusOf(persistence.ClientError(err))
	} else {
		a.Elements = []*messages.Element{withoutTargets(s.changed)}
	}
	if err == nil || errors.Is(err, messages.ErrUnconfirmed) {
		_, fresh := s.change.(*messages.KeepSubscription)
		l.host(l.record.id, s.changed, fresh)
	}
	l.answerSubscriptions(ctx, a)
}

func (l *watchLists) answerSubscriptions(ctx actor.Context, a *messages.Subscriptions) {
	reply(ctx, l.changes[l.changes.of(allSubscriptions)].sender, a)
	l.next(allSubscriptions)
}
