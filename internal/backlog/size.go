package backlog

import "time"

// The targets of gates.
const (
	// Foreground is the target for work that a person waits for.
	Foreground = 50 * time.Millisecond
	// Background is the target for work that nobody waits for.
	Background = 20 * time.Millisecond
)

const (
	// minInterval is the shortest time between two batches. It gives a batch time to cause work.
	minInterval = 10 * time.Millisecond
	// idleTime is the age at which a measurement no longer counts.
	idleTime = 2 * time.Second
	// firstSize is the size of the batch that is admitted without a measurement.
	firstSize = 16
)

// measurement describes the time between two batches.
type measurement struct {
	delay    time.Duration // in the queues, at its end
	finished int           // pieces of work that were finished
	wanted   bool          // callers wanted a larger batch
}

// nextWindow returns the window after a measurement. It shrinks with the excess of the delay, by
// half at most. It grows only with finished work, because short queues prove nothing while admitted
// work is stuck elsewhere, and only on demand, so that a quiet time saves up no burst.
func nextWindow(window int, target time.Duration, m measurement) int {
	switch {
	case m.delay > target:
		excess := min(m.delay-target, 2*target)
		return max(1, window-1-int(int64(window-1)*int64(excess)/int64(4*target)))
	case m.wanted && m.finished > 0:
		return window + 1 + m.finished/8
	}
	return window
}
