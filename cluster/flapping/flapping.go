// Package flapping distinguishes a member whose connection fails repeatedly from one that has failed once.
package flapping

import "time"

const (
	// Times is the number of failures within Window at which a member counts as flapping.
	Times  = 3
	Window = 3 * time.Minute
	// Hold is how long a flapping member stays in the member list after it is declared dead, so that shards are not copied
	// every time its connection breaks briefly. A longer outage is no sign of flapping.
	Hold = 15 * time.Second
)

// History holds the times of one member's latest failures, oldest first. The zero value has no failures.
type History struct{ failures []time.Time }

// Fail records a failure.
func (h *History) Fail(now time.Time) {
	h.failures = append(h.failures[max(0, len(h.failures)-Times+1):], now)
}

// Flaps reports whether the member has failed at least Times times in the Window before now.
func (h *History) Flaps(now time.Time) bool {
	return len(h.failures) == Times && now.Before(h.failures[0].Add(Window))
}

// relapseTime is the time within which a second failure is an early sign of flapping.
const relapseTime = 10 * time.Second

// Relapsed reports whether the member has failed twice within the last 10 s.
func (h *History) Relapsed(now time.Time) bool {
	n := len(h.failures)
	return n >= 2 && now.Before(h.failures[n-2].Add(relapseTime))
}

// Empty reports whether no failure was recorded.
func (h *History) Empty() bool { return len(h.failures) == 0 }
