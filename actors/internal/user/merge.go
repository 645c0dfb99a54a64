package user

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/internal/handoff"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

// replicatedCommit is a commit of another node, or one that was found there. It is stored here
// already.
type replicatedCommit struct{ commit persistence.Commit }

// onReplicated merges a commit of another owner. If the state that follows is the one that the
// other owner has announced, its version is taken over; otherwise settle announces a new one.
func (u *user) onReplicated(c persistence.Commit) {
	r := &u.record
	now := u.owner.Now()
	r.maybeLost = r.maybeLost || u.owner.Strict()
	alive := u.devices.aliveSessions(nil, nil, now)
	r.noteUse()
	blocked := false
	for _, e := range c.Elements {
		kind, _ := e.Key.Split()
		if kind == presence.KindWatch {
			continue // lists are read when they are needed
		}
		news := r.merge(u.devices.withGrace(e, now), now)
		blocked = blocked || news && kind == presence.KindBlock
	}
	if restored := u.devices.restoreSessions(alive, now); len(restored) > 0 {
		u.commit(&pendingCommit{elements: restored})
	}
	if c.Version != 0 {
		r.advance(c.Version, now)
		u.follow(c, now)
	}
	if blocked {
		u.watchers.recheck()
	}
	u.settle(now)
}

// follow takes over a newer announcement of another owner if it says the same as
// the record does here.
func (u *user) follow(c persistence.Commit, now time.Time) {
	r := &u.record
	if c.Version <= r.version {
		return
	}
	if f := r.pending; f != nil {
		switch {
		case c.Version <= f.version:
		case f.state.Visible(c.State):
			u.commit(&pendingCommit{announceAlways: true}) // what is announced last must be the newest
		default: // two owners with slow commits would outbid each other without end
			f.state, f.version, f.announced = c.State, c.Version, true
		}
		return
	}
	state, _ := presence.AggregateAfter(&r.Record, now, r.policy().Rules, c.State)
	if state.Visible(c.State) {
		return // settle says what both have said
	}
	r.state, r.version = c.State, c.Version
	u.watchers.announce(cause{})
}

// refreshed merges the record as the store and other nodes have it. A process that was stopped
// for a while does this first: other nodes may have served its users meanwhile.
func (u *user) refreshed(l persistence.Loaded, now time.Time) {
	r := &u.record
	until := u.devices.leaseGrace(now)
	for i := range u.devices.connected { // whose gateway has died has no more time than before
		if h := &u.devices.connected[i]; u.owner.IsMember(h.gateway.name) {
			r.GraceLease(presence.SessionKey(h.endpoint), until)
		}
	}
	r.GraceActivity(r.state, now, until, r.policy().Rules.IdleAfter)
	if l.Found {
		u.onReplicated(persistence.Commit{
			User: r.id, Elements: l.Record.Elements(), State: l.State, Version: l.Version,
		})
	}
}

// merge merges an element of another owner and reports whether the store needs it. A longer
// lease under the same stamp is not stored.
func (r *record) merge(e presence.Element, now time.Time) bool {
	r.advance(e.Stamp.Version, now)
	was, known := r.Get(e.Key)
	return r.Merge(e) && (!known || was.Stamp != e.Stamp)
}

// advance raises the clock to a version of another node. A version that lies too far ahead is
// counted, and kept.
func (r *record) advance(v presence.Version, now time.Time) {
	if r.clock.Accept(v, now) != nil {
		r.env.Metrics.ClockAhead.Inc()
		r.clock.Observe(v)
	}
}

// askOthersEvery is the time between two attempts.
const askOthersEvery = time.Second

// askOthersTimer asks the others again.
type askOthersTimer struct {
	mailbox *cluster.Mailbox
	timer   wheel.Timer
}

type (
	askOthers      struct{}
	othersAnswered struct {
		user persistence.Loaded
		err  error
	}
)

// Fire is called by the wheel.
func (b *askOthersTimer) Fire(*wheel.Timer, time.Time) { b.mailbox.PostOwn(askOthers{}) }

// askOthersLater hides the user, since no other node has answered that may know of blocks which
// this disk lacks. The user's own devices are served, and watchers keep the state that they
// have, until another node answers or none of them is a member any more.
func (u *user) askOthersLater() {
	w := &u.watchers
	w.blocksUnknown = true
	b := &askOthersTimer{mailbox: u.mailbox}
	b.timer.Target = b
	u.owner.Wheel.Schedule(&b.timer, u.owner.Now().Add(askOthersEvery))
}

