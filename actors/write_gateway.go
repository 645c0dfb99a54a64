package actors

import (
	"context"
	"sync/atomic"
	"time"

	"rollcall/cluster"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// This file is the gateway's half of the ordering rule of package order. Every write to an actor goes
// through write or sendWrite. The owner's half is in write_owner.go.

const (
	// wakeMargin is the period after a stall in which arriving requests are still refused. The
	// kernel reports only the newest data of a socket, and a large request arrives only as it is read.
	wakeMargin = 250 * time.Millisecond
	// blindWakeMargin replaces wakeMargin where the system does not report when data arrived.
	blindWakeMargin = time.Second
)

// ErrStalled is returned for a write that waited in its socket while the process was paused.
var ErrStalled = messages.ErrMoved.With("the node was paused while this request waited, send it again")

var errTooOld = messages.ErrMoved.With("the time at which this request was sent is too long ago, send it again")

// ClusterTime returns the time by which writes are stamped: that of the member whose clock is ahead.
func (s *System) ClusterTime() time.Time { return s.latest(s.now()) }

// NewWrite stamps a write with the time of its request. It refuses a request that waited in its
// socket while the process was paused, because the client may have sent newer ones to other nodes.
func (s *System) NewWrite(r inbound.Request) (order.Write, error) {
	now, made := s.ClusterTime(), time.Now()
	age, known := r.Socket.Age()
	if age > 0 {
		age = max(age-time.Since(made), 0) // a pause within Age must not date the request before its arrival
	}
	margin := wakeMargin
	if !known {
		margin = blindWakeMargin
	}
	if r.Remote && s.stalls.endedAfter(made.Add(-age-margin)) {
		s.metrics.stalledWrites.Inc()
		return order.Write{}, ErrStalled
	}
	if !r.SentAt.IsZero() {
		if age = max(age, now.Sub(r.SentAt)); age > order.MaxAge {
			return order.Write{}, errTooOld
		}
	}
	version := order.VersionAt(now.Add(-age))
	if age == 0 {
		version = s.versions.unique(version)
	}
	w := order.NewWrite(presence.Stamp{Version: version, Node: s.seed}, made.Add(-age), !r.SentAt.IsZero())
	if r.Remote {
		w.Client = r.Socket
	}
	return w, nil
}

// ownWrite stamps a write that this process makes now.
func (s *System) ownWrite() order.Write {
	w, _ := s.NewWrite(inbound.Request{}) // only requests from the network are refused
	return w
}

// versionSequence keeps the versions of writes apart that arrive within one tick of the clock.
type versionSequence struct{ last atomic.Uint64 }

// unique returns v, or the version after the last one if that is as high. It follows a clock that
// has gone back by more than a millisecond.
func (q *versionSequence) unique(v presence.Version) presence.Version {
	for {
		last, next := presence.Version(q.last.Load()), v
		if v <= last && last.Millis()-v.Millis() <= 1 {
			next = last + 1
		}
		if q.last.CompareAndSwap(uint64(last), uint64(next)) {
			return next
		}
	}
}

// restamp returns the write to send again after an owner's status. It is false if the status is final.
func (s *System) restamp(w order.Write, status *messages.Status) (order.Write, bool) {
	if status.GetRestamp() == 0 {
		return w, false
	}
	fresh := s.ownWrite().Stamp.Version // taken first: a pause from here on makes the refusal late
	return w.Restamp(presence.Version(status.Restamp), fresh, time.Now())
}

// localVersion stamps a write for which this node is both gateway and owner. prepare validates the
// write and returns the version that it replaces.
func (s *System) localVersion(ctx context.Context, prepare func() (presence.Version, error)) (presence.Version, error) {
	w, err := s.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		return 0, err
	}
	old, err := prepare()
	if err != nil {
		return 0, err
	}
	stored := storedElement{
		stamp:      presence.Stamp{Version: old, Node: w.Stamp.Node}, // the version is stored without a node
		holdsWrite: func() bool { return false },                     // a local write is never sent twice
	}
	for {
		_, _, err := s.checkWrite(fromStamp(w.Stamp), stored)
		next, again := s.restamp(w, writeStatus(err))
		if !again {
			return w.Stamp.Version, err
		}
		w = next
	}
}

// writeAnswer is an actor's answer to a write.
type writeAnswer interface{ GetError() *messages.Status }

// writeRequest builds the message of a write. It is called again for each new stamp, in any goroutine.
type writeRequest func(*messages.WriteStamp) any

// write stamps a write by the request in ctx, sends it and waits for the answer.
func write[A writeAnswer](ctx context.Context, s *System, to cluster.Address, request writeRequest) (A, error) {
	w, err := s.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		var none A
		return none, err
	}
	return writeStamped[A](ctx, s, &w, to, request)
}

// writeStamped is write for a write that has its stamp. It leaves the final stamp in w.
func writeStamped[A writeAnswer](ctx context.Context, s *System, w *order.Write, to cluster.Address, request writeRequest) (A, error) {
	for {
		a, err := ask[A](ctx, s, to, request(fromStamp(w.Stamp)))
		if err != nil {
			return a, err
		}
		next, again := s.restamp(*w, a.GetError())
		if !again || ctx.Err() != nil {
			return a, a.GetError().Err()
		}
		*w = next
	}
}

// sendWrite is write for an actor, which must not wait. wanted reports whether the client still
// waits for the answer. Both wanted and done may run in any goroutine, and must not block.
func (s *System) sendWrite(w order.Write, to cluster.Address, request writeRequest, wanted func() bool, done func(any, error)) {
	s.node.Ask(to, request(fromStamp(w.Stamp)), RequestTimeout, func(a any, err error) {
		if answer, ok := a.(writeAnswer); ok {
			if next, again := s.restamp(w, answer.GetError()); again && wanted() {
				s.sendWrite(next, to, request, wanted, done)
				return
			}
		}
		done(a, err)
	})
}

func fromStamp(s presence.Stamp) *messages.WriteStamp {
	return &messages.WriteStamp{Version: uint64(s.Version), Node: s.Node}
}
