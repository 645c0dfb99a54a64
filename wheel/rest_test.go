package wheel

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type firedAt chan time.Time

func (f firedAt) Fire(_ *Timer, now time.Time) { f <- now }

func TestWheelSleepsUntilATimerIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var advances atomic.Int64
		w := New(DefaultTick, 0)
		w.StartBy(t.Context(), func() time.Time {
			advances.Add(1)
			return time.Now()
		})
		defer w.Close()
		time.Sleep(time.Minute + time.Millisecond)
		if n := advances.Load(); n > 30 {
			t.Errorf("an empty wheel woke %d times in a minute", n)
		}
		fired := make(firedAt, 1)
		timer := Timer{Target: fired}
		for wait := time.Duration(0); wait < 5*time.Second; wait += 37 * time.Millisecond {
			time.Sleep(wait / 3)
			due := time.Now().Add(wait)
			w.Schedule(&timer, due)
			if late := (<-fired).Sub(due); late < 0 || late > DefaultTick {
				t.Fatalf("a timer of %s fired %s late", wait, late)
			}
		}
	})
}
