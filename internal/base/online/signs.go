package online

import (
	"sync/atomic"
	"time"
)

// shortestPartition is how long a partition must last before its other side can end a session: the shortest grace, and a
// second to drop the gateway. It is above the interval at which the SDKs ping.
const shortestPartition = 6 * time.Second

// Signs tells which frames of a connection prove that its device was there. A partition that lies between the device and
// its gateway holds frames up, and delivers them together when it ends. They are recognized by the silence before them.
//
// Times are positive and count from any fixed moment. One goroutine calls Note, and any may call Proof.
type Signs struct{ last, resumed, beforeSilence atomic.Int64 }

// Note records a frame.
func (s *Signs) Note(at time.Duration) {
	if last := s.last.Load(); last == 0 || at-time.Duration(last) >= shortestPartition {
		s.beforeSilence.Store(last)
		s.resumed.Store(int64(at))
	}
	s.last.Store(int64(at))
}

// Proof returns the time of the last frame, or 0 if there is none. For AnswerTime after a long silence, it returns that of
// the last frame before the silence.
func (s *Signs) Proof(now time.Duration) time.Duration {
	at := s.last.Load() // first, because Note stores it last
	if now-time.Duration(s.resumed.Load()) < AnswerTime {
		at = s.beforeSilence.Load()
	}
	return time.Duration(at)
}
