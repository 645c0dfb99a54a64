// Package user implements the user actor, the only writer of one user's presence and watch lists.
//
// The actor receives, asks two pure types, and does what they return: package online decides which devices count, and
// package owed what the watchers get and when. A turn that may have changed the user ends with settle.
//
// The record holds the sources, the committed state and the commits in progress, and knows no other part. The sessions and
// the devices belong to the user's own connections. The watchers are the endpoints that receive the user's changes. The
// watch lists are the stored lists of the user's own endpoints.
//
// A state is announced only after it is committed, and versions never decrease. No turn blocks: the store
// answers by message.
package user

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/env"
	"rollcall/actors/handoff"
	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// MaxWaiting bounds the messages queued while a user loads, and also its queued list requests.
const MaxWaiting = 1000

// user is the actor of one user. It owns the lifecycle, and all steps that involve the store or more than one of
// record, devices, watchers and lists.
type user struct {
	owner   *Owner
	mailbox *mailbox.Mailbox

	record   record
	sessions sessions
	devices  devices
	watchers watchers
	lists    *watchLists // nil while no list request is in progress

	otherTenants *[]presence.TenantID // nil if there is none; see followTenant

	behavior actor.Behavior // whileLoading or whenLoaded
	loading  *loading       // nil when loaded
	timer    wheel.Timer
	handoff  chan<- handoff.State // receives the final state; nil unless the shard is moving
	stalls   uint32               // how often this process had been paused when the user was last read
	joins    uint32               // how often members had joined by then
}

// Messages that the actor posts to itself from callbacks and timers.
type (
	loadDone struct {
		user users.Loaded
		err  error
	}
	commitDone struct {
		copies int // the number of nodes that have stored the commit
		err    error
	}
	tick     struct{}
	paceTick struct{}
)

// Spawn creates the actor of a user.
func (o *Owner) Spawn(a mailbox.Address, m *mailbox.Mailbox) actor.Actor {
	u := &user{owner: o, mailbox: m}
	u.record = record{env: o.Env, writes: o.Writes, id: a.ID, mailbox: m}
	u.devices = devices{record: &u.record, gateways: &o.gateways}
	u.sessions = sessions{record: &u.record, holders: &o.holders}
	u.watchers = watchers{record: &u.record, processes: &o.gateways, hash: a.ID.Hash()}
	u.timer.Target = u
	m.SetHooks(u)
	return u
}

// Shortcut implements mailbox.TurnHooks. A login or a read reaches many users who are not in the processor's cache, so it
// pays to leave protoactor's context untouched.
func (u *user) Shortcut(msg any) bool {
	switch m := msg.(type) {
	case *messages.Register:
		if !u.canShow() {
			return false
		}
		if u.onRegister(m) {
			u.settle()
		}
		return true
	case *batchItem:
		u.onBatchItem(m)
		return true
	}
	return false
}

// canShow reports whether the record in memory may be shown to a viewer. If not, the user is being read from the store.
func (u *user) canShow() bool {
	u.refresh()
	u.refreshAfterJoin()
	return u.loading == nil
}

// Drained implements mailbox.TurnHooks.
func (*user) Drained() {}

// Flushed implements mailbox.TurnHooks.
func (*user) Flushed() {}

// Fire implements wheel.Target. The timer is set for the next time-driven change, or for a retry.
func (u *user) Fire(*wheel.Timer, time.Time) { u.mailbox.PostOwn(tick{}) }

// Receive implements actor.Actor. It handles the lifecycle messages and passes all others to the current behavior.
func (u *user) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		u.owner.followers.add(u.record.id.Tenant, u.mailbox)
		u.load(loading{})
	case *actor.Stopping:
		u.stopTimers()
		u.unfollowAll()
		u.watchers.releaseAll()
		u.sessions.setCounted(nil)
	case loadDone:
		u.onLoaded(ctx, m)
	case handoff.Request:
		u.handoff = m.To
		u.tryHandoff()
	case *actor.Stopped, *actor.Restarting:
	default:
		if awaitsRefresh(ctx.Message()) {
			u.refresh()
		}
		if showsUser(ctx.Message()) {
			u.refreshAfterJoin()
		}
		u.behavior.Receive(ctx)
	}
}

// whenLoaded is the behavior of a user whose record is in memory.
func (u *user) whenLoaded(ctx actor.Context) {
	changed := u.handle(ctx)
	if changed && u.loading == nil { // a read ends with settle anyway
		u.settle()
	}
	if mayEndWork(ctx.Message()) {
		u.tryHandoff()
	}
}

// handle passes a message to the part that it concerns. It reports whether the record, the sessions or the debt may have changed.
func (u *user) handle(ctx actor.Context) (changed bool) {
	switch m := ctx.Message().(type) {
	// These change the user.
	case commitDone:
		u.onCommitted(ctx, m)
	case *inquiry:
		u.onInquiryDone(m)
	case *messages.Erase:
		u.onErase(ctx, m)
	case *messages.Recheck:
		u.onRecheck(m)
	case *messages.Adopt:
		u.onAdopt(ctx, m)
	case replicatedCommit:
		u.onReplicatedCommit(m.commit)
	case tick:

	// These may.
	case *write.Message:
		return u.onPublish(ctx, m)
	case *messages.Publish:
		return u.onRemotePublish(ctx, m)
	case *messages.Register:
		return u.onRegister(m)
	case *messages.Subscribe:
		moved := u.sessions.onHello(m, u.owner.Now())
		u.handleList(ctx)
		return moved
	case movedOn:
		return u.onMovedOn(m)
	case othersAnswered:
		return u.onOthersAnswered(m)
	case gatewaysLost:
		u.watchers.drop(func(g *gateway) bool { return slices.Contains(m.names, g.name) })
		u.devices.forget(m.names)
		return u.sessions.count() > 0
	case *forgetGateway:
		u.onDigestDiffers(m)
		return m.sessions

	default:
		u.serve(ctx)
		return false
	}
	return true
}

