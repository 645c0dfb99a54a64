package heap

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"rollcall/test/testkit"
)

func TestHeadroomGrowsAtOnceAndShrinksAfterCalm(t *testing.T) {
	var r rule
	step := func(rate float64, percent int, release bool) {
		t.Helper()
		if p, rel := r.next(rate); p != percent || rel != release {
			t.Fatalf("sample %d, %.0f bytes/s: %d %% and release %t, want %d %% and %t", r.count, rate, p, rel, percent, release)
		}
	}
	step(0, least, false)
	step(busyRate*0.4, 40, false)
	step(100*busyRate, most, false)
	for range samples - 1 {
		step(0, most, false)
	}
	step(0, least, true)
	step(0, least, false)
}

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestBurstGetsTheHeadroomBeforeTheNextSample(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(most))
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ticks := make(chan time.Time)
	running.Go(func() { adapt(ctx, func() <-chan time.Time { return ticks }, 0) })
	ticks <- time.Now().Add(time.Hour)
	testkit.Eventually(t, "a calm process has the least headroom", func() bool { return gcPercent() == least })
	testkit.Eventually(t, "a burst has the most", func() bool {
		runtime.KeepAlive(make([]byte, busyRate*runtime.GOMAXPROCS(0)))
		return gcPercent() == most
	})
}

func TestCollectorAimsBelowTheGuard(t *testing.T) {
	for held, want := range map[int64]int{100: most, 500: 70, 800: tightest, 900: tightest} {
		if got := fit(most, held, 850); got != want {
			t.Errorf("with %d of 850 bytes held, the headroom is %d %%, want %d %%", held, got, want)
		}
	}
}
