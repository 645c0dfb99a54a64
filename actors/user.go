package actors

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

// maxWaiting bounds what waits for a user to be loaded.
const maxWaiting = 1000

// user owns one user's presence, as publisher and as subscriber, and is the only writer of
// all of it. It keeps the actor's life and hands each message to the part that it concerns.
type user struct {
	sys     *System
	id      presence.UserID
	hash    uint64 // of id
	mailbox *cluster.Mailbox

	record   record
	devices  devices
	watchers watchers
	lists    watchLists

	loading *loading // nil when loaded
	timer   wheel.Timer
	handoff chan<- finalState // the shard moves: where the user's state goes; nil: it stays
	stalls  uint32            // of the process, as counted when the user was read last
}

// loading holds what waits for a user to be loaded.
type loading struct {
	waiting      []request
	afterFailure bool // a commit has failed: the next one waits a little
	refresh      bool // it was loaded before: what is read is merged
	failed       bool // the timer begins the next attempt
}

// retryAfter is the time between two attempts at what the store refuses.
const retryAfter = time.Second

// request is a message that waits, and its sender.
type request struct {
	msg    any
	sender *actor.PID
}

// Messages of an activation to itself.
type (
	loadDone struct {
		user persistence.Loaded
		err  error
	}
	commitDone struct {
		copies int // nodes that have it
		err    error
	}
	tick     struct{}
	paceTick struct{}
)

func newUser(s *System, id presence.UserID, m *cluster.Mailbox) *user {
	u := &user{sys: s, id: id, hash: id.Hash(), mailbox: m, stalls: s.stalls.count()}
	u.timer.Target = u
	u.record.user, u.devices.user, u.watchers.user, u.lists.user = u, u, u, u
	m.SetHooks(u)
	return u
}

// Shortcut takes the registrations of a loaded user: a login brings one for each contact.
func (u *user) Shortcut(msg any) bool {
	m, ok := msg.(*messages.Register)
	if !ok {
		return false
	}
	if u.refresh(); u.loading != nil {
		return false
	}
	u.watchers.onRegister(m)
	return true
}

// Drained and Flushed have nothing to do for a user.
func (*user) Drained() {}
func (*user) Flushed() {}

// Fire is called by the wheel: presence changes by itself now.
func (u *user) Fire(*wheel.Timer, time.Time) { u.mailbox.PostOwn(tick{}) }

// Receive dispatches. Until the record is loaded everything but the answer of
// the store waits.
func (u *user) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		u.load(loading{})
	case *actor.Stopping:
		u.stopTimers()
		u.watchers.releaseAll()
	case loadDone:
		u.onLoaded(ctx, m)
	case handoff:
		u.handoff = m.to
		u.tryHandoff()
	case *actor.Stopped, *actor.Restarting:
	default:
		if awaitsRefresh(ctx.Message()) {
			u.refresh()
		}
		if u.loading == nil || !u.waits(ctx) {
			u.handle(ctx, ctx.Message(), ctx.Sender())
		}
	}
}

func (u *user) handle(ctx actor.Context, msg any, sender *actor.PID) {
	switch m := msg.(type) {
	case *messages.Publish:
		u.onPublish(ctx, m, sender)
	case commitDone:
		u.record.onCommitted(ctx, m)
	case *messages.Register:
		u.watchers.onRegister(m)
	case *messages.Unregister:
		u.watchers.onUnregister(m)
	case *messages.Read:
		u.watchers.onRead(ctx, m, sender)
	case *messages.ListWatchers:
		u.answer(ctx, sender, u.watchers.list(m.Gateway))
	case *messages.Subscribe:
		u.lists.onSubscribe(ctx, m, sender)
	case listLoaded:
		u.lists.onLoaded(ctx, m)
	case listStored:
		u.lists.onStored(ctx, m)
	case *messages.KeepSubscription, *messages.RenewSubscription, *messages.ListSubscriptions:
		u.lists.onSubscriptions(ctx, m, sender)
	case subscriptionsLoaded:
		u.lists.onSubscriptionsLoaded(ctx, m)
	case *messages.ListBlocks:
		u.record.onListBlocks(ctx, m, sender)
	case *messages.ReadSources:
		u.answer(ctx, sender, u.record.sources(m))
	case *messages.Erase:
		u.record.onErase(ctx, m, sender)
	case *messages.Recheck:
		u.onRecheck(m)
	case *messages.Adopt:
		u.record.onAdopt(ctx, m, sender)
	case replicatedCommit:
		u.record.onReplicated(m.commit)
	case askOthers:
		u.watchers.askOthers()
	case othersAnswered:
		u.watchers.onOthersAnswered(m)
	case gatewaysLost:
		u.devices.onGatewaysGone(&m)
	case *forgetGateway:
		if m.shards.Has(u.id.Shard()) {
			u.watchers.drop(func(g *gateway) bool { return g.name == m.name })
		}
	case tick:
		u.record.settle(u.sys.now())
	case paceTick:
		u.watchers.onPaceTick()
	case cluster.Idle:
		u.onIdle()
	}
}

func (u *user) load(l loading) {
	u.loading = &l
	u.sys.load(u.id, func(l persistence.Loaded, err error) {
		u.mailbox.PostOwn(loadDone{l, err})
	})
}

