package presence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Op is what a Mutation does. The zero Op is invalid.
type Op uint8

// The operations. Put replaces an element, Clear empties it, Touch says that a
// session's user is active now and extends nothing, Lease moves the expiry of a
// leased session.
const (
	Put Op = iota + 1
	Clear
	Touch
	Lease
)

// Mutation is one change of a record. Expires is unix ms, 0 never; it counts
// for Put and Lease. MustExist makes the change fail with ErrNoSession where
// the key has no live element.
//
// The rest counts for sessions. IdleAfter is the fade time of the user's tenant, 0
// that of DefaultRules. Repeat says that a client says by itself what it said before:
// a session without a time of activity keeps the one it had. The value of a Lease
// may be a Session, of which the time of activity counts.
type Mutation struct {
	Op        Op
	Key       Key
	Value     Value
	Expires   int64
	MustExist bool
	IdleAfter time.Duration
	Repeat    bool
}

// Apply makes all changes or, with an error, none. It returns the elements to
// commit, stamped with at, each key once.
//
// A change that a restart may forget changes the record in place and yields
// nothing: a Lease, a Touch of a session that had not faded, a Put of a leased
// session that differs only in expiry and activity time. All else gets the new
// stamp, also a Put of what is stored already and a Clear of nothing: another copy
// may have been told something else since, and what was said last stays.
//
// ErrNoSession: MustExist, Touch or Lease names no live element. ErrValue,
// ErrPair, ErrNote, ErrDuration, ErrBadID: the value is refused. ErrStale: at
// does not exceed the stored stamp.
func (r *Record) Apply(ms []Mutation, at Stamp, now time.Time) (changed []Element, err error) {
	b := batch{rec: *r, at: at, now: now}
	if len(ms) > 1 {
		b.rec = r.Clone() // one change alone is all or nothing by itself
	}
	for _, m := range ms {
		if err := b.apply(m); err != nil {
			return nil, err
		}
	}
	*r = b.rec
	return b.changed, nil
}

type batch struct {
	rec     Record
	at      Stamp
	now     time.Time
	changed []Element
}

func (b *batch) apply(m Mutation) error {
	if m.Key == ErasedKey { // or people could delete their history by unblocking this name
		return fmt.Errorf("the name is reserved: %w", ErrBadID)
	}
	old, _ := b.rec.Get(m.Key)
	if (m.MustExist || m.Op == Touch || m.Op == Lease) && !old.Live(b.now) {
		return fmt.Errorf("%s: %w", m.Key, ErrNoSession)
	}
	switch m.Op {
	case Put:
		return b.put(m, old)
	case Clear:
		e := Element{Key: m.Key, Expires: old.Expires}
		if err := e.Check(); err != nil {
			return err
		}
		return b.commit(e, old)
	case Touch:
		return b.touch(m, old)
	case Lease:
		return b.lease(m, old)
	}
	return fmt.Errorf("operation %d: %w", m.Op, ErrValue)
}

func (b *batch) put(m Mutation, old Element) error {
	if m.Repeat {
		m.Value = repeated(m.Value, old.Value)
	}
	e, err := checked(m, b.now.UnixMilli())
	if err == nil {
		err = checkUnknownActivity(e.Value, old.Value)
	}
	if err != nil {
		return err
	}
	if m.Key == automaticKey && b.hides() {
		return nil
	}
	if old.Live(b.now) && vaguer(e.Value, old.Value) {
		e.Value, e.Expires = old.Value, old.Expires
	}
	if old.Live(b.now) && b.renews(old.Value, e.Value, m) {
		e.Stamp = old.Stamp
		b.set(e)
		return nil
	}
	return b.commit(e, old)
}

// vaguer tells whether a location says less than the one that it would replace: the
// same type without the place. That one keeps its own end, so that a signal which
// repeats does not hold an old place.
func vaguer(e, old Value) bool {
	n, ok := e.(Location)
	o, ok2 := old.(Location)
	return ok && ok2 && n.Type == o.Type && n.PlaceID == "" && o.PlaceID != ""
}

var automaticKey = LocationKey(Automatic)

// hides tells whether the user has chosen to appear offline. An automatic
// location is then ignored: a place that changes shows that
// somebody is there.
func (b *batch) hides() bool {
	e, _ := b.rec.Get(PreferredKey)
	p, ok := e.Value.(Preferred)
	return ok && e.Live(b.now) && p.Availability == Offline
}

// repeated is a session that shows the same as before with the activity that is known.
func repeated(v, old Value) Value {
	s, ok := v.(Session)
	o, known := old.(Session)
	if ok && known && s.LastActive == 0 && s.Availability == o.Availability && s.Activity == o.Activity {
		s.LastActive = o.LastActive
		return s
	}
	return v
}

