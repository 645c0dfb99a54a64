package merge

import (
	"cmp"
	"time"

	"rollcall/presence"
)

// How long ended elements are kept, so that no older copy can bring them back.
const (
	// Keep applies to sessions and calls, counted from their end and their last change.
	Keep = 24 * time.Hour
	// KeepCleared applies to cleared watch lists.
	KeepCleared = 7 * 24 * time.Hour
	// KeepExpired applies to expired watch lists.
	KeepExpired = time.Hour
)

// Spent reports whether an element ended so long ago that it is dropped. A leased session is never spent, because its
// renewals are not stored. Nor is a cleared block, because an older copy of the block might never expire.
func Spent(e presence.Element, now time.Time) bool {
	kind, _ := e.Key.Split()
	switch kind {
	case presence.KindWatch:
		return spentList(e, now.UnixMilli())
	case presence.KindBlock:
		return false
	case presence.KindSession:
		if s, ok := e.Value.(presence.Session); ok && s.Leased {
			return false
		}
	}
	return e.Spent(now, Keep)
}

func spentList(e presence.Element, ms int64) bool {
	if e.Value == nil {
		return e.Stamp.Version.Millis()+KeepCleared.Milliseconds() <= ms
	}
	return e.Expires > 0 && e.Expires+KeepExpired.Milliseconds() <= ms
}

// User is a complete or partial copy of one user.
type User struct {
	Record  presence.Record
	State   presence.State
	Version presence.Version // version of State; 0 means that there is no state
	Wake    time.Time        // when the presence next changes without a request; zero means never
}

// Change is an update to merge into a User.
type Change struct {
	Elements []presence.Element
	State    presence.State
	Version  presence.Version // version of State; 0 means that the change has no state
	Wake     time.Time
	Own      bool // the change was made on this node: Wake always applies, and State wins a tie of versions
}

// Merge applies the newer parts of c and reports whether there were any. It also drops spent elements, and the oldest
// ended elements if there are too many.
func (u *User) Merge(c Change, now time.Time) (changed bool) {
	for _, e := range c.Elements {
		if Take(&u.Record, e, now) {
			changed = true
		}
	}
	u.Record.Drop(func(e presence.Element) bool { return Spent(e, now) })
	u.Record.Forget()
	if u.mergeState(c) {
		changed = true
	}
	return changed
}

// Take merges e into r and reports whether e was newer. A spent element is only taken to replace an existing one.
func Take(r *presence.Record, e presence.Element, now time.Time) bool {
	if Spent(e, now) {
		if _, ok := r.Get(e.Key); !ok {
			return false
		}
	}
	return r.Merge(e)
}

// mergeState keeps the state with the greater version. If the versions are equal, this node's own change wins.
// Otherwise compareStates decides, so that all nodes choose the same state.
func (u *User) mergeState(c Change) (newer bool) {
	if c.Own || c.Version >= u.Version {
		u.Wake = c.Wake
	}
	newer = c.Version > u.Version
	if newer || c.Version != 0 && c.Version == u.Version && (c.Own || compareStates(c.State, u.State) > 0) {
		u.State, u.Version = c.State, c.Version
	}
	return newer
}

// compareStates orders two states with the same version, by last activity first. It must compare every field.
func compareStates(a, b presence.State) int {
	return cmp.Or(
		cmp.Compare(a.LastActive, b.LastActive),
		cmp.Compare(truth(a.Forced), truth(b.Forced)),
		cmp.Compare(a.ForcedUntil, b.ForcedUntil),
		cmp.Compare(a.Availability, b.Availability),
		cmp.Compare(a.Activity, b.Activity),
		cmp.Compare(a.Device, b.Device),
		cmp.Compare(truth(a.OutOfOffice), truth(b.OutOfOffice)),
		cmp.Compare(a.OutOfOfficeMessage, b.OutOfOfficeMessage),
		cmp.Compare(a.Note.Published, b.Note.Published),
		cmp.Compare(a.Note.Expiry, b.Note.Expiry),
		cmp.Compare(a.Note.Content, b.Note.Content),
		cmp.Compare(truth(a.Note.Pinned), truth(b.Note.Pinned)),
		cmp.Compare(a.Location.Type, b.Location.Type),
		cmp.Compare(a.Location.PlaceID, b.Location.PlaceID),
		cmp.Compare(a.LocationSource, b.LocationSource),
	)
}

func truth(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Digest returns the user's contribution to the shard's digest. hash is the user's UserID.Hash.
func (u *User) Digest(hash uint64) uint64 {
	d := Version(hash, u.Version)
	for _, e := range u.Record.Elements() {
		d += Term(hash, e.Key, e.Stamp)
	}
	return d
}
