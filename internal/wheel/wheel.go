package wheel

import (
	"context"
	"math"
	"sync"
	"time"

	"rollcall/presence/shard"
)

// Defaults for [New]. One rotation then takes 205 s, which covers most resend and idle timeouts.
const (
	DefaultTick  = 50 * time.Millisecond
	DefaultSlots = 4096
)

// Target is the owner of a timer.
type Target interface {
	// Fire is called when t is due. It runs on the wheel's goroutine without the wheel's lock, and must not block. t is
	// already disarmed, and Fire may call Schedule and Stop.
	Fire(t *Timer, now time.Time)
}

// Timer is a timer that its owner embeds. Set Target once, before the first Schedule. A Timer must not be copied or
// used with more than one wheel.
type Timer struct {
	_      noCopy
	Target Target
	next   *Timer
	link   **Timer // the pointer that points to this timer; nil while it is not armed
	at     int64   // due time, in nanoseconds since the wheel's start
}

type noCopy struct{}

func (*noCopy) Lock()   {}
func (*noCopy) Unlock() {}

// Wheel holds the armed timers. All methods may be called from any goroutine.
type Wheel struct {
	// Guard, if not nil, is deferred around each call of Fire to recover from panics. Set it before Start.
	Guard func(what string)

	tick int64

	driving sync.Mutex // held during Advance; acquired before mu
	due     []*Timer   // buffer that Advance reuses

	mu      sync.Mutex
	slots   []*Timer
	work    *Timer    // the timers of the slot that Advance is processing
	now     time.Time // time of the latest Advance
	elapsed int64     // nanoseconds from the wheel's start to now
	armed   int
	alarm   *alarm // nil unless the wheel's goroutine runs

	stop context.CancelFunc
	done sync.WaitGroup
}

// New returns a wheel. No timer fires until Start or Advance is called. A tick below a millisecond means [DefaultTick].
// slots is rounded up to a power of two; less than one means [DefaultSlots].
func New(tick time.Duration, slots int) *Wheel {
	if tick < time.Millisecond {
		tick = DefaultTick
	}
	if slots < 1 {
		slots = DefaultSlots
	}
	n := 1
	for n < slots {
		n *= 2
	}
	return &Wheel{tick: int64(tick), slots: make([]*Timer, n), now: time.Now()}
}

// Schedule arms t to fire at the given time, replacing any earlier schedule. A time in the past fires on the next tick.
// If t is firing concurrently, it fires again at the new time.
func (w *Wheel) Schedule(t *Timer, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.link != nil {
		t.unlink()
	} else {
		w.armed++
	}
	wait := max(int64(at.Sub(w.now)), 1) // at least 1 ns, so that a timer armed by Fire waits for the next tick
	t.at = w.elapsed + min(wait, math.MaxInt64-w.elapsed)
	t.push(w.slot(t.at / w.tick))
	if w.alarm != nil {
		w.alarm.bringForward(at)
	}
}

// Stop disarms t and reports whether that prevented it from firing. It returns false if t was not armed, has fired or
// is firing now.
func (w *Wheel) Stop(t *Timer) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.link == nil {
		return false
	}
	t.unlink()
	w.armed--
	return true
}

// Len returns the number of armed timers.
func (w *Wheel) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.armed
}

// Advance fires the timers that are due at now, on the calling goroutine. The wheel's time never goes backwards.
// Advance must not be called from Fire.
func (w *Wheel) Advance(now time.Time) {
	w.driving.Lock()
	defer w.driving.Unlock()
	hand, last := w.begin(now)
	for ; hand <= last; hand++ {
		w.turn(hand, now)
	}
}

// begin advances the wheel's time and returns the range of ticks to process. The current tick is processed now, and
// again after it has ended.
func (w *Wheel) begin(now time.Time) (first, last int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first = w.elapsed / w.tick
	if d := int64(now.Sub(w.now)); d > 0 {
		w.elapsed += min(d, math.MaxInt64-w.elapsed)
		w.now = now
	}
	last = w.elapsed / w.tick
	return max(first, last-int64(len(w.slots))+1), last
}

// turn fires the due timers of one slot. It releases the lock between chunks, so that a crowded slot does not block
// other goroutines for long.
func (w *Wheel) turn(hand int64, now time.Time) {
	w.mu.Lock()
	slot := w.slot(hand)
	if *slot == nil {
		w.mu.Unlock()
		return
	}
	w.work = *slot
	w.work.link = &w.work
	*slot = nil
	for w.work != nil {
		due := w.collect(slot)
		w.mu.Unlock()
		for i, t := range due {
			due[i] = nil
			w.fire(t, now)
		}
		w.mu.Lock()
	}
	w.mu.Unlock()
}

// fire calls the timer's target, and lets Guard recover from a panic in it.
func (w *Wheel) fire(t *Timer, now time.Time) {
	if w.Guard != nil {
		defer w.Guard("a timer")
	}
	t.Target.Fire(t, now)
}

// chunk is the maximum number of timers that are examined without releasing the lock.
const chunk = 256

// collect removes up to chunk timers from the work list and returns the due ones. It puts the others back into their
// slot.
func (w *Wheel) collect(slot **Timer) []*Timer {
	w.due = w.due[:0]
	for n := 0; n < chunk && w.work != nil; n++ {
		t := w.work
		t.unlink()
		if t.at > w.elapsed {
			t.push(slot)
			continue
		}
		w.armed--
		w.due = append(w.due, t)
	}
	return w.due
}

func (w *Wheel) slot(tick int64) **Timer {
	return &w.slots[tick&int64(len(w.slots)-1)]
}

func (t *Timer) push(head **Timer) {
	t.next, t.link = *head, head
	if t.next != nil {
		t.next.link = &t.next
	}
	*head = t
}

func (t *Timer) unlink() {
	*t.link = t.next
	if t.next != nil {
		t.next.link = t.link
	}
	t.next, t.link = nil, nil
}

// Jitter returns d changed by up to 20 % in either direction, so that timers started together drift apart. The result
// is uniformly distributed and depends only on d and seed. A d of zero or less is returned unchanged.
func Jitter(d time.Duration, seed uint64) time.Duration {
	fifth := d / 5
	if fifth <= 0 {
		return d
	}
	moved := d - fifth + time.Duration(shard.SplitMix(seed)%uint64(2*fifth+1))
	if moved < 0 {
		return math.MaxInt64
	}
	return moved
}
