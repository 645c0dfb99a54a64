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
	// MovesPerSecond is the default for Drain.PerSecond.
	MovesPerSecond = 1000
	// drainInterval is the shortest time between two waves of clients that are told to move. If a wave is late, the
	// next ones do not catch up, so Drain.PerSecond is an upper bound.
	drainInterval = 50 * time.Millisecond
	// reconnectSpread is the largest random delay before a moved client reconnects. It is long enough to spread the
	// reconnects of a few waves evenly, and short enough that clients miss little.
	reconnectSpread = 4 * drainInterval
	// arrivalTime is how long a moved client counts as in transit if it does not arrive at another gateway. Too many
	// clients in transit slow down the following waves.
	arrivalTime = 5 * time.Second
)

// Hint tells a client where and when to reconnect.
type Hint struct {
	URL   string // the public URL of another gateway; empty means the URL that the client uses now
	Delay time.Duration
}

// Drain holds the options of MoveEndpoints. Its functions are called in the goroutine of MoveEndpoints.
type Drain struct {
	PerSecond int                            // the number of clients moved per second; 0 means MovesPerSecond
	Hint      func(u presence.UserID) string // optional; returns the public URL of another gateway for a user, or ""
	Progress  func(moved, left int)          // optional; called after each wave
}

// connectionMove tells an endpoint that the node is shutting down. The endpoint closes its connection and refuses new
// ones.
type connectionMove struct {
	stay bool   // keep the current connection for now, and only refuse new ones
	move *drain // the drain that counts this move; if nil, the client gets no hint
	hint Hint
}

// drain is the state of a running MoveEndpoints call.
type drain struct {
	Drain
	interval time.Duration   // the time between two waves
	size     int             // the number of endpoints in a full wave
	due      time.Time       // when the last client should be told to move; zero if the drain has no deadline
	pending  []*endpoint     // the endpoints whose clients have not been told to move
	moving   []movedEndpoint // the endpoints whose clients are in transit, oldest first
	moved    atomic.Int64
}

// movedEndpoint is an endpoint whose client may not have reached its new gateway yet.
type movedEndpoint struct {
	*endpoint
	since time.Time
}

// MoveEndpoints refuses new endpoints and tells all clients, in waves, to connect elsewhere. It returns when no
// connection is left or ctx ends.
func (g *Gateway) MoveEndpoints(ctx context.Context, d Drain) (moved int, err error) {
	m := newMoves(d)
	if deadline, ok := ctx.Deadline(); ok {
		m.due = deadline.Add(-time.Until(deadline) / 5) // the reserve is for late waves, and for connections to close
	}
	m.pending = g.endpoints.refuse()
	for _, e := range m.pending {
		e.mailbox.PostOwn(connectionMove{stay: true})
	}
	wave := time.NewTicker(m.interval)
	defer wave.Stop()
	for {
		select {
		case <-wave.C:
		case <-ctx.Done():
			return m.stopped(ctx, g.endpoints.connectedCount())
		}
		m.moving = g.endpoints.stillMoving(m.moving, time.Now().Add(-arrivalTime))
		m.wave(m.allowed())
		left := g.endpoints.connectedCount()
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

// allowed returns how many clients the next wave may move. Normally that is a full wave. If PerSecond/2 or more clients
// have not reached their new gateway yet, it is just enough to finish by m.due, or 0 if there is no deadline.
func (m *drain) allowed() int {
	if len(m.moving) < max(m.PerSecond/2, 1) {
		return m.size
	}
	if m.due.IsZero() {
		return 0
	}
	waves := int(time.Until(m.due) / m.interval)
	return min(len(m.pending)/max(waves, 1)+1, m.size)
}

// wave tells up to size endpoints to send their clients elsewhere.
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

// stillMoving filters list down to the endpoints that were moved after the given time and still exist. An endpoint ends
// once its client has connected to another gateway.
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
