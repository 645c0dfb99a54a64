package wheel_test

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/internal/wheel"
)

func TestAWheelWithoutDueTimersWakesOnlyOnTheBeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wheel.New(0, 0)
		var woken atomic.Int64
		w.StartBy(t.Context(), func() time.Time {
			woken.Add(1)
			return time.Now()
		})
		defer w.Close()
		for i := range wheel.DefaultSlots { // each slot has a timer of a later rotation
			w.Schedule(&newProbe().Timer, time.Now().Add(time.Hour+time.Duration(i)*wheel.DefaultTick))
		}
		time.Sleep(100 * wheel.Beat)
		if n := woken.Load(); n > 102 {
			t.Errorf("it woke %d times in 100 beats", n)
		}
	})
}

func TestASleepingWheelFiresEachTimerWithinATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, random := wheel.New(0, 0), rand.New(rand.NewPCG(1, 1))
		w.Start(t.Context())
		defer w.Close()
		due := map[*probe]time.Time{}
		for range 500 {
			time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
			p, wait := newProbe(), time.Duration(random.Int64N(int64(time.Second)))-100*time.Millisecond
			w.Schedule(&p.Timer, time.Now().Add(wait))
			due[p] = time.Now().Add(max(wait, 0))
		}
		time.Sleep(2 * time.Second)
		for p, at := range due {
			if fired := p.times(); len(fired) != 1 || fired[0].Before(at) || fired[0].Sub(at) > wheel.DefaultTick {
				t.Fatalf("a timer for %s fired at %v", at, fired)
			}
		}
	})
}

func TestPeriodicWorkKeepsItsPeriodOnTheBeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		time.Sleep(30 * time.Millisecond)
		for i := 1; i <= 3 && wheel.Await(t.Context(), time.Second); i++ {
			if got := time.Since(start); got != time.Duration(i)*time.Second {
				t.Errorf("round %d began after %s", i, got)
			}
			time.Sleep(7 * time.Millisecond) // the work
		}
	})
}
