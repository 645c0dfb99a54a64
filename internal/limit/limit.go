package limit

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// ErrRate is returned by Rate.Validate and Quota.Validate.
var ErrRate = errors.New("limit: out of range")

// Never is the retry delay that is returned for a Rate or Quota that allows nothing.
const Never time.Duration = math.MaxInt64

// Rate allows Count events in each Per on average, and Burst events at once. A rate with a field below 1 allows
// nothing.
type Rate struct {
	Count int
	Per   time.Duration
	Burst int
}

// Validate returns ErrRate for a rate that would allow nothing.
func (r Rate) Validate() error {
	if r.Count < 1 || r.Per < 1 || r.Burst < 1 {
		return fmt.Errorf("%w: rate %d in %v, burst %d: each must be above zero", ErrRate, r.Count, r.Per, r.Burst)
	}
	return nil
}

// Bucket is a token bucket of 16 bytes. The zero value is full. One token is added every Per/Count, rounded up to a
// nanosecond, so the rate is never exceeded. Setting the clock back neither adds nor removes tokens.
type Bucket struct {
	last int64 // time of the last update, in Unix nanoseconds
	debt int64 // nanoseconds until the bucket is full, counted from last
}

// Take removes a token if one is available. Otherwise it returns false and the time until the next token is added.
func (b *Bucket) Take(now time.Time, rate Rate) (ok bool, retryAfter time.Duration) {
	return b.TakeN(now, rate, 1)
}

// TakeN is like Take for n tokens, of which it removes all or none. n must not be negative.
func (b *Bucket) TakeN(now time.Time, rate Rate, n int) (ok bool, retryAfter time.Duration) {
	if rate.Count < 1 || rate.Per < 1 || rate.Burst < 1 {
		return false, Never
	}
	each := (int64(rate.Per)-1)/int64(rate.Count) + 1
	burst := min(int64(rate.Burst), math.MaxInt64/each)
	if int64(n) > burst {
		return false, Never
	}
	cost, room := each*int64(n), each*burst
	debt := min(b.settle(now.UnixNano()), room)
	if debt > room-cost {
		return false, time.Duration(debt - (room - cost))
	}
	b.debt = debt + cost
	return true, 0
}

// Full reports whether the bucket has all its tokens. A full bucket is equivalent to the zero value and can be
// discarded.
func (b *Bucket) Full(now time.Time) bool { return b.settle(now.UnixNano()) == 0 }

// settle refills the bucket up to now and returns the remaining debt.
func (b *Bucket) settle(now int64) int64 {
	if passed := now - b.last; passed > 0 {
		b.debt = max(b.debt-passed, 0)
	}
	b.last = now
	return b.debt
}

// Page counts the bytes of the items that go into one message or write. An item that is larger than Room gets a page of
// its own.
type Page struct {
	Room int // capacity in bytes
	Used int // bytes taken so far
}

// Fits reports whether an item of the given size can be added. An empty page accepts any item.
func (p *Page) Fits(size int) bool { return p.Used <= 0 || size <= p.Room-p.Used }

// Take adds an item of the given size if it fits, and reports whether it did.
func (p *Page) Take(size int) bool {
	if !p.Fits(size) {
		return false
	}
	p.Used += size
	return true
}

// Pages splits list into pages of at most room bytes. The pages are subslices of list. An empty list has no pages.
func Pages[T any](room int, list []T, size func(T) int) (pages [][]T) {
	for len(list) > 0 {
		n, page := 0, Page{Room: room}
		for n < len(list) && page.Take(size(list[n])) {
			n++
		}
		pages, list = append(pages, list[:n:n]), list[n:]
	}
	return pages
}

// MaxQuota is the largest Quota.Max. A Window with that many targets takes 512 KiB.
const MaxQuota = 1 << 16

// Quota allows Max distinct targets in any period of length Per. A quota with a field out of range allows nothing.
type Quota struct {
	Max int           // 1 to MaxQuota
	Per time.Duration // a second or more
}

// Validate returns ErrRate for a quota that would allow nothing.
func (q Quota) Validate() error {
	if !q.valid() {
		return fmt.Errorf("%w: %d targets in %v: want 1 to %d in a second or more", ErrRate, q.Max, q.Per, MaxQuota)
	}
	return nil
}

func (q Quota) valid() bool {
	return q.Max >= 1 && q.Max <= MaxQuota && q.Per >= time.Second
}

// step returns Per/32 in nanoseconds. It rounds up, so that no target expires early.
func (q Quota) step() int64 { return (int64(q.Per)-1)/steps + 1 }

