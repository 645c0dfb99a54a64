package actors

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// This file is the owner's half of the ordering rule of package order. Every write gets the stamp of
// its elements from checkWrite.

var errOvertaken = messages.ErrMoved.With("a newer write has overtaken this one, send it again if it is still wanted")

// refusedStamp is the error of a write that was refused for its stamp.
type refusedStamp struct{ offered presence.Version }

func (refusedStamp) Error() string { return errOvertaken.Error() }
func (refusedStamp) Unwrap() error { return errOvertaken }

// storedElement describes the element that a write would replace.
type storedElement struct {
	stamp presence.Stamp
	floor presence.Version // which the write's version must exceed too
	// holdsWrite reports whether the element already is as the write would leave it.
	holdsWrite func() bool
}

// checkWrite returns the stamp under which a write replaces an element, and reports whether the write
// has been applied before. A write without a stamp comes from a gateway of an earlier release, and
// counts as made now.
func (s *System) checkWrite(m *messages.WriteStamp, e storedElement) (at presence.Stamp, repeated bool, err error) {
	if m == nil {
		at = s.ownWrite().Stamp
		at.Version = max(at.Version, e.stamp.Version+1, e.floor+1)
		return at, false, nil
	}
	at = toStamp(m)
	verdict, offered := order.Check(at, e.stamp, e.floor, e.holdsWrite, s.now())
	if verdict == order.Refuse {
		s.metrics.overtakenWrites.Inc()
		return at, false, refusedStamp{offered}
	}
	return at, verdict == order.Repeat, nil
}

// checkWrite is System.checkWrite for an element of a user. No write from before the user's erasure
// is accepted.
func (r *record) checkWrite(m *messages.WriteStamp, e storedElement) (at presence.Stamp, repeated bool, err error) {
	e.floor = max(e.floor, r.Erased())
	at, repeated, err = r.user.sys.checkWrite(m, e)
	if err == nil {
		r.clock.Observe(at.Version)
	}
	return at, repeated, err
}

// writeStatus returns the status with which an error is answered, or nil for nil.
func writeStatus(err error) *messages.Status {
	if refused, ok := errors.AsType[refusedStamp](err); ok {
		status := messages.StatusOf(errOvertaken)
		status.Restamp = uint64(refused.offered)
		return status
	}
	if err == nil {
		return nil
	}
	return messages.StatusOf(persistence.ClientError(err))
}

func toStamp(m *messages.WriteStamp) presence.Stamp {
	return presence.Stamp{Version: presence.Version(m.GetVersion()), Node: m.GetNode()}
}

// sameContent reports whether two elements differ at most in their stamps.
func sameContent(a, b presence.Element) bool {
	a.Stamp = b.Stamp
	return proto.Equal(messages.FromElement(a), messages.FromElement(b))
}
