package backlog

import "time"

const (
	// targetDelay is how long work may wait in the queues before batches shrink.
	targetDelay = 50 * time.Millisecond
	// minInterval is the shortest time between two batches. It gives a batch time to cause work.
	minInterval = 10 * time.Millisecond
	// idleTime is the age at which a measurement no longer counts.
	idleTime = 2 * time.Second
	// firstSize is the size of the batch that is admitted without a measurement.
	firstSize = 16
)

// nextSize returns the size of the next batch. A batch grows only if callers want a larger one, so
// that a quiet time saves up no burst.
func nextSize(size int, delay time.Duration, wanted bool) int {
	switch {
	case delay > targetDelay:
		return max(1, size*2/3)
	case wanted:
		return size + 1 + size/8
	}
	return size
}
