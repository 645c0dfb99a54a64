package actors

import (
	"sync"

	"rollcall/messages"
)

const (
	// maxListRequests bounds the requests about durable lists that a gateway has under way.
	// The others wait here, in order: in a login storm owners would answer too late, and be
	// asked again.
	maxListRequests = 256
	// maxListRequestsWaiting bounds those that wait.
	maxListRequestsWaiting = 200_000
)

// watchListLimiter bounds the requests of this gateway's endpoints about their durable lists.
type watchListLimiter struct {
	mu      sync.Mutex
	active  int
	waiting []func()
}

// enter calls ask as soon as its turn comes, maybe on a run queue; leave must follow
// each call. It is false when too many wait.
func (l *watchListLimiter) enter(ask func()) bool {
	l.mu.Lock()
	if l.active >= maxListRequests {
		defer l.mu.Unlock()
		if len(l.waiting) >= maxListRequestsWaiting {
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

// enterIfQuiet takes a turn for a request that may be left out, if three quarters of the turns are
// free. leave must follow a true result.
func (l *watchListLimiter) enterIfQuiet() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active >= maxListRequests/4 {
		return false
	}
	l.active++
	return true
}

// leave ends a turn and returns whose turn comes now, nil if nobody waits.
func (l *watchListLimiter) leave() (next func()) {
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

// unanswered returns the number of requests that are under way or wait for their turn.
func (l *watchListLimiter) unanswered() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active + len(l.waiting)
}

// count is how many wait for their turn.
func (l *watchListLimiter) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting)
}

// requestList sends a request about the endpoint's durable list when its turn comes, and
// posts the answer. send is called then, beside the endpoint's turns: it must only
// read what does not change.
func (ws *endpointWatches) requestList(w *watch, send func(done func(any, error))) {
	e := ws.endpoint
	s, session := e.sys, e.resumeToken
	over := func(a any, err error) {
		if next := s.listLimiter.leave(); next != nil {
			s.node.Go(next)
		}
		answer, _ := a.(*messages.Subscribed)
		e.mailbox.PostOwn(listAnswer{watch: w, session: session, answer: answer, err: err})
	}
	ask := func() {
		if !ws.trySend(send, over) {
			over(nil, messages.ErrInternal)
		}
	}
	if !s.listLimiter.enter(ask) {
		e.mailbox.PostOwn(listAnswer{watch: w, session: session, err: messages.ErrOverloaded})
	}
}

// trySend is false after a panic: the turn must end all the same.
func (ws *endpointWatches) trySend(send func(done func(any, error)), done func(any, error)) (sent bool) {
	defer ws.endpoint.sys.panics.One("the list of an endpoint")
	send(done)
	return true
}
