package user

import (
	"strconv"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// rules returns the tenant's rules for the user's state. Until this node has fetched the other members' policies, it
// may not know that the tenant requires opt-in. So if the user's committed state is PresenceUnknown, rules assumes that
// it does.
func (r *record) rules() presence.Rules {
	rules := r.policy().Rules
	if r.state.Availability == presence.PresenceUnknown && r.version != 0 && r.env.Policies.Trust(r.id.Tenant) == nil {
		rules.OptIn = true
	}
	return rules
}

// withheld reports whether nobody may see the user, because the tenant requires opt-in and the user has not agreed.
// Looking at the committed state is not enough, because that reflects a new policy only after the next commit.
func (r *record) withheld() bool { return r.Withheld(r.rules()) }

// unpublished returns the state of a user who has never published. That is Offline, or PresenceUnknown under an opt-in
// policy, so that the first publish of a user who has not agreed causes no visible change.
func (r *record) unpublished() presence.State {
	if r.policy().Rules.OptIn {
		return presence.State{}
	}
	return presence.State{Availability: presence.Offline, Activity: presence.ActOffline}
}

// followPolicy updates the state of a user who has never published, after the tenant has turned opt-in on or off. The
// watchers register again, and get the new state under the policy's version.
func (u *user) followPolicy() {
	if r := &u.record; r.version == 0 && r.pending == nil && r.state.Availability != r.unpublished().Availability {
		r.state = r.unpublished()
		u.watchers.releaseAll()
	}
}

// setHiding records whether the user is hiding, and so may see nobody else under mutual hiding. It tells the user's own
// endpoints at once. It makes no new version, because that would show other viewers that something has changed.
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

// addTimes sets Since and FreeAt in the answer to a read. The start of a status such as Away reveals when the user was
// last active, so Since is left out if the user or the tenant hides the last-seen time.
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
