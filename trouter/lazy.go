package trouter

import "time"

// A socket loses no batch while it lasts, and reading an acknowledgement costs a node more than writing a batch.
// So a client may agree with its node to acknowledge lazily: only before the queue would have to wait for it.
const (
	// LazyWindow is the number of batches in flight to such a client.
	LazyWindow = 32
	// LazyAckDelay takes the place of AckDelay. The first re-send comes after 8 s.
	LazyAckDelay = 5 * time.Second
	// LazyAckBytes of batches are acknowledged at once, since they take room in the queue.
	LazyAckBytes = 4 << 10
)

// Lazy are the same limits for a client that acknowledges lazily.
func (l *Limits) Lazy() Limits {
	lazy := *l
	lazy.Window, lazy.skipped = LazyWindow, 3
	return lazy
}

// SetLazy says whether the node of a new connection has agreed to lazy acknowledgements. It replaces Open.
func (r *Receiver) SetLazy(agreed bool) {
	r.window = MaxWindow
	if agreed {
		r.window = LazyWindow
	}
}

// SizedBatch is Batch for a receiver that may be lazy; size is that of the batch's frame.
func (r *Receiver) SizedBatch(seq uint64, size int, now time.Time) bool {
	if r.owedBytes += int32(min(size, LazyAckBytes)); r.window == LazyWindow && r.owedBytes >= LazyAckBytes {
		r.owe(now)
	}
	return r.Batch(seq, now)
}

func (r *Receiver) delay() time.Duration {
	if r.window == LazyWindow {
		return LazyAckDelay
	}
	return AckDelay
}
