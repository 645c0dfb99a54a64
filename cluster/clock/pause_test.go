package clock

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestOnlyAGapAboveTheLimitIsAPause(t *testing.T) {
	d := PauseDetector{Limit: time.Second}
	if d.Check(time.Second) || d.EndedAfter(-time.Hour) {
		t.Error("a gap of exactly the limit counts as a pause")
	}
	d.Beat(10 * time.Second)
	if d.Check(11 * time.Second) {
		t.Error("the time before a beat counts as a pause")
	}
	if !d.Check(12*time.Second) || d.Check(12*time.Second) {
		t.Error("a gap of 2 s was not reported exactly once")
	}
	if !d.EndedAfter(11*time.Second) || d.EndedAfter(12*time.Second) {
		t.Error("the pause did not end at 12 s")
	}
}

func TestConcurrentChecksWaitForOnPause(t *testing.T) {
	var calls atomic.Int32
	d := PauseDetector{Limit: time.Second, OnPause: func() {
		time.Sleep(time.Millisecond) // a slow OnPause is the subject; in synctest, callers that wait for a mutex stop the clock
		calls.Add(1)
	}}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			d.Check(time.Minute)
			if got := calls.Load(); got != 1 {
				t.Errorf("Check returned after %d calls of OnPause, want 1", got)
			}
		})
	}
	wg.Wait()
}
