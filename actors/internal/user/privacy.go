package user

import (
	"strconv"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// rules returns the tenant's rules for the user's state. Until this node has the other members' policies, a user who
// was withheld stays so.
func (r *record) rules() presence.Rules {
	rules := r.policy().Rules
	if r.state.Availability == presence.PresenceUnknown && r.version != 0 && r.env.Policies.Trust(r.id.Tenant) == nil {
		rules.OptIn = true
	}
	return rules
}

// withheld reports whether nobody may see the user. The committed state follows a new policy only after a commit, so it
// does not suffice.
func (r *record) withheld() bool { return r.Withheld(r.rules()) }

// unpublished returns the state of a user who has no version. Under an opt-in policy it is the withheld state, so that
// the first publish is no visible change.
func (r *record) unpublished() presence.State {
	if r.policy().Rules.OptIn {
		return presence.State{}
	}
	return presence.State{Availability: presence.Offline, Activity: presence.ActOffline}
}

// followPolicy updates the state of a user without a version. The watchers register again, and get it with the version
// of the policy.
func (u *user) followPolicy() {
	if r := &u.record; r.version == 0 && r.pending == nil && r.state.Availability != r.unpublished().Availability {
		r.state = r.unpublished()
		u.watchers.releaseAll()
	}
}

// setHiding tells the user's own endpoints at once whether the user sees nobody else. This needs no new version, which
// would show other viewers that something has changed.
func (w *watchers) setHiding(hiding bool) {
	if w.hiding == hiding {
		return
	}
	w.hiding = hiding
	for i := range w.gateways {
		g := &w.gateways[i]
		for _, one := range g.watchers {
			if one.own {
				w.send(g, one.endpoint, w.shownVersion(w.record.id, one.view), w.seen(one.view))
			}
		}
	}
}

// addTimes adds to the answer of a read since when its status holds and when the user will be free. The start of a
// status such as Away tells when the user was last active, so it is hidden together with that time.
func (r *record) addTimes(a *messages.Presence, now time.Time) {
	if !r.policy().Rules.Unseen && !r.Has(presence.LastSeenKey) {
		a.Since = r.state.Since
	}
	a.FreeAt = r.FreeAt(r.state, now)
}

// admitPlans returns an error if the mutations would exceed the limit on plans.
func (r *record) admitPlans(ms []presence.Mutation, now time.Time) error {
	plans := 0
	for i := range ms {
		if _, ok := ms[i].Value.(presence.Plan); ok {
			if e, _ := r.Get(ms[i].Key); !e.Live(now) {
				plans++
			}
		}
	}
	if plans == 0 {
		return nil
	}
	for _, e := range r.Settings() {
		if _, ok := e.Value.(presence.Plan); ok && e.Live(now) {
			plans++
		}
	}
	if plans > presence.MaxPlans {
		return errPlans
	}
	return nil
}

var errPlans = messages.ErrBadRequest.With("a user has at most " + strconv.Itoa(presence.MaxPlans) + " plans: cancel one first")
