package clustertest

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"
)

// tooLong is the length of a stall after which a node is rightly taken for dead.
const tooLong = 400 * time.Millisecond

// stall measures for how long the machine keeps the test itself waiting. During such a stall, durations say nothing
// about the nodes.
type stall struct {
	stops []context.CancelFunc
	wg    sync.WaitGroup

	mu      sync.Mutex
	longest time.Duration
}

const stallEvery = 20 * time.Millisecond

// newStall measures the stalls of each CPU.
func newStall() *stall {
	s := &stall{}
	for cpu := range runtime.NumCPU() {
		bound := false
		s.stops = append(s.stops, pulse(&s.wg, stallEvery, func(since time.Duration) {
			if !bound {
				bound = true
				stayOn(cpu)
			}
			s.note(since - stallEvery)
		}))
	}
	return s
}

// newDiskStall measures the stalls of the machine's disk until the test ends. It writes a file of its own, so it does
// not see the disk faults that a scenario gives to a node.
func newDiskStall(t *testing.T) *stall {
	f, err := os.CreateTemp(t.TempDir(), "stall")
	if err != nil {
		t.Fatal(err)
	}
	s := &stall{}
	s.stops = append(s.stops, pulse(&s.wg, 2*stallEvery, func(time.Duration) {
		began := time.Now()
		_, err := f.WriteAt([]byte{0}, 0)
		if errors.Join(err, f.Sync()) == nil {
			s.note(time.Since(began))
		}
	}))
	t.Cleanup(func() {
		s.close()
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func (s *stall) note(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.longest = max(s.longest, d)
}

// pulse calls f every so often, with the time since it did last, until it is
// stopped; wg then waits for it.
func pulse(wg *sync.WaitGroup, every time.Duration, f func(since time.Duration)) (stop context.CancelFunc) {
	ctx, stop := context.WithCancel(context.Background())
	wg.Go(func() {
		t := time.NewTicker(every)
		defer t.Stop()
		for last := time.Now(); ; {
			select {
			case <-t.C:
			case <-ctx.Done():
				return
			}
			now := time.Now()
			f(now.Sub(last))
			last = now
		}
	})
	return stop
}

func (s *stall) close() time.Duration {
	for _, stop := range s.stops {
		stop()
	}
	s.wg.Wait()
	return s.most()
}

// most returns the longest stall so far.
func (s *stall) most() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.longest
}
