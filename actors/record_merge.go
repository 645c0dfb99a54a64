package actors

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// replicatedCommit is a commit of another node, or one that was found there. It is stored here
// already.
type replicatedCommit struct{ commit persistence.Commit }

// merged hands a commit of another node to the user's activation, if there is one. Replication
// calls it; it does not block.
func (s *System) merged(c persistence.Commit) {
	s.node.PostActive(cluster.User(c.User), replicatedCommit{c})
}

// onReplicated merges a commit of another owner. If the state that follows is the one that the
// other owner has announced, its version is taken over; otherwise settle announces a new one.
func (r *record) onReplicated(c persistence.Commit) {
	u := r.user
	now := u.sys.now()
	r.maybeLost = r.maybeLost || u.sys.strict()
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
		r.commit(&pendingCommit{elements: restored})
	}
	if c.Version != 0 {
		r.advance(c.Version, now)
		r.follow(c, now)
	}
	if blocked {
		u.watchers.recheck()
	}
	r.settle(now)
}

// follow takes over a newer announcement of another owner if it says the same as
// the record does here.
func (r *record) follow(c persistence.Commit, now time.Time) {
	if c.Version <= r.version {
		return
	}
	if f := r.pending; f != nil {
		switch {
		case c.Version <= f.version:
		case f.state.Visible(c.State):
			r.commit(&pendingCommit{announceAlways: true}) // what is announced last must be the newest
		default: // two owners with slow commits would outbid each other without end
			f.state, f.version, f.announced = c.State, c.Version, true
		}
		return
	}
	state, _ := presence.AggregateAfter(&r.Record, now, r.user.rules().Rules, c.State)
	if state.Visible(c.State) {
		return // settle says what both have said
	}
	r.state, r.version = c.State, c.Version
	r.user.watchers.announce(cause{})
}

// refreshed merges the record as the store and other nodes have it. A process that was stopped
// for a while does this first: other nodes may have served its users meanwhile.
func (r *record) refreshed(l persistence.Loaded, now time.Time) {
	u := r.user
	until := u.devices.leaseGrace(now)
	for i := range u.devices.connected { // whose gateway has died has no more time than before
		if h := &u.devices.connected[i]; u.sys.member(h.gateway.name) {
			r.GraceLease(presence.SessionKey(h.endpoint), until)
		}
	}
	r.GraceActivity(r.state, now, until, u.rules().Rules.IdleAfter)
	if l.Found {
		r.onReplicated(persistence.Commit{
			User: u.id, Elements: l.Record.Elements(), State: l.State, Version: l.Version,
		})
	}
}

// onAdopt merges the final state of another owner and answers when all news are stored. After a
// clean handoff the old owner's version goes on. Where both owners have announced something,
// the merged state gets a new version.
func (r *record) onAdopt(ctx actor.Context, m *messages.Adopt, sender *actor.PID) {
	u := r.user
	now := u.sys.now()
	elements := make([]presence.Element, len(m.Elements))
	for i, x := range m.Elements {
		var err error
		if elements[i], err = messages.ToElement(x); err != nil {
			u.answer(ctx, sender, &messages.Adopted{Error: messages.StatusOf(err)})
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
	f.announceAlways = r.adoptState(m, now)
	if len(f.elements) == 0 && !f.announceAlways {
		r.adopted(ctx, f.adopted[0], nil)
	} else {
		r.commit(f)
	}
	r.settle(now)
}

// merge merges an element of another owner and reports whether the store needs it. A longer
// lease under the same stamp is not stored.
func (r *record) merge(e presence.Element, now time.Time) bool {
	r.advance(e.Stamp.Version, now)
	was, known := r.Get(e.Key)
	return r.Merge(e) && (!known || was.Stamp != e.Stamp)
}

// adoptState takes over the state that the old owner has announced if nothing newer can have
// been announced here. It reports whether the merged state must be announced even if it looks
// the same.
func (r *record) adoptState(m *messages.Adopt, now time.Time) (announce bool) {
	u := r.user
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
func (r *record) adopted(ctx actor.Context, a *adoption, err error) {
	answer := &messages.Adopted{Registered: err == nil && r.user.watchers.adopt(a.registrations)}
	if err != nil {
		answer.Error = messages.StatusOf(persistence.ClientError(err))
	}
	r.user.answer(ctx, a.sender, answer)
}

// advance raises the clock to a version of another node. A version that lies too far ahead is
// counted, and kept.
func (r *record) advance(v presence.Version, now time.Time) {
	if r.clock.Accept(v, now) != nil {
		r.user.sys.metrics.clockAhead.Inc()
		r.clock.Observe(v)
	}
}
