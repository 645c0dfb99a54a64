package actors

import (
	"cmp"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// MaxSubscriptions is how many a user or an application may have whose changes are
// told by calls.
const MaxSubscriptions = 100

// allSubscriptions is the list in whose place the changes of all subscriptions of a user
// wait: they are counted, so they follow one another. No endpoint has that name.
const allSubscriptions = "@"

// subscriptionsLoaded is the store's answer.
type subscriptionsLoaded struct {
	all []presence.Element
	err error
}

func (l *watchLists) onSubscriptions(ctx actor.Context, m any, sender *actor.PID) {
	if l.changes != nil && len(*l.changes) >= maxWaiting {
		l.user.refuse(ctx, request{m, sender}, messages.ErrOverloaded)
		return
	}
	l.queue(listChange{endpoint: allSubscriptions, change: m, sender: sender})
}

func (l *watchLists) loadSubscriptions() {
	u := l.user
	u.sys.store.Subscriptions(u.id, func(all []presence.Element, err error) {
		u.mailbox.PostOwn(subscriptionsLoaded{all, err})
	})
}

// onSubscriptionsLoaded answers who asks for the list, and stores what is to change.
func (l *watchLists) onSubscriptionsLoaded(ctx actor.Context, loaded subscriptionsLoaded) {
	u := l.user
	if loaded.err != nil {
		l.answerSubscriptions(ctx, &messages.Subscriptions{Error: messages.StatusOf(persistence.ClientError(loaded.err))})
		return
	}
	s, now := &(*l.changes)[l.changes.of(allSubscriptions)], u.sys.now()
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
		for _, e := range live {
			u.sys.notifier.host(u.id, e, false)
		}
		l.answerSubscriptions(ctx, subscriptionsAfter(live, m.After))
		return
	case *messages.KeepSubscription:
		changed, err = l.stamped(loaded.all, presence.Key(m.Element.GetKey()), m.Write, false, func() (presence.Element, error) { return newSubscription(live, m) })
	case *messages.RenewSubscription:
		changed, err = l.stamped(loaded.all, presence.SubscriptionKey(m.Id), m.Write, m.End, func() (presence.Element, error) { return renewed(live, m) })
	}
	if err != nil {
		l.answerSubscriptions(ctx, &messages.Subscriptions{Error: writeStatus(err)})
		return
	}
	s.changed = changed
	l.store(allSubscriptions, changed)
}

// stamped returns the subscription that change makes, under the stamp of its write. A write that
// has been applied before gets the stored element, also if it ends the subscription and finds none.
func (l *watchLists) stamped(all []presence.Element, key presence.Key, w *messages.WriteStamp, ends bool, change func() (presence.Element, error)) (presence.Element, error) {
	var stored presence.Element
	if i := slices.IndexFunc(all, func(e presence.Element) bool { return e.Key == key }); i >= 0 {
		stored = all[i]
	}
	e, err := change()
	at, repeated, refused := l.user.record.checkWrite(w, storedElement{stamp: stored.Stamp, holdsWrite: func() bool {
		return err == nil && sameContent(e, stored) || ends && stored.Value == nil
	}})
	if repeated {
		return stored, nil
	}
	e.Stamp = at
	return e, cmp.Or(err, refused)
}

// subscriptionsAfter are as many as go into a message to another node.
func subscriptionsAfter(live []presence.Element, after string) *messages.Subscriptions {
	a, page := &messages.Subscriptions{}, limit.Page{Room: cluster.PageBytes / 2}
	for _, e := range live {
		if string(e.Key) <= after {
			continue
		}
		m := shortly(e)
		if a.More = !page.Take(m.SizeVT()); a.More {
			break
		}
		a.Elements = append(a.Elements, m)
	}
	return a
}

// shortly is a subscription without what only its host needs.
func shortly(e presence.Element) *messages.Element {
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
	known := slices.ContainsFunc(live, func(l presence.Element) bool { return l.Key == e.Key }) // it is asked again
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

// onSubscriptionStored answers, and lets the host know.
func (l *watchLists) onSubscriptionStored(ctx actor.Context, err error) {
	s := &(*l.changes)[l.changes.of(allSubscriptions)]
	a := &messages.Subscriptions{}
	if err != nil {
		l.maybeLost = l.maybeLost || errors.Is(err, messages.ErrUnconfirmed)
		a.Error = messages.StatusOf(persistence.ClientError(err))
	} else {
		a.Elements = []*messages.Element{shortly(s.changed)}
	}
	if err == nil || errors.Is(err, messages.ErrUnconfirmed) {
		_, fresh := s.change.(*messages.KeepSubscription)
		l.user.sys.notifier.host(l.user.id, s.changed, fresh)
	}
	l.answerSubscriptions(ctx, a)
}

func (l *watchLists) answerSubscriptions(ctx actor.Context, a *messages.Subscriptions) {
	l.user.answer(ctx, (*l.changes)[l.changes.of(allSubscriptions)].sender, a)
	l.next(allSubscriptions)
}
