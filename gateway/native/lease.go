package native

import (
	"sync"
	"time"

	"rollcall/gateway/auth"
	"rollcall/wheel"
)

// lease is how long a connection may stay: until its first frame is due, then
// until its token ends. It has the connection's one timer.
type lease struct {
	timer wheel.Timer
	wheel *wheel.Wheel
	conn  leased

	mu     sync.Mutex
	id     *auth.Identity // nil before the hello
	warned bool
	over   bool
}

// leased is a connection with a lease. Its methods must not block.
type leased interface {
	// late says that no hello came in time.
	late()
	// expiring says that the token ends after d.
	expiring(d time.Duration)
	// expired says that it has ended.
	expired()
}

func (l *lease) begin(c leased, w *wheel.Wheel, helloBy time.Time) {
	l.conn, l.wheel = c, w
	l.timer.Target = l
	w.Schedule(&l.timer, helloBy)
}

func (l *lease) identity() *auth.Identity {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.id
}

// live starts or extends the lease to the end of id's token.
func (l *lease) live(id *auth.Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id, l.warned = id, false
	if !l.over {
		l.wheel.Schedule(&l.timer, id.Expires.Add(-expiryNotice))
	}
}

func (l *lease) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
	l.wheel.Stop(&l.timer)
}

// Fire is called by the wheel.
func (l *lease) Fire(_ *wheel.Timer, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.over:
	case l.id == nil:
		l.conn.late()
	case !now.Before(l.id.Expires):
		l.wheel.Schedule(&l.timer, now.Add(expiryNotice)) // again, should this panic
		l.conn.expired()
	case now.Before(l.id.Expires.Add(-expiryNotice)): // extended meanwhile
		l.wheel.Schedule(&l.timer, l.id.Expires.Add(-expiryNotice))
	default:
		l.wheel.Schedule(&l.timer, l.id.Expires)
		if !l.warned {
			l.warned = true
			l.conn.expiring(l.id.Expires.Sub(now))
		}
	}
}
