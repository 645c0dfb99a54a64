package presence

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"
)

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