// renews tells whether e differs from old only in the expiry and activity time
// of a leased session that shows the same before and after.
func (b *batch) renews(old, e Value, m Mutation) bool {
	o, ok := old.(Session)
	n, ok2 := e.(Session)
	if !ok || !ok2 || !o.Leased || b.faded(o, m) != b.faded(n, m) {
		return false
	}
	o.LastActive, o.Known = n.LastActive, n.Known
	return o == n
}

// faded tells whether what a session shows would change by activity now.
func (b *batch) faded(s Session, m Mutation) bool {
	return s.fades(b.now, cmp.Or(m.IdleAfter, DefaultRules.IdleAfter))
}

func (b *batch) touch(m Mutation, old Element) error {
	s, ok := old.Value.(Session)
	if !ok {
		return fmt.Errorf("%s: %w", m.Key, ErrNoSession)
	}
	if ms := b.now.UnixMilli(); s.LastActive < ms {
		return b.used(old, s, ms, m)
	}
	return nil
}

// used sets when a session was used last. It is stored if that shows.
func (b *batch) used(old Element, s Session, ms int64, m Mutation) error {
	faded := b.faded(s, m)
	s.LastActive, s.Known = ms, 0
	e := old
	e.Value = s
	if faded != b.faded(s, m) {
		return b.commit(e, old)
	}
	b.set(e)
	return nil
}

func (b *batch) lease(m Mutation, old Element) error {
	if s, ok := old.Value.(Session); !ok || !s.Leased {
		return fmt.Errorf("%s has no lease: %w", m.Key, ErrValue)
	}
	if m.Expires <= b.now.UnixMilli() {
		return fmt.Errorf("%s: lease ends before it starts: %w", m.Key, ErrDuration)
	}
	e := old
	e.Expires = m.Expires
	if told, ok := m.Value.(Session); ok && told.LastActive != 0 {
		return b.used(e, e.Value.(Session), min(told.LastActive, b.now.UnixMilli()), m)
	}
	b.set(e)
	return nil
}

// commit stamps e. Within one batch the last change of a key counts.
func (b *batch) commit(e, old Element) error {
	e.Stamp = b.at
	if old.Stamp != b.at || !b.again(e) {
		if old.Key != "" && b.at.Compare(old.Stamp) <= 0 {
			return fmt.Errorf("%s: %w", e.Key, ErrStale)
		}
		b.changed = append(b.changed, e)
	}
	b.store(e)
	return nil
}

// again replaces e in what this batch has changed; false if that is not in it.
func (b *batch) again(e Element) bool {
	if e.Stamp != b.at {
		return false
	}
	i := slices.IndexFunc(b.changed, func(c Element) bool { return c.Key == e.Key })
	if i >= 0 {
		b.changed[i] = e
	}
	return i >= 0
}

// set changes an element under its stamp.
func (b *batch) set(e Element) {
	b.again(e)
	b.store(e)
}

// store takes e as it is, also where Merge would keep the stored element.
func (b *batch) store(e Element) {
	i, ok := b.rec.find(e.Key)
	if !ok {
		b.rec.elements = slices.Insert(b.rec.elements, i, e)
		return
	}
	b.rec.elements[i] = e
}

// Resolve gives changes of applications' sessions and of calls the keys under
// which the record has what they name: the same GUID may have been written in
// another form. A key that is there twice is changed once and cleared otherwise.
// Clients' own sessions keep the names that their endpoints have. It changes ms.
func (r *Record) Resolve(ms []Mutation, now time.Time) []Mutation {
	var clear []Mutation
	for i := range ms {
		same := r.others(ms[i].Key, now)
		if len(same) == 0 {
			continue
		}
		if e, _ := r.Get(ms[i].Key); !e.Live(now) {
			ms[i].Key, same = same[0], same[1:]
		}
		for _, k := range same {
			clear = append(clear, Mutation{Op: Clear, Key: k})
		}
	}
	return append(ms, clear...)
}

// others are the keys of live elements that name the same as k in another form.
func (r *Record) others(k Key, now time.Time) (keys []Key) {
	id, ok := k.guid()
	if !ok {
		return nil
	}
	kind, _ := k.Split()
	for _, e := range r.Kind(kind) {
		if other, ok := e.Key.guid(); ok && other == id && e.Key != k && e.Live(now) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// guid is the one that an application has chosen for its session, or a call's.
func (k Key) guid() (id [16]byte, ok bool) {
	switch kind, name := k.Split(); kind {
	case KindCall:
		return anyGUID(name)
	case KindSession:
		if own, app := strings.CutPrefix(name, "@"); app {
			return anyGUID(own)
		}
	}
	return id, false
}
