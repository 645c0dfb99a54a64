package endpoint

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"rollcall/presence"
)

const (
	// MovesPerSecond is how many endpoints are moved a second unless a Drain says
	// otherwise.
	MovesPerSecond = 1000
	// drainInterval is the time between two waves. A wave that comes late is not made
	// up for: the rate is a bound.
	drainInterval = 50 * time.Millisecond
	// reconnectSpread is how far the clients of one wave come apart on their way: enough
	// to mix those of a few waves, little beside what they miss meanwhile.
	reconnectSpread = 4 * drainInterval
	// arrivalTime is how long a client that was sent to another gateway is waited
	// for: until then it is under way, and too many of these hold the next wave
	// back. Clients that are not moved yet are served meanwhile.
	arrivalTime = 5 * time.Second
)

// Hint says where a client should connect next and when.
type Hint struct {
	URL   string // public URL of another gateway; empty: where the client is now
	Delay time.Duration
}

// Drain says how endpoints are moved to other gateways. Its functions are called
// by the goroutine of MoveEndpoints.
type Drain struct {
	PerSecond int                            // endpoints told a second; 0: MovesPerSecond
	Hint      func(u presence.UserID) string // public URL of another gateway for a user, empty if there is none; nil: none
	Progress  func(moved, left int)          // called after each wave; nil: nobody is told
}

// connectionMove ends an endpoint's connection because the node goes away, and keeps
// new ones from it.
type connectionMove struct {
	stay bool   // a connection that is there stays for now
	move *drain // nil: the client gets no hint
	hint Hint
}

// drain is a drain under way.
type drain struct {
	Drain
	interval time.Duration   // between two waves
	size     int             // of a wave
	pending  []*endpoint     // not told yet
	moving   []movedEndpoint // told where to go, oldest first
	moved    atomic.Int64
}

// movedEndpoint is an endpoint whose client is perhaps not at its new gateway yet.
type movedEndpoint struct {
	*endpoint
	since time.Time
}

// MoveEndpoints tells the clients of all endpoints to connect elsewhere, in
// waves, and takes no new ones from here on: Attach returns messages.ErrClosing.
// The sessions of their devices stay for the tenant's grace, in which the
// clients come back somewhere else, so nobody goes offline. While many of them
// have not arrived the waves are no larger than ctx's deadline makes necessary.
// It returns how many clients were told when no endpoint has a connection any
// more, or when ctx ends, then with an error that says how many are left.
func (s *Gateway) MoveEndpoints(ctx context.Context, d Drain) (moved int, err error) {
	m := newMoves(d)
	m.pending = s.endpoints.refuse()
	for _, e := range m.pending {
		e.mailbox.PostOwn(connectionMove{stay: true})
	}
	wave := time.NewTicker(m.interval)
	defer wave.Stop()
	for {
		select {
		case <-wave.C:
		case <-ctx.Done():
			return m.stopped(ctx, s.endpoints.connectedCount())
		}
		m.moving = s.endpoints.stillMoving(m.moving, time.Now().Add(-arrivalTime))
		m.wave(m.allowed(ctx))
		left := s.endpoints.connectedCount()
		if m.Progress != nil {
			m.Progress(int(m.moved.Load()), left)
		}
		if left == 0 {
			return int(m.moved.Load()), nil
		}
	}
}

func newMoves(d Drain) *drain {
	m := &drain{Drain: d}
	if m.PerSecond <= 0 {
		m.PerSecond = MovesPerSecond
	}
	m.interval = max(drainInterval, time.Second/time.Duration(m.PerSecond))
	m.size = int(time.Duration(m.PerSecond) * m.interval / time.Second)
	return m
}

// allowed is how many may be told now: a full wave, or, when those of half a
// second are still under way, what is needed to be through in time.
func (m *drain) allowed(ctx context.Context) int {
	if len(m.moving) < max(m.PerSecond/2, 1) {
		return m.size
	}
	until, bounded := ctx.Deadline()
	if !bounded {
		return 0
	}
	waves := int(time.Until(until) * 4 / 5 / m.interval) // the last fifth is a reserve
	return min(len(m.pending)/max(waves, 1)+1, m.size)
}

// wave tells the next endpoints.
func (m *drain) wave(size int) {
	for ; size > 0 && len(m.pending) > 0; m.pending = m.pending[1:] {
		e := m.pending[0]
		if e.disconnected.Load() {
			continue
		}
		h := m.hint(e.key.User)
		e.mailbox.PostOwn(connectionMove{move: m, hint: h})
		if h.URL != "" {
			m.moving = append(m.moving, movedEndpoint{e, time.Now()})
		}
		size--
	}
}

// stillMoving are those of the list that left after a moment and have not ended:
// an endpoint ends when its client has connected to another gateway.
func (t *endpoints) stillMoving(list []movedEndpoint, after time.Time) []movedEndpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(list, func(x movedEndpoint) bool { return !x.since.After(after) || t.byKey[x.key] != x.endpoint })
}

func (m *drain) stopped(ctx context.Context, left int) (int, error) {
	moved := int(m.moved.Load())
	if left == 0 {
		return moved, nil
	}
	return moved, fmt.Errorf("actors: %d endpoints are still connected: %w", left, context.Cause(ctx))
}

// connectedCount counts the endpoints that may still have a connection.
func (t *endpoints) connectedCount() (n int) {
	for _, e := range t.all() {
		if !e.disconnected.Load() {
			n++
		}
	}
	return n
}

func (m *drain) hint(u presence.UserID) Hint {
	h := Hint{Delay: rand.N(reconnectSpread)}
	if m.Hint != nil {
		h.URL = m.Hint(u)
	}
	return h
}
