package actors

import (
	"sync/atomic"
	"time"

	nodeclock "rollcall/cluster/clock"
	"rollcall/wheel"
)

const (
	stallBeat = 100 * time.Millisecond
	// stallTime without a beat means that the process was stopped, or got no
	// processor: others may have stood in for it.
	stallTime = time.Second
)

// stalls counts how often this process was stopped. The first caller after a
// stop finds it: nothing is handled in between.
type stalls struct {
	sys    *System
	begun  time.Time
	timer  wheel.Timer
	pauses nodeclock.PauseDetector
	n      atomic.Uint32
}

func (s *stalls) start(sys *System) {
	s.sys, s.begun = sys, time.Now()
	s.pauses.Limit, s.pauses.OnPause = stallTime, s.resync
	s.timer.Target = s
	sys.wheel.Schedule(&s.timer, sys.now().Add(stallBeat))
}

// Fire is called by the wheel.
func (s *stalls) Fire(_ *wheel.Timer, now time.Time) {
	s.sys.wheel.Schedule(&s.timer, now.Add(stallBeat))
	s.count()
	s.pauses.Beat(time.Since(s.begun))
}

func (s *stalls) close() { s.sys.wheel.Stop(&s.timer) }

// resync marks as stale all state that other nodes may have changed during a stall.
func (s *stalls) resync() {
	if s.sys.replicator != nil {
		s.sys.replicator.MarkAllOutOfSync()
	}
	s.sys.tables.Restart()
	s.sys.metrics.stalls.Inc()
	s.n.Add(1)
}

// count returns the number of stalls so far, including one that has only just ended.
func (s *stalls) count() uint32 {
	s.pauses.Check(time.Since(s.begun))
	return s.n.Load()
}

// PausedWithin reports whether this process was stopped, or got no processor, within the last d.
func (s *System) PausedWithin(d time.Duration) bool { return s.stalls.endedAfter(time.Now().Add(-d)) }

// endedAfter reports whether the last stall ended after t.
func (s *stalls) endedAfter(t time.Time) bool {
	s.count()
	return s.pauses.EndedAfter(t.Sub(s.begun))
}