func (u *user) askOthers() {
	u.owner.load(u.record.id, func(l persistence.Loaded, err error) { u.mailbox.PostOwn(othersAnswered{l, err}) })
}

// onOthersAnswered makes all watchers register again when all blocks are known.
func (u *user) onOthersAnswered(m othersAnswered) {
	w := &u.watchers
	if m.err != nil || m.user.Incomplete {
		u.askOthersLater()
		return
	}
	w.blocksUnknown = false
	u.refreshed(m.user, u.owner.Now())
	w.releaseAll()
}

// tryHandoff sends the final state as soon as nothing is under way.
func (u *user) tryHandoff() {
	if u.handoff != nil && u.record.pending == nil && u.loading != nil && u.loading.failed {
		u.leave(nil) // what is stored is handed over without
		return
	}
	if u.handoff == nil || u.loading != nil || u.record.pending != nil || u.lists != nil {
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
	u.handoff <- handoff.State{Known: a, Release: u.watchers.detach()}
	u.handoff = nil
	u.mailbox.Leave(nil)
}

// onAdopt merges the final state of another owner and answers when all news are stored. After a
// clean handoff the old owner's version goes on. Where both owners have announced something,
// the merged state gets a new version.
func (u *user) onAdopt(ctx actor.Context, m *messages.Adopt, sender *actor.PID) {
	r := &u.record
	now := u.owner.Now()
	elements := make([]presence.Element, len(m.Elements))
	for i, x := range m.Elements {
		var err error
		if elements[i], err = messages.ToElement(x); err != nil {
			reply(ctx, sender, &messages.Adopted{Error: messages.StatusOf(err)})
			return
		}
	}
	f := &pendingCommit{adopted: []*adoption{{sender, m.Registrations}}}
	alive := u.devices.aliveSessions(elements, m.Hosts, now)
	r.noteUse()
	for _, e := range elements {
		if r.merge(e, now) {
			f.elements = append(f.elements, e)
		}
	}
	f.blocks = blocksOf(f.elements)
	f.elements = append(f.elements, u.devices.restoreSessions(alive, now)...)
	u.devices.adopt(m.Hosts, now)
	u.devices.adoptLeases(elements, now)
	f.announceAlways = u.adoptState(m, now)
	if len(f.elements) == 0 && !f.announceAlways {
		u.adopted(ctx, f.adopted[0], nil)
	} else {
		u.commit(f)
	}
	u.settle(now)
}

// adoptState takes over the state that the old owner has announced if nothing newer can have
// been announced here. It reports whether the merged state must be announced even if it looks
// the same.
func (u *user) adoptState(m *messages.Adopt, now time.Time) (announce bool) {
	r := &u.record
	v := presence.Version(m.Version)
	if m.State == nil || v == 0 {
		return false
	}
	r.advance(max(v, presence.Version(m.Told)), now)
	u.watchers.announced = max(u.watchers.announced, presence.Version(m.Told))
	if r.pending == nil && len(u.watchers.gateways) == 0 {
		if v > r.version {
			r.state, r.version = messages.ToState(m.State), v
		}
		return false
	}
	return v != r.version
}

// adoption is a part of another owner's final state that is being stored.
type adoption struct {
	sender        *actor.PID
	registrations []*messages.Register
}

// adopted ends an adoption. The watchers are taken over only now: they may know better than the
// state that was committed here before the merge.
func (u *user) adopted(ctx actor.Context, a *adoption, err error) {
	answer := &messages.Adopted{Registered: err == nil && u.adoptWatchers(a.registrations)}
	if err != nil {
		answer.Error = messages.StatusOf(persistence.ClientError(err))
	}
	reply(ctx, a.sender, answer)
}

// adoptWatchers takes over the registrations that the old owner had, and reports whether it did. It takes
// none if one of their gateways is not a member here yet.
func (u *user) adoptWatchers(list []*messages.Register) bool {
	stranger := func(m *messages.Register) bool { return !u.owner.IsMember(m.GetGateway()) }
	if len(list) == 0 || slices.ContainsFunc(list, stranger) {
		return false
	}
	for _, m := range list {
		u.onRegister(m)
	}
	return true
}
