package user

import (
	"time"

	"rollcall/actors/owed"
	"rollcall/cluster/order"
	"rollcall/presence"
)

// settle ends each turn that may have changed the user. It commits what follows from time or from a merge, pays what is owed
// to the watchers, asks about the sessions, and sets the timer for whatever is due next.
func (u *user) settle() {
	now := u.owner.Now()
	u.commitConsequences(now)
	next := u.commitState(now)
	next = earliest(next, u.pay(owed.Idle, now))
	if !u.owner.holders.cutOff.Load() { // otherwise the user gets a turn when the node is back
		next = earliest(next, u.inquire(now))
	}
	u.sessions.recount(u.watchers.hash)
	if next.IsZero() {
		u.owner.Wheel.Stop(&u.timer)
	} else {
		u.owner.Wheel.Schedule(&u.timer, next)
	}
}

// earliest returns the earlier of two times, of which the zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// commitConsequences stores the elements that the owner derives from the record, the policy and the directory.
func (u *user) commitConsequences(now time.Time) {
	r := &u.record
	u.followPolicy()
	u.keepErased()
	u.replaceHiddenState()
	r.noteWithdrawal(now)
	u.endClearedPlans(now)
	u.followRenames(now)
	u.followZone(now)
	u.endLockedOutDevices(now)
	if ended := r.endSurplus(now); len(ended) > 0 { // a merge with another node's data can exceed the limit
		u.commit(&pendingCommit{elements: ended})
	}
	u.endActivity(now)
}

// commitState stores the user's state if it has visibly changed without a write. It returns when it next changes by itself.
func (u *user) commitState(now time.Time) time.Time {
	r := &u.record
	state, next := r.aggregate(now)
	u.watchers.setHiding(state.Hiding)
	next = earliest(next, r.NextFade(now, r.policy().Rules.IdleAfter))
	hasPublished := r.version != 0 || len(r.Elements()) > 0
	if r.pending == nil && hasPublished && state.Visible(r.state) {
		u.commit(&pendingCommit{origin: byTime})
	}
	return next
}

// pay carries out what the debt to the watchers asks for. store is the state of the store unless a commit is in progress. It
// returns when to ask again, or the zero time.
func (u *user) pay(store owed.Store, now time.Time) time.Time {
	w := &u.watchers
	if len(w.gateways) > 0 && u.record.pending == nil && !w.isPaced() && !w.debt.IsDeferred() {
		w.public() // notices a change that no commit has brought, such as a new policy's
	}
	if w.debt.IsPaid() {
		return time.Time{}
	}

	f := u.facts(store, now)
	step, again := w.debt.Next(&f)
	switch step {
	case owed.SendContent:
		w.sendContent()
	case owed.Announce:
		w.announce(cause{})
	case owed.Commit:
		u.commit(&pendingCommit{duty: owed.Always})
	}
	if !w.debt.HoldsAny() {
		return again
	}
	f = u.facts(store, now)
	return earliest(again, w.debt.FirstStates(&f, func() { w.sendFirstStates(&f) }))
}

// facts returns what the debt needs to know. store is the state of the store unless a commit is in progress.
func (u *user) facts(store owed.Store, now time.Time) owed.Facts {
	r := &u.record
	f := owed.Facts{
		Now:        now,
		ClusterNow: r.env.Latest(now),
		Watched:    len(u.watchers.gateways) > 0,
		Paced:      u.watchers.isPaced(),
		Stored:     r.version,
		Clock:      r.clock.Last(),
		Offline:    r.state.Availability == presence.Offline,
		Withheld:   r.withheld(),
		Gone:       r.gone,
		Store:      store,
		Devices:    u.sessions.trust(now),
		GraceEnd:   u.owner.GraceEnd(r.id.Shard()),
		Isolated:   u.owner.Node.Isolated(),
	}
	if r.pending != nil {
		state, _ := r.aggregate(now)
		f.Store = owed.Committing
		f.Outdated = state.Visible(r.state)
	}
	return f
}

// endClearedPlans commits that the user has cleared the status or note of running plans. A plan gets the stamp just above
// its own, so it keeps its place among the user's decisions and replaces no later write.
func (u *user) endClearedPlans(now time.Time) {
	plans := u.record.ClearedPlans(now)
	if len(plans) == 0 {
		return
	}
	for i := range plans {
		plans[i].Stamp = order.Successor(plans[i].Stamp)
		u.record.merge(plans[i], now)
	}
	u.commit(&pendingCommit{elements: plans, origin: byTime})
}

// endActivity commits that devices have become idle. If that were not stored, a restart would show them as active.
func (u *user) endActivity(now time.Time) {
	r := &u.record
	if faded := r.EndActivity(u.owner.Seed, now, r.policy().Rules.IdleAfter); len(faded) > 0 {
		u.commit(&pendingCommit{elements: faded, origin: byTime})
	}
}
