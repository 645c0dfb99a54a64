// Package merge defines how copies of a user are merged, and the digests that show whether two copies are equal. It is
// pure, and shared by the store on disk and the one in memory.
//
// Copies may be merged in any order and any number of times. For each element the newer stamp wins, and for the state
// the greater version. An element that ended long ago is dropped and not accepted again, so that two nodes that prune
// at different times do not keep sending it to each other.
//
// A digest is a sum modulo 2^64, with one term for each element, state version and feed origin, so it can be updated
// incrementally. Terms depend on keys and stamps but not on values, so renewing a lease does not change a digest.
package merge

import (
	"cmp"
	"time"

	"rollcall/presence"
	"rollcall/presence/shard"
)

// How long elements are kept after they have ended. Each time exceeds the longest life of such an element, so an older
// copy has expired by itself when nothing is left to keep it out.
const (
	// Keep applies to sessions, calls and keyed calendars, counted from their end and their last change.
	Keep = 24 * time.Hour
	// keepCalendar applies to keyed calendars and leave as well, counted from their last change.
	keepCalendar = presence.MaxPreferred + Keep
	// KeepCleared applies to cleared watch lists.
	KeepCleared = 7 * 24 * time.Hour
	// KeepExpired applies to expired watch lists.
	KeepExpired = time.Hour
)

// Spent reports whether an element ended so long ago that it is dropped. A leased session is never spent, because its
// renewals are not stored. A cleared block is never spent either, or an older copy could bring the block back.
func Spent(e presence.Element, now time.Time) bool {
	kind, _ := e.Key.Split()
	switch kind {
	case presence.KindWatch:
		return spentList(e, now.UnixMilli())
	case presence.KindBlock:
		_, calendar := e.Key.CalendarID()
		if !calendar || e.Stamp.Version.Millis()+keepCalendar.Milliseconds() > now.UnixMilli() {
			return false
		}
	case presence.KindSession:
		if s, ok := e.Value.(presence.Session); ok && s.Leased {
			return false
		}
	}
	return e.Spent(now, Keep)
}

// Outdated reports whether e is a keyed calendar or leave that has ended and still has its entries. Its stamp alone keeps
// older copies out.
func Outdated(e presence.Element, now time.Time) bool {
	_, calendar := e.Key.CalendarID()
	return calendar && e.Value != nil && e.Spent(now, Keep)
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

// Take merges e into r and reports whether e was newer. If e ended long ago (see Spent), it can replace an existing
// element but is not added as a new one.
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
	// An invisible change keeps the version, so a copy with an equal one may be stale and must not remove the wake time.
	if c.Own || c.Version > u.Version || c.Version == u.Version && !c.Wake.IsZero() {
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
		cmp.Compare(a.Note.Data, b.Note.Data),
		cmp.Compare(a.Location.Type, b.Location.Type),
		cmp.Compare(a.Location.PlaceID, b.Location.PlaceID),
		cmp.Compare(a.LocationSource, b.LocationSource),
		cmp.Compare(truth(a.OutsideHours), truth(b.OutsideHours)),
		cmp.Compare(truth(a.Agreed), truth(b.Agreed)),
		cmp.Compare(truth(a.Hiding), truth(b.Hiding)),
		cmp.Compare(a.Since, b.Since),
		cmp.Compare(a.Basis.Erasure, b.Basis.Erasure),
		cmp.Compare(a.Basis.Agreement, b.Basis.Agreement),
		cmp.Compare(truth(a.WithoutDevice), truth(b.WithoutDevice)),
		cmp.Compare(a.BackAt, b.BackAt),
		cmp.Compare(a.BackOn, b.BackOn),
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

const (
	versionKey = "version"
	feedSalt   = 0x9e3779b97f4a7c15
)

// Term returns one element's contribution to a digest. user is the UserID.Hash of the element's owner.
func Term[K presence.Key | []byte](user uint64, key K, stamp presence.Stamp) uint64 {
	return shard.Mix(shard.Mix(keyHash(user, key)^uint64(stamp.Version)) ^ stamp.Node)
}

// Version returns the contribution of a user's state version to a digest, or 0 if v is 0.
func Version(user uint64, v presence.Version) uint64 {
	if v == 0 {
		return 0
	}
	return shard.Mix(keyHash(user, presence.Key(versionKey)) ^ uint64(v))
}

// Feed returns the contribution of an origin's newest feed entry to a shard's digest, or 0 if seq is 0.
func Feed(origin, seq uint64) uint64 {
	if seq == 0 {
		return 0
	}
	return shard.Mix(shard.Mix(origin^feedSalt) ^ seq)
}

// keyHash returns the FNV-1a hash of key, with h as the initial value.
func keyHash[K presence.Key | []byte](h uint64, key K) uint64 {
	for i := range len(key) {
		h = (h ^ uint64(key[i])) * 1099511628211
	}
	return h
}
