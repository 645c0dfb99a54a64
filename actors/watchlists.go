package actors

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// WatchLease is how long the durable list of an endpoint outlives its last
// connection; a connected endpoint renews it.
const WatchLease = 24 * time.Hour

// renewEvery is how often a connected endpoint renews its list.
const renewEvery = 6 * time.Hour

// renewWatch is the rest of a lease at which reading a list renews it.
const renewWatch = WatchLease - renewEvery

// watchLists are the durable lists of what a user's endpoints watch. They lie in the store;
// only their changes are kept in memory.
type watchLists struct {
	user      *user
	changes   *listQueue // nil while none is under way
	maybeLost bool       // too few disks may have a list, as with a record
}

// listQueue are the changes of a user's lists that are under way.
type listQueue []listChange

// listChange is one change of an endpoint's list on its way through the
// store. Changes of one endpoint follow one another.
type listChange struct {
	endpoint string
	req      *messages.Subscribe
	change   any              // instead: what is asked of allSubscriptions
	changed  presence.Element // of these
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

// onSubscribe reads the list of one of this user's endpoints, changes it and
// stores it. The list is not kept in memory: the endpoint holds what it needs.
func (l *watchLists) onSubscribe(ctx actor.Context, m *messages.Subscribe, sender *actor.PID) {
	if l.changes != nil && len(*l.changes) >= maxWaiting {
		l.user.refuse(ctx, request{m, sender}, messages.ErrOverloaded)
		return
	}
	l.user.devices.onAttached(m)
	l.queue(listChange{endpoint: m.Endpoint, req: m, sender: sender})
}

func (l *watchLists) queue(s listChange) {
	if l.changes == nil {
		l.changes = &listQueue{}
	}
	busy := l.changes.of(s.endpoint) >= 0
	*l.changes = append(*l.changes, s)
	if !busy {
		l.load(s.endpoint)
	}
}

func (l *watchLists) load(endpoint string) {
	u := l.user
	if endpoint == allSubscriptions {
		l.loadSubscriptions()
		return
	}
	u.sys.store.LoadWatch(u.id, endpoint, func(e presence.Element, found bool, err error) {
		u.mailbox.PostOwn(listLoaded{endpoint, e, found, err})
	})
}

// of is the index of the oldest change of an endpoint, -1 if none.
func (s listQueue) of(endpoint string) int {
	return slices.IndexFunc(s, func(s listChange) bool { return s.endpoint == endpoint })
}

func (l *watchLists) onLoaded(ctx actor.Context, m listLoaded) {
	u := l.user
	s := &(*l.changes)[l.changes.of(m.endpoint)]
	if m.err != nil {
		l.answer(ctx, m.endpoint, &messages.Subscribed{Error: messages.StatusOf(persistence.ClientError(m.err))})
		return
	}
	now := u.sys.now()
	var old []presence.UserID
	if w, ok := m.element.Value.(presence.Watch); ok && m.found && m.element.Live(now) {
		old = w.Targets
	}
	if _, ok := presence.WatchKey(m.endpoint).SubscriptionID(); ok { // an endpoint does not change it
		l.answer(ctx, m.endpoint, &messages.Subscribed{Targets: messages.FromUsers(old)})
		return
	}
	e, err := l.changedList(s, m.element, old, now)
	switch {
	case err != nil:
		l.answer(ctx, m.endpoint, &messages.Subscribed{Error: writeStatus(err)})
	case e.Key == "":
		l.answer(ctx, m.endpoint, s.answer)
	default:
		l.store(m.endpoint, e)
	}
}

// changedList sets the answer to a request and returns the element to store, which has no key if
// there is none. A request that only reads the list renews it under the next stamp.
func (l *watchLists) changedList(s *listChange, stored presence.Element, old []presence.UserID, now time.Time) (e presence.Element, err error) {
	u, m := l.user, s.req
	targets, refused, err := change(old, m, u.rules().Quotas.WatchesPerEndpoint)
	if err != nil {
		return e, err
	}
	s.answer = &messages.Subscribed{
		Targets: messages.FromUsers(targets), Refused: messages.FromUsers(refused), Session: u.devices.alive(m.Endpoint, now),
	}
	switch fresh := stored.Expires-now.UnixMilli() > renewWatch.Milliseconds(); {
	case m.End && u.devices.movedOn(m.Endpoint, m.Gateway, m.Attached):
		return e, nil // the list belongs to the newer connection
	case m.Replace || m.End || len(m.Add)+len(m.Remove) > 0:
		holdsWrite := func() bool { return slices.Equal(old, targets) && (!m.End || len(old) == 0) }
		if e.Stamp, _, err = u.record.checkWrite(m.Write, storedElement{stamp: stored.Stamp, holdsWrite: holdsWrite}); err != nil {
			return e, err
		}
	case stored.Key == "" || (len(targets) == 0 || fresh) && !l.maybeLost:
		return e, nil
	default:
		e.Stamp = order.Successor(stored.Stamp)
	}
	e.Key, e.Expires = presence.WatchKey(m.Endpoint), now.Add(WatchLease).UnixMilli()
	if !m.End && len(targets) > 0 {
		e.Value = presence.Watch{Targets: targets}
	}
	return e, nil
}

func (l *watchLists) store(endpoint string, e presence.Element) {
	u := l.user
	c := persistence.Commit{User: u.id, Elements: []presence.Element{e}}
	u.sys.store.Commit(c, false, func(_ int, err error) { u.mailbox.PostOwn(listStored{endpoint, err}) })
}

func (l *watchLists) onStored(ctx actor.Context, m listStored) {
	if m.endpoint == allSubscriptions {
		l.onSubscriptionStored(ctx, m.err)
		return
	}
	s := &(*l.changes)[l.changes.of(m.endpoint)]
	a := s.answer
	if m.err != nil {
		l.maybeLost = l.maybeLost || errors.Is(m.err, messages.ErrUnconfirmed)
		a = &messages.Subscribed{Error: messages.StatusOf(persistence.ClientError(m.err))}
	}
	l.answer(ctx, m.endpoint, a)
}

// answer ends the oldest change of an endpoint and starts the next.
func (l *watchLists) answer(ctx actor.Context, endpoint string, a *messages.Subscribed) {
	l.user.answer(ctx, (*l.changes)[l.changes.of(endpoint)].sender, a)
	l.next(endpoint)
}

// next takes the oldest change of an endpoint off the queue.
func (l *watchLists) next(endpoint string) {
	i := l.changes.of(endpoint)
	*l.changes = slices.Delete(*l.changes, i, i+1)
	again := l.changes.of(endpoint) >= 0
	if len(*l.changes) == 0 {
		l.changes = nil
	}
	if again {
		l.load(endpoint)
	}
	l.user.tryHandoff()
}

// change applies a request to a sorted list. Users beyond the limit are
// refused, in the order asked; the rest is accepted.
func change(old []presence.UserID, req *messages.Subscribe, limit int) (list, refused []presence.UserID, err error) {
	add, err := messages.ToUsers(req.Add)
	if err != nil {
		return nil, nil, err
	}
	remove, err := messages.ToUsers(req.Remove)
	if err != nil {
		return nil, nil, err
	}
	if !req.Replace {
		list = slices.Clone(old)
	}
	for _, t := range remove {
		if i, ok := slices.BinarySearchFunc(list, t, presence.UserID.Compare); ok {
			list = slices.Delete(list, i, i+1)
		}
	}
	if len(list) == 0 && len(add) <= limit { // as at a login
		slices.SortFunc(add, presence.UserID.Compare)
		return slices.Compact(add), nil, nil
	}
	for _, t := range add {
		i, ok := slices.BinarySearchFunc(list, t, presence.UserID.Compare)
		if ok {
			continue
		}
		if len(list) >= limit {
			refused = append(refused, t)
			continue
		}
		list = slices.Insert(list, i, t)
	}
	return list, refused, nil
}
