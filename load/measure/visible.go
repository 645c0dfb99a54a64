package measure

import (
	"sync"
	"time"

	"rollcall/presence"
)

// State is the availability and activity that a watcher sees.
type State struct {
	Availability presence.Availability
	Activity     presence.Activity
}

// StateOf parses a state as the nodes spell it. An unknown word gives PresenceUnknown, which no user publishes.
func StateOf[Text string | []byte](availability, activity Text) (s State) {
	for a := range presence.Offline + 1 {
		if string(availability) == a.String() {
			s.Availability = a
			break
		}
	}
	for _, a := range activities {
		if string(activity) == a.String() {
			s.Activity = a
			break
		}
	}
	return s
}

var activities = presence.Activities()

// String returns the state in the form Busy/InACall. It allocates nothing, since a large test may ask millions of times.
func (s State) String() string {
	if s.Availability > presence.Offline || int(s.Activity) >= len(activities) {
		return "an unknown state"
	}
	return stateNames()[s.Availability][s.Activity]
}

var stateNames = sync.OnceValue(func() (names [presence.Offline + 1][]string) {
	for availability := range presence.Offline + 1 {
		for _, activity := range activities {
			names[availability] = append(names[availability], availability.String()+"/"+activity.String())
		}
	}
	return names
})

// visibleState tracks which versions of a user show the same state as the highest one.
type visibleState struct {
	version uint64 // the highest version whose state is known
	differs uint64 // the highest version that may show a different state
	seen    uint64 // the highest version that a watcher has received with that state; an answer has only a version
	state   State
}

func (v *visibleState) observe(version uint64, s State) {
	switch {
	case s == v.state:
		v.version = max(v.version, version)
	case version > v.version:
		v.differs, v.version, v.state = v.version, version, s
	case version == v.version && version > 0: // another source has overridden the published state
		v.differs, v.state = version-1, s
	default:
		v.differs = max(v.differs, version)
	}
}

// Observe records the state that a watcher received with a version.
func (l *Ledger) Observe(user int32, version uint64, s State) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.visible.observe(version, s)
	if version == u.visible.version {
		u.visible.seen = version
	}
}

// required returns the lowest version of the user that a watcher needs to be up to date. It is below the newest if the later
// versions show the same availability and activity. u.mu must be held.
func (u *publisher) required() uint64 {
	if u.visible.version < u.newest {
		return u.newest
	}
	return min(u.visible.differs+1, u.newest)
}

// AnsweredBetween returns the versions of the user's recent publishes that lie strictly between two others, and that must have
// been visible changes. The user's first publish gets a version even if it shows nothing, as when its owner holds it back.
func (l *Ledger) AnsweredBetween(user int32, low, high uint64) (versions []uint64) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.answeredRing {
		if p.version > max(low, u.firstAnswered) && p.version < high {
			versions = append(versions, p.version)
		}
	}
	return versions
}

// StoredBefore returns, by user, the highest answered version whose publish was due before t.
func (l *Ledger) StoredBefore(t time.Time) []uint64 {
	versions, limit := make([]uint64, len(l.users)), t.Sub(l.base)
	for i := range l.users {
		u := &l.users[i]
		u.mu.Lock()
		for _, p := range u.answeredRing {
			if p.due < limit {
				versions[i] = max(versions[i], p.version)
			}
		}
		u.mu.Unlock()
	}
	return versions
}