// Window counts the distinct targets that were used within a sliding period. The zero value is an empty window.
//
// The count is approximate in two ways. A target is counted for at least Per after its last use, and for at most Per/32
// (3.2 %) longer. Targets are identified by 26 bits of their hash, so with n counted targets a new one passes uncounted
// with a probability of n in 67 million.
//
// A Window takes 256 B for 50 targets, 1 KiB for 200, 32 KiB for 5,000 and 128 KiB for 20,000.
type Window struct {
	slots []uint32 // fingerprint << 6 | step; 0 is free
	start int64    // start of the current step, in Unix nanoseconds
	step  uint8    // number of the current step, 0 to 63
	old   uint8    // lower bound on the age of the oldest target, in steps
	used  int32
}

// steps is the number of steps in one Per. Step numbers have room for twice as many, so that an expired step cannot be
// mistaken for a current one.
const (
	steps    = 32
	stepBits = 6
	stepMask = 1<<stepBits - 1
)

// Add records a use of target, which should be a keyed hash of its name (see hash/maphash). A target that is already
// counted is always allowed, and its period restarts. A new target is refused if quota.Max others are counted;
// retryAfter is then the earliest time after which the oldest may have expired.
func (w *Window) Add(target uint64, now time.Time, quota Quota) (ok bool, retryAfter time.Duration) {
	if !quota.valid() {
		return false, Never
	}
	length := quota.step()
	ns := now.UnixNano()
	w.move(ns, length)
	mark := fingerprint(target)
	if i, known := w.find(mark); known {
		w.slots[i] = mark<<stepBits | uint32(w.step)
		return true, 0
	}
	if int(w.used) >= quota.Max {
		left := int64(steps+1-int(w.old))*length - (ns - w.start)
		return false, time.Duration(max(left, 1))
	}
	if !holds(len(w.slots), int(w.used)+1) {
		w.rebuild(max(8, 2*len(w.slots)), 0)
	}
	i, _ := w.find(mark)
	w.slots[i] = mark<<stepBits | uint32(w.step)
	w.used++
	return true, 0
}

// Len returns the number of targets that are counted at now.
func (w *Window) Len(now time.Time, quota Quota) int {
	if quota.valid() {
		w.move(now.UnixNano(), quota.step())
	}
	return int(w.used)
}

// move advances the window to the time ns and removes expired targets. If the clock was set back, the current step
// restarts.
func (w *Window) move(ns, length int64) {
	passed := (ns - w.start) / length
	switch {
	case ns < w.start:
		w.start = ns
	case w.used == 0 || passed > steps:
		*w = Window{start: ns}
	case passed > 0:
		w.sweep(int(passed))
		w.start += passed * length
		w.step = (w.step + uint8(passed)) & stepMask
	}
}

// A Window's slots are a hash table with open addressing and linear probing. Targets are removed only by a rebuild, so
// a search can stop at the first free slot.

// holds reports whether a table with that many slots is at most 7/8 full. The high load saves memory, since a node has
// two windows per caller, and a search still reads only two or three cache lines.
func holds(slots, targets int) bool { return 8*targets <= 7*slots }

// fingerprint reduces a target's hash to 26 bits. It never returns 0.
func fingerprint(target uint64) uint32 {
	return max(uint32((target*0x9e3779b97f4a7c15)>>(32+stepBits)), 1)
}

// find returns the slot that holds a fingerprint, or the free slot where it belongs. It returns -1 if the table has no
// slots.
func (w *Window) find(mark uint32) (i int, known bool) {
	if len(w.slots) == 0 {
		return -1, false
	}
	mask := len(w.slots) - 1
	for i = int(mark) & mask; w.slots[i] != 0; i = (i + 1) & mask {
		if w.slots[i]>>stepBits == mark {
			return i, true
		}
	}
	return i, false
}

// age returns the number of steps since a slot's target was last used.
func (w *Window) age(slot uint32) int { return int((uint32(w.step) - slot) & stepMask) }

// sweep removes the targets that expire when the window advances by the given number of steps. It runs at most once per
// step.
func (w *Window) sweep(passed int) {
	kept, oldest := 0, 0
	for _, slot := range w.slots {
		if age := w.age(slot) + passed; slot != 0 && age <= steps {
			kept++
			oldest = max(oldest, age)
		}
	}
	w.old = uint8(oldest)
	if kept == int(w.used) {
		return
	}
	size := 8
	for !holds(size, kept) {
		size *= 2
	}
	w.rebuild(size, passed)
}

// rebuild moves the targets to a new table of the given size. It drops those that expire when the window advances by
// the number of steps in passed.
func (w *Window) rebuild(size, passed int) {
	slots := w.slots
	w.slots, w.used = make([]uint32, size), 0
	for _, slot := range slots {
		if slot == 0 || w.age(slot)+passed > steps {
			continue
		}
		i, _ := w.find(slot >> stepBits)
		w.slots[i] = slot
		w.used++
	}
}
