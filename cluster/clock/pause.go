package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// A PauseDetector notices that this process was paused: stopped by a signal or a hypervisor, or starved of CPU. Its
// user calls Beat regularly, and a gap longer than Limit counts as a pause.
//
// It reads no clock. Every now argument is the monotonic time since some starting point that the caller chooses, and
// that starting point counts as the first beat. The methods are safe for concurrent use.
type PauseDetector struct {
	// Limit is the longest gap after a beat that is not a pause.
	Limit time.Duration
	// OnPause, if not nil, is called once for each pause. Concurrent calls of Check wait until
	// it has returned, so no caller goes on with state from before the pause.
	OnPause func()

	beat  atomic.Int64
	ended atomic.Int64 // when the last pause was noticed; 0 if there was none
	mu    sync.Mutex
}

// Beat records that the process is running. It does not check for a pause, so call Check first
// unless the time since the last beat should be ignored.
func (d *PauseDetector) Beat(now time.Duration) { d.beat.Store(int64(now)) }

// Check reports whether the process was paused since the last beat. Only one call reports each pause.
func (d *PauseDetector) Check(now time.Duration) bool { return d.overdue(now) && d.record(now) }

func (d *PauseDetector) overdue(now time.Duration) bool {
	return now-time.Duration(d.beat.Load()) > d.Limit
}

func (d *PauseDetector) record(now time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.overdue(now) {
		return false
	}
	if d.OnPause != nil {
		d.OnPause()
	}
	d.ended.Store(int64(now))
	d.Beat(now)
	return true
}

// EndedAfter reports whether Check noticed a pause later than t.
func (d *PauseDetector) EndedAfter(t time.Duration) bool {
	ended := time.Duration(d.ended.Load())
	return ended != 0 && ended > t
}
