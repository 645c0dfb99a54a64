package actors

import (
	"time"

	"rollcall/persistence"
	"rollcall/presence"
)

// record is what is known of a user as publisher: the elements that its state follows from,
// the state that was announced last, and the commits under way.
type record struct {
	presence.Record // with what is being committed
	user            *user
	state           presence.State // as committed last
	version         presence.Version
	clock           presence.Clock
	// maybeLost says that too few disks may have the record for it to count as stored when a
	// device says the same again: a commit has ended unconfirmed, or the record was read where
	// nothing may ever be acknowledged that one node alone has.
	maybeLost bool
	pending   *pendingCommit // nil: none is under way
	queued    *pendingCommit // follows when pending has ended
}

// settle brings the announced state up to the record and the clock: it commits
// a visible change that came by itself and arms the timer for the next one.
func (r *record) settle(now time.Time) {
	u := r.user
	r.keepErased()
	r.endLeases(now)
	if ended := r.endSurplus(now); len(ended) > 0 { // what came from elsewhere was too much
		r.commit(&pendingCommit{elements: ended})
	}
	r.endActivity(now)
	state, next := r.aggregate(now)
	if fade := r.NextFade(now, u.rules().Rules.IdleAfter); !fade.IsZero() && (next.IsZero() || fade.Before(next)) {
		next = fade
	}
	if r.pending == nil && state.Visible(r.state) && (r.version != 0 || len(r.Elements()) > 0) {
		r.commit(&pendingCommit{byTime: true})
	}
	if u.watchers.deferred != 0 {
		until := u.sys.ownerGrace.end(u.id.Shard())
		if !now.Before(until) {
			r.announceAbove(u.watchers.deferred)
		} else if next.IsZero() || until.Before(next) {
			next = until
		}
	}
	if next.IsZero() {
		u.sys.wheel.Stop(&u.timer)
		return
	}
	u.sys.wheel.Schedule(&u.timer, next)
}

// catchUp shows a change that came by time alone before it is stored. Otherwise the first
// reader would see a call that has ended.
func (r *record) catchUp() {
	if f := r.pending; f != nil && f.byTime {
		r.state, r.version = f.state, f.version
	}
}

// aggregate is what the record says at a moment, and when that changes by itself.
func (r *record) aggregate(now time.Time) (presence.State, time.Time) {
	return presence.AggregateAfter(&r.Record, now, r.user.rules().Rules, r.state)
}

// become replaces the record by the stored one. That may hold a commit whose outcome was not
// known; its state is announced.
func (r *record) become(l persistence.Loaded, now time.Time) {
	u := r.user
	before := r.version
	r.Record, r.state, r.version = l.Record, l.State, l.Version
	if r.version == 0 { // nothing was ever stored
		r.state = presence.State{Availability: presence.Offline, Activity: presence.ActOffline}
	}
	r.maybeLost = r.maybeLost || u.sys.strict()
	until := u.devices.leaseGrace(now)
	r.GraceLeases(until)
	r.GraceActivity(r.state, now, until, u.rules().Rules.IdleAfter)
	r.clock.Observe(max(r.Newest(), r.version))
	u.watchers.recheck()
	if r.version > before {
		u.watchers.announce(cause{})
	}
}

// endLeases stores the end of sessions whose lease has run out: a restart would give them
// another grace.
func (r *record) endLeases(now time.Time) {
	u := r.user
	if u.devices.ownerDied(now) { // a lease that was loaded, repaired or handed over may be longer
		u.devices.shortenUnknownLeases(now, u.devices.leaseGrace(now))
	}
	u.devices.extendLeases(now)
	u.devices.awaitLogins(now)
	over := false
	for _, e := range r.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && !e.Live(now) {
			u.devices.remember(e.Key, s)
			over = true
		}
	}
	if over {
		r.noteUse()
		ended := r.EndLeases(presence.Stamp{Version: r.clock.Next(now), Node: u.sys.seed}, now)
		r.commit(&pendingCommit{elements: ended, byTime: true})
	}
}

// endActivity stores that devices are not used any more: a restart would show them as used.
func (r *record) endActivity(now time.Time) {
	if faded := r.EndActivity(r.user.sys.seed, now, r.user.rules().Rules.IdleAfter); len(faded) > 0 {
		r.commit(&pendingCommit{elements: faded, byTime: true})
	}
}

// endSurplus ends sessions of applications beyond their number.
func (r *record) endSurplus(now time.Time) []presence.Element {
	u := r.user
	surplus := r.Surplus(now)
	if len(surplus) == 0 {
		return nil
	}
	ended, err := r.Apply(surplus, presence.Stamp{Version: r.clock.Next(now), Node: u.sys.seed}, now)
	if err != nil {
		u.sys.log.Error("sessions of applications could not be ended", "user", u.id, "error", err)
	}
	return ended
}

// noteUse keeps when the user was active last before a session ends, the only place that has
// it: activity is not stored while it goes on.
func (r *record) noteUse() {
	if s := &r.state; s.Availability != presence.Offline && s.LastActive != 0 {
		s.LastActive = max(s.LastActive, r.LastUsed())
	}
}

// stampOf is the stamp of an endpoint's session.
func (r *record) stampOf(endpoint string) presence.Stamp {
	e, _ := r.Get(presence.SessionKey(endpoint))
	return e.Stamp
}

// keepCleared is how long an ended element stays in the record so that no older
// copy of it can come back.
const keepCleared = 24 * time.Hour
