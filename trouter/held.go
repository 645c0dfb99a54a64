package trouter

import (
	"iter"
	"time"
)

// Held is an item that is not acknowledged.
type Held[V any] struct {
	Item[V]
	Since time.Time // its arrival, or that of its batch's oldest item; up to 0.07 s late
	Sent  int       // how often; 0: it is pending
}

// All yields what the queue holds, oldest first.
func (q *Queue[V]) All() iter.Seq[Held[V]] {
	return func(yield func(Held[V]) bool) {
		for _, b := range q.flight {
			for _, it := range b.Items {
				if !yield(Held[V]{it, q.base.Add(b.since), b.Sent}) {
					return
				}
			}
		}
		for _, it := range q.pending {
			if !yield(Held[V]{it, q.base.Add(sinceTicks(it.at)), 0}) {
				return
			}
		}
	}
}