// serve handles the messages that leave the record, the sessions and the debt as they are.
func (u *user) serve(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *messages.Unregister:
		u.watchers.onUnregister(m)
	case *messages.Read:
		ctx.Respond(u.onRead(m))
	case *messages.ListWatchers:
		ctx.Respond(u.watchers.list(m.Gateway))
	case *messages.ListBlocks:
		ctx.Respond(u.record.listBlocks(m))
	case *messages.ReadSources:
		ctx.Respond(u.sources(m))
	case askOthers:
		u.askOthers()
	case paceTick:
		u.watchers.onPaceTick()
	case mailbox.Idle:
		u.onIdle()
	default:
		if concernsLists(m) {
			u.handleList(ctx)
		}
	}
}

func concernsLists(msg any) bool {
	switch msg.(type) {
	case *messages.Subscribe, listLoaded, listStored,
		*messages.KeepSubscription, *messages.RenewSubscription, *messages.ListSubscriptions, subscriptionsLoaded:
		return true
	}
	return false
}

// mayEndWork reports whether a message may end the last commit or list request for which a handoff waits.
func mayEndWork(msg any) bool {
	_, committed := msg.(commitDone)
	return committed || concernsLists(msg)
}

func (u *user) onDigestDiffers(m *forgetGateway) {
	if m.sessions {
		u.sessions.inquirer.Doubt(u.owner.Now())
	} else {
		u.watchers.drop(func(g *gateway) bool { return g.name == m.name })
	}
}

// handleList passes a message to the watch lists, which exist only while a request is in progress.
func (u *user) handleList(ctx actor.Context) {
	if u.lists == nil {
		u.lists = &watchLists{record: &u.record, devices: &u.devices, mailbox: u.mailbox, disk: u.owner.Store, host: u.owner.HostSubscription}
	}
	u.lists.handle(ctx)
	if len(u.lists.changes) == 0 {
		u.lists = nil
	}
}

// onRecheck applies changes that are due by now, and those of the directory. If m names a tenant, that tenant's policy has changed, so it also
// decides again what each watcher may see.
func (u *user) onRecheck(m *messages.Recheck) {
	withheld := u.record.withheld()
	u.readDirectory()
	if len(m.Tenant) > 0 || withheld != u.record.withheld() { // the view of a blocked watcher depends on that too
		u.watchers.recheck()
	}
}

// onIdle stops the actor if it has no watchers, no work in progress and no time-driven change ahead.
func (u *user) onIdle() {
	u.storeOffer()
	_, next := u.record.aggregate(u.owner.Now())
	inUse := len(u.watchers.gateways) > 0 || u.sessions.count() > 0
	working := u.record.pending != nil || u.lists != nil || u.handoff != nil || u.record.renames != (renames{})
	if inUse || working || !next.IsZero() {
		return
	}
	if u.mailbox.CloseIfEmpty() {
		u.stopTimers()
	}
}

// tryHandoff completes a requested handoff if no read, commit or list request is in progress.
func (u *user) tryHandoff() {
	if u.handoff != nil && u.record.pending == nil && u.loading != nil && u.loading.failed {
		u.leave(nil) // the user cannot be loaded; replication still moves the stored record
		return
	}
	if u.handoff == nil || u.loading != nil || u.record.pending != nil || u.lists != nil {
		return
	}
	a := &messages.Adopt{
		Version: uint64(u.record.version), State: messages.FromState(u.record.state),
		Registrations: u.watchers.registrations(), Reported: u.record.assumedSessions(),
	}
	now := u.owner.Now()
	for _, e := range u.record.Elements() {
		a.Elements = append(a.Elements, messages.FromElement(u.sessions.export(e, now)))
	}
	u.sessions.handOver(a, now)
	for _, h := range u.devices.connected {
		a.Hosts = append(a.Hosts, &messages.Host{Endpoint: h.endpoint, Gateway: h.gateway.name, Attached: h.attachedAt})
	}
	u.leave(a)
}

// leave sends the final state and stops the actor.
func (u *user) leave(a *messages.Adopt) {
	u.stopTimers()
	now := u.owner.Now()
	u.owner.grace.handedOverAt.Store(now.UnixMilli())
	u.sessions.setCounted(nil)
	if u.sessions.count() > 0 {
		// If the new owner stalls, this node stands in with its stored copy. After a partition, that may have the
		// session's end from the other side, so the devices need time to report.
		u.owner.grace.until[u.record.id.Shard()].Store(now.Add(online.AnswerTime).UnixMilli())
	}
	u.handoff <- handoff.State{Known: a, Release: u.watchers.detach()}
	u.handoff = nil
	u.mailbox.Leave(nil)
}

func (u *user) stopTimers() {
	u.owner.Wheel.Stop(&u.timer)
	if u.watchers.pace != nil {
		u.owner.Wheel.Stop(&u.watchers.pace.timer)
	}
}

// reply answers a request that arrived before the message now being handled. The current message is answered with
// ctx.Respond.
func reply(ctx actor.Context, to *actor.PID, msg any) {
	if to != nil {
		ctx.Send(to, msg)
	}
}

// refuse answers a request with an error. A message without a sender is counted as dropped.
func (a request) refuse(ctx actor.Context, e *env.Env, err error) {
	if a.sender == nil {
		e.Metrics.Dropped.Inc()
		return
	}
	ctx.Send(a.sender, messages.StatusOf(persistence.ClientError(err)))
}
