package presence

import (
	"cmp"
	"hash/crc32"
	"slices"
	"sort"
	"strings"
	"time"
)

// Record holds all data about one user, as one element per key. [Record.Merge] and [Record.Join] are commutative,
// associative and idempotent, so replicas can be merged in any order. The zero value is an empty record. A Record is
// not safe for concurrent use.
type Record struct {
	elements []Element
	// Zone is the time zone that the directory has for the user, or nil. It is neither stored nor merged.
	Zone *time.Location
}

// Get returns the element with key k, even if it is cleared or expired.
func (r *Record) Get(k Key) (Element, bool) {
	i, ok := r.find(k)
	if !ok {
		return Element{}, false
	}
	return r.elements[i], true
}

// Elements returns all elements sorted by key, including cleared and expired ones. The caller must not modify the
// slice, which is valid until the record changes.
func (r *Record) Elements() []Element { return r.elements }

// Kind returns the part of [Record.Elements] that has the given kind. It does not allocate.
func (r *Record) Kind(kind string) []Element {
	lo, once := r.find(Key(kind))
	if once {
		return r.elements[lo : lo+1]
	}
	rest := r.elements[lo:]
	rest = rest[sort.Search(len(rest), func(i int) bool { return !before(rest[i].Key, kind) }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return !under(rest[i].Key, kind) })]
}

// Merge stores e if it is newer than the element with the same key, and reports whether r changed. If the stamps are
// equal, a cleared element wins, then the later expiry, then the greater value.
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

// Join merges every element of o into r, and reports whether r changed. It does not modify o.
func (r *Record) Join(o *Record) bool {
	changed := false
	for _, e := range o.elements {
		if r.Merge(e) {
			changed = true
		}
	}
	return changed
}

// Clone returns a copy that can be changed independently of r. The values are shared, because they are immutable.
func (r *Record) Clone() Record { return Record{elements: slices.Clone(r.elements), Zone: r.Zone} }

// Compact removes expired and cleared elements once the duration keep has passed since both their expiry and their last
// change. It also calls [Record.Forget], and returns the keys of all removed elements.
//
// The duration must be longer than a replica can be out of contact, and longer than a session can last. Preferred
// presence, note, calendar and locations are never removed, because an older copy of them might never expire.
func (r *Record) Compact(now time.Time, keep time.Duration) (dropped []Key) {
	return append(r.Drop(func(e Element) bool { return e.Spent(now, keep) }), r.Forget()...)
}

// Drop removes the elements for which gone returns true, and returns their keys.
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

// Spent reports whether e is old enough for [Record.Compact] to remove it.
func (e Element) Spent(now time.Time, keep time.Duration) bool {
	return !e.Live(now) && max(e.Expires, e.Stamp.Version.Millis()) <= now.Add(-keep).UnixMilli() && !fixed(e.Key)
}

// Newest returns the highest version of any element. A clock must observe it after a restart.
func (r *Record) Newest() Version {
	var v Version
	for i := range r.elements {
		v = max(v, r.elements[i].Stamp.Version)
	}
	return v
}

// GraceLeases extends every leased session to at least until (Unix milliseconds). It gives clients time to renew after
// a restart or a handover, so that nobody is shown offline by mistake. Renewals are not stored, so any session that
// [Record.EndLeases] has not cleared may still be alive. Stamps do not change.
func (r *Record) GraceLeases(until int64) {
	sessions := r.Kind(KindSession)
	for i := range sessions {
		sessions[i].grace(until)
	}
}

// GraceLease is like [Record.GraceLeases] for the session with key k.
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

// EndLeases clears every leased session that has expired, and returns the elements to commit with the stamp at. The
// user's state does not change.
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

// before reports whether k sorts before all keys of the form "kind/id". k must sort after kind itself.
func before(k Key, kind string) bool {
	return strings.HasPrefix(string(k), kind) && k[len(kind)] < '/'
}

func under(k Key, kind string) bool {
	return len(k) > len(kind) && k[len(kind)] == '/' && string(k[:len(kind)]) == kind
}

func fixed(k Key) bool {
	switch k.Kind() {
	case KindPreferred, KindNote, KindCalendar, KindLocation, KindErasure:
		return true
	}
	return false
}

// Input at a device is not stored, because that would cost a write for every few keystrokes. Only the moment at which a
// session fades to idle is stored.

// EndActivity sets the stamp of every leased session that has faded to the time at which it faded, and returns the
// elements to commit. A stored session without such a stamp was therefore still in use when it was last heard from.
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

