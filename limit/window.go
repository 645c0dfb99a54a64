package limit

import (
	"fmt"
	"time"
)

// MaxQuota is the largest Quota.Max; a Window of it takes 512 KiB.
const MaxQuota = 1 << 16

// Quota allows Max different targets in each Per. One with a field out of range
// allows nothing.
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

// step is a 32nd of Per in ns, rounded up: no target may leave early.
func (q Quota) step() int64 { return (int64(q.Per)-1)/steps + 1 }

// Window counts the different targets used in the time before now. The zero
// value is an empty one and holds no memory beside itself.
//
// It errs twice, both by little. A target counts for at least Per after its
// last use and at most Per/32 (3.2 %) longer, which is the strict side. Targets
// are told apart by 26 bits of their hash, so at n counted targets a new one is
// taken for a known one, and passes uncounted, once in 67 million / n times: 1 in
// 3,355 at 20,000. Memory is 4 bytes a slot in a table at most 7/8 full: 256 B
// at 50 targets, 1 KiB at 200, 32 KiB at 5,000, 128 KiB at 20,000.
type Window struct {
	slots []uint32 // fingerprint << 6 | step; 0 is free
	start int64    // unix ns at which the present step began
	step  uint8    // 0 to 63, the present step
	old   uint8    // steps since the oldest target was last used, at least
	used  int32
}

// steps is how many steps a Per has. A step number has room for twice as many,
// so that one from before the window cannot pass for one in it.
const (
	steps    = 32
	stepBits = 6
	stepMask = 1<<stepBits - 1
)

// Add notes a use of target, a keyed hash of its name (hash/maphash). A
// target that counts already is always allowed, and counts on from now. A new
// one is refused, and not noted, when Max others count; it is useless to ask
// again for a new one before retryAfter, when the oldest may have left.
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

// Len is the number of targets that count at now under quota.
func (w *Window) Len(now time.Time, quota Quota) int {
	if quota.valid() {
		w.move(now.UnixNano(), quota.step())
	}
	return int(w.used)
}

// move goes to the step of a time and drops the targets that count no more. A
// clock set back begins the present step anew.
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

// The table of a Window: open addressing, linear probing, at most 7/8 full.
// Targets leave only by a rebuild, so a search ends at the first free slot.

// holds tells whether so many slots are enough. A node has two windows for each caller, and a search in a full
// table still reads two or three cache lines only.
func holds(slots, targets int) bool { return 8*targets <= 7*slots }

// fingerprint is 26 bits of a target's hash, never 0.
func fingerprint(target uint64) uint32 {
	return max(uint32((target*0x9e3779b97f4a7c15)>>(32+stepBits)), 1)
}

// find is the slot of a fingerprint, or the free one where it belongs; -1 in a
// table without slots.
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

// age is the number of steps since a slot's target was last used.
func (w *Window) age(slot uint32) int { return int((uint32(w.step) - slot) & stepMask) }

// sweep drops the targets that count no more when passed more steps are over.
// It runs once a step at most.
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

// rebuild moves to a table of another size what counts when passed more steps
// are over.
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
