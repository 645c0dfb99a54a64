package presence

import (
	"cmp"
	"hash/crc32"
	"slices"
	"sort"
	"strings"
	"time"
)

// Record is everything known about one user: one element per key. It is a join
// semilattice: Merge and Join are commutative, associative and idempotent, so
// copies may meet in any order. The zero value is an empty record. One caller
// at a time.
type Record struct{ elements []Element }

// Get returns the element of a key, cleared and expired ones too.
func (r *Record) Get(k Key) (Element, bool) {
	i, ok := r.find(k)
	if !ok {
		return Element{}, false
	}
	return r.elements[i], true
}

// Elements returns all elements sorted by key, cleared and expired ones too.
// The slice is the record's own: read only, and valid until the next change.
func (r *Record) Elements() []Element { return r.elements }

// Kind returns the part of Elements that is of one kind. It builds no string:
// Aggregate calls it for every kind it reads.
func (r *Record) Kind(kind string) []Element {
	lo, once := r.find(Key(kind))
	if once {
		return r.elements[lo : lo+1]
	}
	rest := r.elements[lo:]
	rest = rest[sort.Search(len(rest), func(i int) bool { return !before(rest[i].Key, kind) }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return !under(rest[i].Key, kind) })]
}

// Merge takes e if it is newer than what the record has under its key: by
// stamp, and between equal stamps by a fixed order in which cleared, then the
// longer life, then the greater content wins. It returns true if r changed.
func (r *Record) Merge(e Element) bool {
	i, ok := r.find(e.Key)
	if !ok {
		r.elements = slices.Insert(r.elements, i, e)
		return true
	}
	if compareElements(e, r.elements[i]) <= 0 {
		return false
	}
	r.elements[i] = e
	return true
}

// Join merges every element of o, which stays as it is. It returns true if r
// changed.
func (r *Record) Join(o *Record) bool {
	changed := false
	for _, e := range o.elements {
		if r.Merge(e) {
			changed = true
		}
	}
	return changed
}

// Clone returns a copy that changes apart from r. Values are shared: they never
// change.
func (r *Record) Clone() Record { return Record{elements: slices.Clone(r.elements)} }

// Compact drops expired and cleared elements once keep has passed since both
// their end and their last change, and returns their keys. It is safe when keep
// is longer than any copy can stay out of touch and than any session can last.
// Registers of fixed keys (preferred, note, calendar, location) are few and
// always stay: an older copy of them may never expire.
//
// The elements that Forget drops go as well.
func (r *Record) Compact(now time.Time, keep time.Duration) (dropped []Key) {
	return append(r.Drop(func(e Element) bool { return e.Spent(now, keep) }), r.Forget()...)
}

// Drop removes the elements that gone picks and returns their keys.
func (r *Record) Drop(gone func(Element) bool) (dropped []Key) {
	r.elements = slices.DeleteFunc(r.elements, func(e Element) bool {
		if !gone(e) {
			return false
		}
		dropped = append(dropped, e.Key)
		return true
	})
	return dropped
}

// Spent tells whether Compact drops e.
func (e Element) Spent(now time.Time, keep time.Duration) bool {
	return !e.Live(now) && max(e.Expires, e.Stamp.Version.Millis()) <= now.Add(-keep).UnixMilli() && !fixed(e.Key)
}

// Newest is the highest version of any element: a restarted clock observes it.
func (r *Record) Newest() Version {
	var v Version
	for i := range r.elements {
		v = max(v, r.elements[i].Stamp.Version)
	}
	return v
}

// GraceLeases makes every leased session that would end before until (unix ms)
// end at until, so that a new owner or a restart turns nobody offline before
// the clients could renew. Renewals are not stored, so an old expiry says
// nothing: an owner stores the end of a lease with EndLeases, and what is not
// ended so may still be alive. Stamps do not change.
func (r *Record) GraceLeases(until int64) {
	sessions := r.Kind(KindSession)
	for i := range sessions {
		sessions[i].grace(until)
	}
}

// GraceLease is GraceLeases for one session.
func (r *Record) GraceLease(k Key, until int64) {
	if i, ok := r.find(k); ok {
		r.elements[i].grace(until)
	}
}

func (e *Element) grace(until int64) {
	if s, ok := e.Value.(Session); ok && s.Leased && e.Expires != 0 && e.Expires < until {
		e.Expires = until
	}
}

// EndLeases clears every leased session whose time has come and returns the
// elements to commit, stamped with at. The aggregate does not change by it.
func (r *Record) EndLeases(at Stamp, now time.Time) (changed []Element) {
	sessions := r.Kind(KindSession)
	for i := range sessions {
		e := &sessions[i]
		if s, ok := e.Value.(Session); ok && s.Leased && !e.Live(now) {
			*e = Element{Key: e.Key, Stamp: at, Expires: e.Expires}
			changed = append(changed, *e)
		}
	}
	return changed
}

func (r *Record) find(k Key) (int, bool) {
	i := sort.Search(len(r.elements), func(i int) bool { return r.elements[i].Key >= k })
	return i, i < len(r.elements) && r.elements[i].Key == k
}

// before tells whether k, which is not less than kind, still sorts before every
// key of kind that has an id.
func before(k Key, kind string) bool {
	return strings.HasPrefix(string(k), kind) && k[len(kind)] < '/'
}

