package admission

import "sync"

const (
	// MaxListRequests bounds the requests about durable lists that a gateway has under way.
	// The others wait here, in order: in a login storm owners would answer too late, and be
	// asked again.
	MaxListRequests = 256
	// MaxListRequestsWaiting bounds those that wait.
	MaxListRequestsWaiting = 200_000
)

// ListLimiter bounds the requests of this gateway's endpoints about their durable lists.
type ListLimiter struct {
	mu      sync.Mutex
	active  int
	waiting []func()
}

// Enter calls ask as soon as its turn comes, maybe on a run queue; leave must follow
// each call. It is false when too many wait.
func (l *ListLimiter) Enter(ask func()) bool {
	l.mu.Lock()
	if l.active >= MaxListRequests {
		defer l.mu.Unlock()
		if len(l.waiting) >= MaxListRequestsWaiting {
			return false
		}
		l.waiting = append(l.waiting, ask)
		return true
	}
	l.active++
	l.mu.Unlock()
	ask()
	return true
}

// EnterIfQuiet takes a turn for a request that may be left out, if three quarters of the turns are
// free. leave must follow a true result.
func (l *ListLimiter) EnterIfQuiet() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active >= MaxListRequests/4 {
		return false
	}
	l.active++
	return true
}

// Leave ends a turn and returns whose turn comes now, nil if nobody waits.
func (l *ListLimiter) Leave() (next func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		l.active--
		return nil
	}
	next, l.waiting[0] = l.waiting[0], nil
	if l.waiting = l.waiting[1:]; len(l.waiting) == 0 {
		l.waiting = nil
	}
	return next
}

// Unanswered returns the number of requests that are under way or wait for their turn.
func (l *ListLimiter) Unanswered() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active + len(l.waiting)
}

// Waiting is how many wait for their turn.
func (l *ListLimiter) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting)
}
