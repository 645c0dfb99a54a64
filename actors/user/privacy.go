package user

import (
	"strconv"
	"time"

	"rollcall/actors/interest"
	"rollcall/actors/numbering"
	"rollcall/actors/write"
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
func (r *record) withheld() bool { return r.Withheld(r.rules()) || r.gone && r.policy().Rules.OptIn }

func withdrawsConsent(m presence.Mutation) bool {
	return m.Op == presence.Clear && m.Key == presence.AgreedKey
}

// noteWithdrawal makes a stored withdrawal of consent hide the user's past, also if the gateway that sent it has not.
func (r *record) noteWithdrawal(now time.Time) {
	if r.pending != nil { // the withdrawal may still be refused
		return
	}
	if e, ok := r.Get(presence.AgreedKey); ok && e.Value == nil && e.Stamp.Version > r.Erased() {
		r.env.Past.NoteWithdrawal(r.id, e.Stamp.Version, now)
	}
}

// missedErasure reports whether the committed state was made by an owner that did not know of the user's erasure.
func (r *record) missedErasure() bool {
	known := r.state.Basis.Erasure
	return known != 0 && known < r.Erased()
}

// replaceHiddenState announces the user anew if an erasure hides the last state, which the feed's readers then lack.
func (u *user) replaceHiddenState() {
	if r := &u.record; r.pending == nil && r.missedErasure() {
		u.commit(&pendingCommit{origin: byTime})
	}
}

// endedUnseen reports whether e is a source that has ended, and that dates from before the user agreed to be shown.
func (r *record) endedUnseen(e presence.Element, now time.Time) bool {
	agreed, _ := r.Get(presence.AgreedKey)
	return r.policy().Rules.OptIn && !e.Key.Choice() && !e.Live(now) && e.Stamp.Compare(agreed.Stamp) < 0
}

// hidesLastSeen reports whether the user or the tenant hides the time of the last activity.
func (r *record) hidesLastSeen() bool { return r.policy().Rules.Unseen || r.Has(presence.LastSeenKey) }

// A version is the time of the last change, so it would tell when somebody signed out. A viewer who must not learn that
// gets the present time as the version of a state that it has not seen change.

// masks reports whether a viewer gets a version from mask.
func (w *watchers) masks(v presence.UserID, view presence.View) bool {
	r := w.record
	switch {
	case v == r.id || v == interest.ObserverID || r.incomplete:
		return false
	case r.withheld(): // whether or not the viewer is blocked
		return presence.Decide(v, r.id, r.env.Policies.Trust(v.Tenant), r.env.Policies.Trust(r.id.Tenant), false) == presence.Full
	}
	return view != presence.Unknown && r.hidesLastSeen()
}

// mask returns the present time as a version of at least v. Later announcements exceed it.
func (w *watchers) mask(v presence.Version) presence.Version {
	env := w.record.env
	v = numbering.Mask(v, env.Latest(env.Now()))
	w.offers.Gave(v)
	return v
}

// answeredVersion returns the version with which a publish is answered. Only the user's endpoints learn the version of a
// hidden earlier change, because other senders may be applications.
func (r *record) answeredVersion(w *waiter, changed bool) presence.Version {
	if !changed && w.stamp.Version == 0 && (r.hidesLastSeen() || r.withheld()) {
		return 0
	}
	return r.version
}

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
		for j := range g.watchers {
			if one := &g.watchers[j]; one.own() {
				o := w.offerTo(w.record.id)
				w.send(g, one, &o)
			}
		}
	}
}

// addTimes sets the times in the answer to a read. The start of a status such as Away reveals when the user was
// last active, so Since is left out if the user or the tenant hides the last-seen time.
func (r *record) addTimes(a *write.Snapshot, viewer presence.UserID, now time.Time) {
	if !r.hidesLastSeen() {
		a.Since = r.state.Since
	}
	a.FreeAt = r.FreeAt(r.state, now)
	if viewer == r.id && r.state.LocationSource == presence.SourceManual {
		manual, _ := r.Get(presence.LocationKey(presence.Manual))
		a.LocationUntil = manual.Expires
	}
	// Beside a missing return the zone would show that the user has ShowReturn, and so only appears offline.
	e, _ := r.Get(presence.WorkingHoursKey)
	if hours, _ := e.Value.(presence.WorkingHours); hours.ShowReturn && (r.state.BackAt != 0 || !r.state.OutsideHours) {
		a.TimeZone = hours.Zone
	}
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
