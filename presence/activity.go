package presence

import (
	"cmp"
	"time"
)

// Activity at a device is not stored, or there would be a write for every few keys
// pressed. Only the fade to idle is stored.

// EndActivity stamps every leased session that has faded with the time at which it
// did, and returns the elements to commit. Activity itself is not stored; so a session
// without such a stamp was in use when it was heard of last.
func (r *Record) EndActivity(node uint64, now time.Time, idleAfter time.Duration) (changed []Element) {
	sessions := r.Kind(KindSession)
	for i := range sessions {
		e := &sessions[i]
		s, ok := e.Value.(Session)
		if !ok || !s.Leased || !e.Live(now) || !s.fades(now, idleAfter) {
			continue
		}
		if at := later(s.LastActive, idleAfter); e.Stamp.Version.Millis() < at {
			e.Stamp = Stamp{Version: Version(at) << counterBits, Node: node}
			changed = append(changed, *e)
		}
	}
	return changed
}

// Said is when something was said, unix ms: the stamp may be that of its fading.
func (e Element) Said(idleAfter time.Duration) int64 {
	at := e.Stamp.Version.Millis()
	if s, ok := e.Value.(Session); ok && s.Leased && s.Availability == Available && at == later(s.LastActive, idleAfter) {
		return s.LastActive
	}
	return at
}

// NextFade is when a leased session fades next; zero: none does.
func (r *Record) NextFade(now time.Time, idleAfter time.Duration) (next time.Time) {
	for _, e := range r.Kind(KindSession) {
		s, ok := e.Value.(Session)
		if !ok || !s.Leased || s.Availability != Available || s.fades(now, idleAfter) {
			continue
		}
		if at := time.UnixMilli(later(s.LastActive, idleAfter)); next.IsZero() || at.Before(next) {
			next = at
		}
	}
	return next
}

// GraceActivity lets devices that were in use when they were heard of last fade at until
// (unix ms) at the earliest: they tell the time of their last activity when they are
// heard of again. shown is what the user was shown as. Stamps do not change.
func (r *Record) GraceActivity(shown State, now time.Time, until int64, idleAfter time.Duration) {
	if shown.idle() {
		return // also where the time of fading is not stored, as by older nodes
	}
	sessions := r.Kind(KindSession)
	for i := range sessions {
		e := &sessions[i]
		s, ok := e.Value.(Session)
		if ok && s.Leased && s.Availability == Available && e.Live(now) && e.Stamp.Version.Millis() < later(s.LastActive, idleAfter) {
			if assumed := min(now.UnixMilli(), until-idleAfter.Milliseconds()); assumed > s.LastActive {
				s.LastActive, s.Known = assumed, s.known()
				e.Value = s
			}
		}
	}
}

// idle tells whether s says that nobody is active at any device.
func (s State) idle() bool {
	switch s.Availability {
	case AvailableIdle, BeRightBack, Away:
		return !s.Forced
	case BusyIdle:
		return s.Activity == ActInAMeeting
	}
	return false
}

// fades tells whether a session shows less than it says, for want of activity.
func (s Session) fades(now time.Time, idleAfter time.Duration) bool {
	return s.Availability == Available && now.UnixMilli() >= later(s.LastActive, idleAfter)
}

// known is the last activity of a session that somebody has told.
func (s Session) known() int64 { return cmp.Or(s.Known, s.LastActive) }

// LastUsed is the last activity at any device that is known (unix ms), also of sessions
// that have ended and are not cleared.
func (r *Record) LastUsed() (ms int64) {
	for _, e := range r.Kind(KindSession) {
		if s, ok := e.Value.(Session); ok {
			ms = max(ms, s.known())
		}
	}
	return ms
}

// lastSeen is when others have seen the user last who is offline from now on and was shown
// as last. For who was offline already it stays as it was: devices may have been there
// since, hidden by choice, and that must look as if there had been none.
func (r *Record) lastSeen(last State) int64 {
	switch last.Availability {
	case PresenceUnknown:
		return 0
	case Offline:
		return last.Public().LastActive
	}
	return max(last.LastActive, r.LastUsed())
}