// Said returns the time at which e was published, in Unix milliseconds. For a session that [Record.EndActivity] has
// restamped, it returns the time of the last activity.
func (e Element) Said(idleAfter time.Duration) int64 {
	at := e.Stamp.Version.Millis()
	if s, ok := e.Value.(Session); ok && s.Leased && s.Availability == Available && at == later(s.LastActive, idleAfter) {
		return s.LastActive
	}
	return at
}

// NextFade returns the next time at which a leased session fades to idle, or the zero time if none will.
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

// GraceActivity postpones the fading of sessions that were in use when they were last heard from, up to the time until
// (Unix milliseconds). This gives their devices time to report their real last activity after a restart or a handover.
// shown is the state that watchers saw last. Stamps do not change.
func (r *Record) GraceActivity(shown State, now time.Time, until int64, idleAfter time.Duration) {
	if shown.idle() {
		return // older nodes do not store when a session became idle, so rely on the shown state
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

// idle reports whether s implies that the user is inactive on all devices.
func (s State) idle() bool {
	switch s.Availability {
	case AvailableIdle, BeRightBack, Away:
		return !s.Forced
	case BusyIdle:
		return s.Activity == ActInAMeeting
	}
	return false
}

// fades reports whether the session is Available but has been inactive for idleAfter or longer.
func (s Session) fades(now time.Time, idleAfter time.Duration) bool {
	return s.Availability == Available && now.UnixMilli() >= later(s.LastActive, idleAfter)
}

// known returns the last activity that was actually reported, ignoring a time assumed by GraceActivity.
func (s Session) known() int64 { return cmp.Or(s.Known, s.LastActive) }

// LastUsed returns the latest reported activity on any device, in Unix milliseconds. It includes sessions that have
// expired but are not yet cleared.
func (r *Record) LastUsed() (ms int64) { return r.LastUsedAs(State{Device: App}) }

// lastSeen returns the "last seen" time to show if the user is offline, given the previously shown state. If the user
// was already shown as offline, the time does not change: devices may have been connected while the user chose to
// appear offline, and watchers must not learn that.
func (r *Record) lastSeen(last State) int64 {
	switch last.Availability {
	case PresenceUnknown:
		return 0
	case Offline:
		return last.Public().LastActive
	}
	return max(last.LastActive, r.LastUsedAs(last))
}

// LastUsedAs is like [Record.LastUsed] for a user whose state is shown. If that state has no device, it leaves out the
// sessions of applications. They have expired, and may have been used while the user chose to appear offline.
func (r *Record) LastUsedAs(shown State) (ms int64) {
	for _, e := range r.Kind(KindSession) {
		if s, ok := e.Value.(Session); ok && (s.Device != App || shown.Device != DeviceUnknown) {
			ms = max(ms, s.known())
		}
	}
	return ms
}

// Limits that keep a record small, however many ids applications use. Each applies to sessions and to calls separately.
const (
	MaxKept  = 30  // the maximum number of live app sessions, and of live calls
	MaxEnded = 100 // the maximum number of cleared sessions, and of cleared calls, that are remembered
)

// Application returns the hash of a client id, which identifies the application in a [Session] or [Call].
func Application(id string) uint32 { return crc32.ChecksumIEEE([]byte(id)) }

// applicationOf returns the application that owns an app session or a call. The devices in the background count as the
// application 0. It reports false for other values.
func applicationOf(v Value) (application uint32, ok bool) {
	switch v := v.(type) {
	case Session:
		return v.Application, !v.Leased
	case Call:
		return v.Application, true
	}
	return 0, false
}

// appElement describes an app session or a call, for choosing the ones to evict.
type appElement struct {
	key         Key
	stamp       Stamp
	application uint32
	over        bool // expired, but not yet cleared
	turn        int  // position among its application's elements; 1 is the newest
}

// Surplus returns the mutations that reduce app sessions and calls to [MaxKept] each. Every application keeps its
// newest element before any keeps a second one, so an application that keeps inventing ids only evicts its own.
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

// Forget removes the oldest cleared sessions and calls beyond [MaxEnded] each, and returns their keys. Equal replicas
// remove the same elements. If a stale replica later restores such a session, it lasts only until its own expiry.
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

// forget removes the n oldest cleared elements of a kind.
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

// Erased returns the version of the user's latest erasure, or 0 if there was none.
func (r *Record) Erased() Version {
	e, _ := r.Get(ErasedKey)
	return e.Stamp.Version
}

// Erase clears every element and returns the elements to commit, starting with the erasure marker. The stamp at must be
// newer than every stamp in the record.
func (r *Record) Erase(at Stamp) []Element {
	marker := Element{Key: ErasedKey, Stamp: at}
	r.Merge(marker)
	return append([]Element{marker}, r.ClearErased()...)
}

// ClearErased clears the elements that are older than the erasure marker, and returns them. A replica that missed the
// erasure may contribute such elements later.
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
