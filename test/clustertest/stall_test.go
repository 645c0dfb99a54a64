package clustertest

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// tooLong is the length of a stall after which a node is rightly taken for dead.
const tooLong = 400 * time.Millisecond

// stall measures, on each CPU, for how long the test itself gets no time. During such a stall, durations say nothing
// about the nodes.
type stall struct {
	stops []context.CancelFunc
	wg    sync.WaitGroup

	mu      sync.Mutex
	longest time.Duration
}

const stallEvery = 20 * time.Millisecond

func newStall() *stall {
	s := &stall{}
	for cpu := range runtime.NumCPU() {
		bound := false
		s.stops = append(s.stops, pulse(&s.wg, stallEvery, func(since time.Duration) {
			if !bound {
				bound = true
				stayOn(cpu)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.longest = max(s.longest, since-stallEvery)
		}))
	}
	return s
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
