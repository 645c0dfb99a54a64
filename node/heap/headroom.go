package heap

import (
	"cmp"
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"time"

	"rollcall/internal/system"
	"rollcall/internal/wheel"
)

// This file adapts the garbage collector's headroom to the rate of allocation. By default Go lets the heap grow to
// twice its live size, although a node with many quiet connections makes little garbage. It also keeps the collector's goal
// below the memory at which a node refuses connections, so that the live heap is measured before it gets there. It
// changes a setting of the whole process, so only a program's main path may run it.

const (
	// The bounds of the headroom, in percent of the live heap. The upper one is Go's default.
	least = 25
	most  = 100
	// tightest is the headroom of a node whose memory is nearly full. With less, it would do little but collect.
	tightest = 10
	// busyRate is the rate of allocation, in bytes a second for each CPU, from which the headroom is greatest. A collection
	// delays deliveries, and takes about a second for each GiB and CPU. So below this rate it runs for about 0.3 % of the
	// time, which keeps it out of the 99th percentile.
	busyRate = 5 << 19
	// The rate is sampled at an interval, and the highest of the recent samples counts. So the headroom grows at once, and
	// shrinks only after a calm period.
	interval = time.Second
	samples  = 8
)

// rule derives the headroom from the rates of allocation.
type rule struct {
	recent [samples]float64
	count  int
	peak   int // the greatest headroom since memory was last released
}

// next takes a rate in bytes a second for each CPU. It returns the headroom, and whether that has shrunk so much that
// memory should be returned to the system.
func (r *rule) next(rate float64) (percent int, release bool) {
	r.recent[r.count%samples] = rate
	r.count++
	percent = max(int(min(slices.Max(r.recent[:])/busyRate, 1)*most), least)
	if r.peak = max(r.peak, percent); r.peak >= 2*percent {
		r.peak, release = percent, true
	}
	return percent, release
}

// fit lowers a headroom so that the collector's goal stays below guard.
func fit(percent int, held, guard int64) int {
	return int(min(int64(percent), max((guard-held)*100/held, tightest)))
}

// AdaptHeadroom adapts the headroom until ctx is done, and then restores it. If the variable GOGC is set, it only lowers that
// headroom where memory is short.
func AdaptHeadroom(ctx context.Context) {
	before, fixed := debug.SetGCPercent(most), 0
	defer debug.SetGCPercent(before)
	if before < 0 { // GOGC=off
		fixed = math.MaxInt32
	} else if os.Getenv("GOGC") != "" {
		fixed = before
	}
	adapt(ctx, func() <-chan time.Time { return wheel.Tick(interval) }, fixed)
}

// adapt samples the rate at each tick. It also looks after each collection, because a burst of logins would otherwise
// cause about ten of them before the next tick. Unless fixed is 0, it replaces the headroom that the rate gives.
func adapt(ctx context.Context, nextTick func() <-chan time.Time, fixed int) {
	var r rule
	percent, tick := most, nextTick()
	inForce, before, at, collected := most, allocated(), time.Now(), nextCollection()
	for {
		release, cpus := false, float64(runtime.GOMAXPROCS(0))
		select {
		case <-ctx.Done():
			return
		case <-collected:
			if collected = nextCollection(); float64(allocated()-before) >= busyRate*interval.Seconds()*cpus {
				percent = most
			}
		case now := <-tick:
			tick = nextTick()
			total := allocated()
			percent, release = r.next(float64(total-before) / now.Sub(at).Seconds() / cpus)
			before, at = total, now
		}
		if next := fit(cmp.Or(fixed, percent), system.HeldMemory(), system.MemoryGuard()); next != inForce { // the call stops the world
			debug.SetGCPercent(next)
			inForce = next
		}
		if release && fixed == 0 {
			debug.FreeOSMemory()
		}
	}
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, done) // a pointer never shares its allocation
	return done
}

// allocated returns the bytes that the process has allocated since its start.
func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
