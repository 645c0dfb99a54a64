package user

import (
	"time"

	"rollcall/presence"
)

// A watcher may be sent a state under a higher version than the committed one, such as that of a policy. It then
// ignores a commit that was already in progress. Such a state is outranked, and its owner commits it again.

// noteSent records that a watcher who may see the user has been sent a state under version v.
func (r *record) noteSent(v presence.Version) {
	// A mask needs no commit, because fanOut exceeds it and a watcher that returns gets a newer one. It counts only if
	// it comes with a restriction that may never be stored.
	if !isMask(v) || r.withheld() || r.gone || r.queued != nil && len(r.queued.choices) > 0 {
		r.sentAs = max(r.sentAs, v)
	}
	if r.hiddenEarly() { // the watcher got a state that may never be committed
		r.outranked = true
	}
}

// setState replaces the committed state.
func (r *record) setState(s presence.State, v presence.Version) {
	r.outranked = v <= r.sentAs && (r.outranked || v > r.version && s.Visible(r.state))
	r.state, r.version = s, v
}

// raiseVersion commits an outranked state again, under a version that every watcher accepts. While this owner's state
// may be out of date, it leaves that to announceDeferred.
func (u *user) raiseVersion(now time.Time) {
	switch r, w := &u.record, &u.watchers; {
	case !r.outranked || r.pending != nil:
	case r.sentAs > r.clock.Last() && r.clock.Accept(r.sentAs, now) != nil: // too far in the future
	case u.awaitDevices(now) && !r.withheld(), w.awaited > r.version && r.expects(w.awaited, now):
		w.owe(r.sentAs)
	default:
		r.outranked = false // watchers that register from now on get the right state, and need no further commit
		u.commit(&pendingCommit{announceAlways: true, raises: true})
	}
}
