package measure

import "time"

// State is a hash of the availability and activity that a watcher sees. It is never 0.
type State uint16

// StateOf hashes an availability and an activity with FNV-1a.
func StateOf(availability, activity []byte) State {
	h := uint32(2166136261)
	for _, word := range [...][]byte{availability, activity} {
		for _, b := range word {
			h = (h ^ uint32(b)) * 16777619
		}
	}
	return State(h>>16^h) | 1
}

// visibleState tracks which versions of a user show the same state as the highest one.
type visibleState struct {
	version uint64 // the highest version whose state is known
	differs uint64 // the highest version that may show a different state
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
}

// Required returns the lowest version of the user that a watcher needs to be up to date. It is below Newest if the
// later versions show the same availability and activity.
func (l *Ledger) Required(user int32) uint64 {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.required()
}

// ShowsNewest reports whether a watcher with the given version and state has the user's last answered publish and shows
// the newest state. Such a watcher lacks nothing even below Required: after a fault, a gateway may send one other watcher
// an old state and then the current one, both under raised versions.
func (l *Ledger) ShowsNewest(user int32, version uint64, s State) bool {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return version >= u.answered() && u.visible.version >= u.newest && s == u.visible.state
}

// required is Required with u.mu held.
func (u *publisher) required() uint64 {
	if u.visible.version < u.newest {
		return u.newest
	}
	return min(u.visible.differs+1, u.newest)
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