// waits keeps a message for the time when the user is loaded. It is false for
// what needs no record: the store's answers about lists, the pace.
func (u *user) waits(ctx actor.Context) bool {
	switch ctx.Message().(type) {
	case listLoaded, listStored, subscriptionsLoaded, paceTick:
		return false
	case commitDone: // of before a refresh: there is one at most
		u.loading.waiting = append(u.loading.waiting, request{msg: ctx.Message()})
	case cluster.Idle, *messages.Recheck: // what has changed is looked at anyway
	case tick:
		if u.loading.failed {
			u.load(loading{waiting: u.loading.waiting, afterFailure: u.loading.afterFailure, refresh: u.loading.refresh})
		}
	default:
		a := request{ctx.Message(), ctx.Sender()}
		if len(u.loading.waiting) >= maxWaiting {
			u.refuse(ctx, a, cluster.ErrOverloaded)
			break
		}
		u.loading.waiting = append(u.loading.waiting, a)
	}
	return true
}

func (u *user) onLoaded(ctx actor.Context, m loadDone) {
	now := u.sys.now()
	if m.err != nil {
		u.loadFailed(ctx, m.err, now)
		return
	}
	l := u.loading
	u.loading = nil
	if l.refresh {
		u.record.refreshed(m.user, now)
	} else {
		if m.user.Incomplete && !l.afterFailure {
			u.watchers.askOthersLater()
		}
		u.record.become(m.user, now)
	}
	if l.afterFailure {
		u.retry(now)
	} else {
		u.record.settle(now)
		u.record.catchUp()
	}
	for _, a := range l.waiting {
		u.handle(ctx, a.msg, a.sender)
	}
	u.tryHandoff()
}

// loadFailed refuses the messages that wait, but for the end of a commit. Loading is tried
// again where an endpoint or a commit still needs the user.
func (u *user) loadFailed(ctx actor.Context, err error, now time.Time) {
	var ended []request
	for _, a := range u.loading.waiting {
		if _, ok := a.msg.(commitDone); ok {
			ended = append(ended, a)
		} else {
			u.refuse(ctx, a, err)
		}
	}
	u.loading.waiting = ended
	if u.record.pending == nil && u.handoff != nil {
		u.leave(nil)
		return
	}
	if u.record.pending == nil && len(u.watchers.gateways) == 0 && u.lists.changes == nil && u.mailbox.CloseIfEmpty() {
		return
	}
	u.loading.failed = true
	u.retry(now)
}

// retry sets the timer for another attempt at the store.
func (u *user) retry(now time.Time) {
	u.sys.wheel.Schedule(&u.timer, now.Add(wheel.Jitter(retryAfter, uint64(now.UnixNano()))))
}

// refuse answers a message that cannot be handled; one that wants no answer is
// dropped and counted.
func (u *user) refuse(ctx actor.Context, a request, err error) {
	if a.sender == nil {
		u.sys.metrics.dropped.Inc()
		return
	}
	ctx.Send(a.sender, messages.StatusOf(persistence.ClientError(err)))
}

func (u *user) rules() *presence.Policy { return &u.sys.policies.Of(u.id.Tenant).Policy }

// onIdle goes back to the store if nobody watches and nothing will change by
// itself.
func (u *user) onIdle() {
	u.record.endLeases(u.sys.now())
	_, next := u.record.aggregate(u.sys.now())
	if len(u.watchers.gateways) > 0 || !next.IsZero() || u.record.pending != nil || u.lists.changes != nil || u.handoff != nil {
		return
	}
	if u.mailbox.CloseIfEmpty() {
		u.stopTimers()
	}
}

func (u *user) stopTimers() {
	u.sys.wheel.Stop(&u.timer)
	if u.watchers.pace != nil {
		u.sys.wheel.Stop(&u.watchers.pace.timer)
	}
}

// refresh begins to read the user again, if the process has been stopped since it
// was read last.
func (u *user) refresh() {
	stalls := u.sys.stalls.count()
	if u.stalls == stalls {
		return
	}
	u.stalls = stalls
	if u.loading == nil {
		u.load(loading{refresh: true})
	}
}

// awaitsRefresh is false for messages that end a step under way.
func awaitsRefresh(msg any) bool {
	switch msg.(type) {
	case commitDone, replicatedCommit, listLoaded, listStored, cluster.Idle, *messages.Unregister:
		return false
	}
	return true
}

func (u *user) answer(ctx actor.Context, to *actor.PID, msg any) {
	if to != nil {
		ctx.Send(to, msg)
	}
}

// tryHandoff sends the final state as soon as nothing is under way.
func (u *user) tryHandoff() {
	if u.handoff != nil && u.record.pending == nil && u.loading != nil && u.loading.failed {
		u.leave(nil) // what is stored is handed over without
		return
	}
	if u.handoff == nil || u.loading != nil || u.record.pending != nil || u.lists.changes != nil {
		return
	}
	a := &messages.Adopt{
		Version: uint64(u.record.version), State: messages.FromState(u.record.state), Told: uint64(u.watchers.announced),
		Registrations: u.watchers.registrations(),
	}
	for _, e := range u.record.Elements() {
		a.Elements = append(a.Elements, messages.FromElement(e))
	}
	for _, h := range u.devices.connected {
		a.Hosts = append(a.Hosts, &messages.Host{Endpoint: h.endpoint, Gateway: h.gateway.name, Attached: h.attachedAt})
	}
	u.leave(a)
}

// leave sends the final state and ends the activation.
func (u *user) leave(a *messages.Adopt) {
	u.stopTimers()
	watching := slices.Clone(u.watchers.gateways)
	u.watchers.drop(func(*gateway) bool { return true })
	u.handoff <- finalState{a, watching}
	u.handoff = nil
	u.mailbox.Leave(nil)
}

// onRecheck follows a changed policy: its times may move the state, its trust
// may show or hide it. Without a tenant it only settles what time has changed.
func (u *user) onRecheck(m *messages.Recheck) {
	if len(m.Tenant) > 0 {
		u.watchers.recheck()
	}
	u.record.settle(u.sys.now())
}