func under(k Key, kind string) bool {
	return len(k) > len(kind) && k[len(kind)] == '/' && string(k[:len(kind)]) == kind
}

func fixed(k Key) bool {
	kind, _ := k.Split()
	switch kind {
	case KindPreferred, KindNote, KindCalendar, KindLocation:
		return true
	}
	return k == ErasedKey
}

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

// A user's application sessions and calls are bounded, however many ids are used.
const (
	MaxKept  = 30  // sessions of applications, and as many calls
	MaxEnded = 100 // cleared sessions that a record remembers, and as many calls
)

// Application tells the application with a client id from others.
func Application(id string) uint32 { return crc32.ChecksumIEEE([]byte(id)) }

// applicationOf is the application behind a session or call; false for a device's.
func applicationOf(v Value) (application uint32, ok bool) {
	switch v := v.(type) {
	case Session:
		return v.Application, v.App
	case Call:
		return v.Application, true
	}
	return 0, false
}

// appElement is what an application keeps for a user.
type appElement struct {
	key         Key
	stamp       Stamp
	application uint32
	over        bool // its time is, nobody has cleared it
	turn        int  // 1 is the newest of its application
}

// Surplus is what has to be cleared so that applications keep no more sessions than
// MaxKept, and no more calls. Each application has its newest before any has a
// second one: an application that keeps making new ids replaces its own.
func (r *Record) Surplus(now time.Time) (clear []Mutation) {
	for _, kind := range []string{KindSession, KindCall} {
		elements, n := r.Kind(kind), 0
		for i := range elements {
			if _, ok := applicationOf(elements[i].Value); ok {
				n++
			}
		}
		if n > MaxKept {
			clear = append(clear, surplus(elements, now)...)
		}
	}
	return clear
}

func surplus(elements []Element, now time.Time) (clear []Mutation) {
	var all []appElement
	for i := range elements {
		e := &elements[i]
		if a, ok := applicationOf(e.Value); ok {
			all = append(all, appElement{key: e.Key, stamp: e.Stamp, application: a, over: !e.Live(now)})
		}
	}
	order := func(a, b appElement) int {
		return cmp.Or(
			compareBool(a.over, b.over), cmp.Compare(a.turn, b.turn), b.stamp.Compare(a.stamp), cmp.Compare(a.key, b.key),
		)
	}
	slices.SortFunc(all, order)
	turns := map[uint32]int{}
	for i := range all {
		turns[all[i].application]++
		all[i].turn = turns[all[i].application]
	}
	slices.SortFunc(all, order)
	for _, k := range all[MaxKept:] {
		clear = append(clear, Mutation{Op: Clear, Key: k.key})
	}
	return clear
}

// Forget drops the oldest cleared sessions beyond MaxEnded, and calls, and returns
// their keys. Copies that hold the same forget the same. Should one that was out of
// touch bring back what was ended here, it ends with its lease or its time.
func (r *Record) Forget() (dropped []Key) {
	for _, kind := range []string{KindSession, KindCall} {
		elements, n := r.Kind(kind), 0
		for i := range elements {
			if elements[i].Value == nil {
				n++
			}
		}
		if n > MaxEnded {
			dropped = append(dropped, r.forget(kind, n-MaxEnded)...)
		}
	}
	return dropped
}

// forget drops the n oldest cleared elements of a kind.
func (r *Record) forget(kind string, n int) []Key {
	older := func(a, b Element) int { return cmp.Or(a.Stamp.Compare(b.Stamp), cmp.Compare(a.Key, b.Key)) }
	var cleared []Element
	for _, e := range r.Kind(kind) {
		if e.Value == nil {
			cleared = append(cleared, e)
		}
	}
	slices.SortFunc(cleared, older)
	last := cleared[n-1]
	return r.Drop(func(e Element) bool {
		k, _ := e.Key.Split()
		return e.Value == nil && k == kind && older(e, last) <= 0
	})
}

// ErasedKey names the marker whose stamp says when a user's data was erased. It is a cleared
// block, which nodes of every release keep for good, copy, and show to nobody.
var ErasedKey = BlockKey(UserID{Tenant: reservedTenant, MRI: "8:erased"})

// Erased is when the user's data was erased last; 0: never.
func (r *Record) Erased() Version {
	e, _ := r.Get(ErasedKey)
	return e.Stamp.Version
}

// Erase clears every element and returns those to commit, the marker first. at must be newer
// than all of the record.
func (r *Record) Erase(at Stamp) []Element {
	marker := Element{Key: ErasedKey, Stamp: at}
	r.Merge(marker)
	return append([]Element{marker}, r.ClearErased()...)
}

// ClearErased clears the elements that are older than the marker and returns them: a copy that
// has missed the erasure may bring some that no other copy knew.
func (r *Record) ClearErased() (changed []Element) {
	marker, ok := r.Get(ErasedKey)
	if !ok {
		return nil
	}
	for i := range r.elements {
		if e := &r.elements[i]; e.Value != nil && e.Stamp.Compare(marker.Stamp) < 0 {
			*e = Element{Key: e.Key, Stamp: marker.Stamp}
			changed = append(changed, *e)
		}
	}
	return changed
}
