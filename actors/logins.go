package actors

import (
	"context"
	"sync/atomic"
	"time"

	"rollcall/internal/backlog"
)

const (
	// minLoginRate is the number of connections per second that a gateway admits under any backlog.
	minLoginRate = 10
	// helloPatience is how long an admitted connection without a hello holds back others.
	helloPatience = time.Second
	// longLoginWait is the wait for admission from which logins count as queued.
	longLoginWait = time.Second
	// loginQueueMemory is how long an owner assumes that logins are still queued. A refused client
	// comes back within that time.
	loginQueueMemory = 10 * time.Second
)

// logins admits new connections, and knows whether any gateway keeps them waiting.
type logins struct {
	gate         *backlog.Gate
	withoutHello atomic.Int64
	queuedHereAt atomic.Int64 // unix ms at which a long wait last ended at this gateway
	queuedAt     atomic.Int64 // the same for all gateways
}

func (l *logins) init(s *System) {
	l.gate = backlog.NewGate(backlog.Config{
		Target: backlog.Foreground, MinRate: minLoginRate, Delay: s.Backlog,
		Unfinished: func() int { return int(l.withoutHello.Load()) + s.listLimiter.unanswered() },
	})
}

// AdmitLogin holds a new connection back while its login would slow down those who are connected.
// It returns the error of ctx, or a function to call when the connection's hello has been handled.
func (s *System) AdmitLogin(ctx context.Context) (greeted func(), err error) {
	l, began := &s.logins, time.Now()
	s.metrics.loginsWaiting.Inc()
	err = l.gate.Wait(ctx)
	s.metrics.loginsWaiting.Dec()
	if time.Since(began) >= longLoginWait {
		l.queuedHereAt.Store(s.now().UnixMilli())
		l.noteQueued(s.now())
	}
	if err != nil {
		return nil, err
	}
	l.withoutHello.Add(1)
	patience := time.AfterFunc(helloPatience, func() {
		defer s.panics.One("a connection")
		l.withoutHello.Add(-1)
	})
	return func() {
		if patience.Stop() {
			l.withoutHello.Add(-1)
		}
	}, nil
}

func (l *logins) noteQueued(now time.Time) { l.queuedAt.Store(now.UnixMilli()) }

// queuedHere reports whether this gateway keeps new connections waiting.
func (l *logins) queuedHere(now time.Time) bool {
	return now.Sub(time.UnixMilli(l.queuedHereAt.Load())).Abs() < longLoginWait
}

// queued reports whether a device that wants to reconnect may be waiting at some gateway.
func (l *logins) queued(now time.Time) bool {
	return now.Sub(time.UnixMilli(l.queuedAt.Load())).Abs() < loginQueueMemory
}
