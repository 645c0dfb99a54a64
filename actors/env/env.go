// Package env holds the services that all actors of a node share, and the times on which gateways and owners must
// agree. It keeps no state of any user or endpoint.
package env

import (
	"rollcall/directory"

	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"rollcall/cluster"
	"rollcall/cluster/clock"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/internal/tracing"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/persistence/table/policy"
	"rollcall/persistence/table/records"
	"rollcall/persistence/table/revocation"
	"rollcall/presence"
)

// RequestTimeout bounds a request whose context has no deadline of its own.
const RequestTimeout = 5 * time.Second

// PingEvery is the longest interval between two messages from the node, as announced to clients.
const PingEvery = 25 * time.Second

// WatchLease is how long an endpoint's stored watch list outlives its last renewal.
const WatchLease = 24 * time.Hour

// RenewListEvery is the interval at which a connected endpoint renews its stored watch list.
const RenewListEvery = 6 * time.Hour

// RegisterAgainWithin is how soon a gateway's endpoints register with a new owner when there is no backlog.
const RegisterAgainWithin = 500 * time.Millisecond

// ControlTime is the timeout of a request that is addressed to a node and not to an actor.
const ControlTime = 5 * time.Second

// Env is one node's set of shared services. Its fields do not change once the node has started.
type Env struct {
	Node        *cluster.Node
	Seed        uint64 // this node's number in write stamps, which breaks ties between writes with the same time
	Log         *slog.Logger
	Wheel       *wheel.Wheel
	Now         func() time.Time
	Latest      func(now time.Time) time.Time // returns the time of the member whose clock is furthest ahead
	Tracer      *tracing.Tracer
	Panics      *logging.Panics
	Tables      *table.Table
	Policies    *policy.Policies
	Past        *records.Past
	Restores    *records.Restores
	Revocations *revocation.Revocations
	Stalls      Stalls
	Metrics     Metrics

	directories atomic.Pointer[func(presence.TenantID) *directory.Snapshot]
}

// UseDirectory sets the source of the tenants' directories, which must not block. Call it before any user is active.
func (e *Env) UseDirectory(of func(presence.TenantID) *directory.Snapshot) { e.directories.Store(&of) }

var noDirectory = directory.New(presence.TenantID{}, false)

// Directory returns a tenant's current directory, which is empty if it is off.
func (e *Env) Directory(t presence.TenantID) *directory.Snapshot {
	if of := e.directories.Load(); of != nil {
		return (*of)(t)
	}
	return noDirectory
}

// IsMember reports whether the process with the given name is a current member of the cluster.
func (e *Env) IsMember(name string) bool {
	if name == e.Node.Name {
		return true
	}
	m, ok := e.Node.Table().Member(topology.NodeOf(name))
	return ok && m.HasName(name)
}

// HidesMutually reports whether the viewer is a person whose tenant has mutual hiding.
func (e *Env) HidesMutually(viewer presence.UserID) bool {
	return e.Policies.Of(viewer.Tenant).Rules.Mutual && !viewer.Application()
}

// retries bounds the attempts of a request that fails because its user has just moved to another node.
const retries = 3

// Ask sends a request that is safe to repeat and waits for its answer.
func Ask[A any](ctx context.Context, e *Env, to mailbox.Address, msg any) (A, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	var none A
	for try := 1; ; try++ {
		a, err := e.Node.Request(ctx, to, msg)
		if errors.Is(err, messages.ErrMoved) && try < retries {
			continue
		}
		// ctx ends at its deadline or when the client disconnects. Both are reported as a timeout.
		if err != nil && ctx.Err() != nil {
			return none, messages.ErrTimeout
		}
		if err != nil {
			return none, err
		}
		answer, ok := a.(A)
		if !ok {
			return none, messages.ErrInternal
		}
		return answer, nil
	}
}

func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, RequestTimeout)
}

const (
	// StallTime is the gap between two firings of the Stalls timer that counts as a stall: the process was stopped or
	// starved of CPU, and other nodes may have taken over its users.
	StallTime = time.Second
)

// Stalls counts how often this process was stopped or starved of CPU. A timer looks for such stalls, but Count also
// checks for itself. So a caller that runs right after a stall, before the timer, does not act on stale state.
type Stalls struct {
	timers   *wheel.Wheel
	begun    time.Time
	timer    wheel.Timer
	Detector clock.PauseDetector
	Total    atomic.Uint32 // the stalls noticed so far; use Count, which also checks for a new one
}

// Start begins to watch for stalls. onStall is called once per stall, before Count includes that stall.
func (s *Stalls) Start(w *wheel.Wheel, now time.Time, onStall func()) {
	s.timers, s.begun = w, time.Now()
	s.Detector.Limit, s.Detector.OnPause = StallTime, func() {
		onStall()
		s.Total.Add(1)
	}
	s.timer.Target = s
	w.Schedule(&s.timer, wheel.Next(now, wheel.Beat))
}

// Fire implements wheel.Target.
func (s *Stalls) Fire(_ *wheel.Timer, now time.Time) {
	s.timers.Schedule(&s.timer, wheel.Next(now, wheel.Beat))
	s.Count()
	s.Detector.Beat(time.Since(s.begun))
}

// Close stops the timer.
func (s *Stalls) Close() { s.timers.Stop(&s.timer) }

// Count returns the number of stalls so far, including one that has only just ended.
func (s *Stalls) Count() uint32 {
	s.Detector.Check(time.Since(s.begun))
	return s.Total.Load()
}

// EndedAfter reports whether the last stall ended after t.
func (s *Stalls) EndedAfter(t time.Time) bool {
	s.Count()
	return s.Detector.EndedAfter(t.Sub(s.begun))
}
