package actors

import (
	"errors"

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

// checkWrite returns the stamp under which a write replaces an element with the stamp stored, and
// reports whether the write has been applied before. The write's version must also exceed floor.
// A write without a stamp comes from a gateway of an earlier release, and counts as made now.
func (s *System) checkWrite(m *messages.WriteStamp, stored presence.Stamp, floor presence.Version) (at presence.Stamp, repeated bool, err error) {
	if m == nil {
		at = s.ownWrite().Stamp
		at.Version = max(at.Version, stored.Version+1, floor+1)
		return at, false, nil
	}
	at = toStamp(m)
	verdict, offered := order.Check(at, stored, floor, s.now())
	if verdict == order.Refuse {
		s.metrics.overtakenWrites.Inc()
		return at, false, refusedStamp{offered}
	}
	return at, verdict == order.Repeat, nil
}

// checkWrite is System.checkWrite for an element of a user. No write from before the user's erasure
// is accepted.
func (r *record) checkWrite(m *messages.WriteStamp, stored presence.Stamp, floor presence.Version) (at presence.Stamp, repeated bool, err error) {
	at, repeated, err = r.user.sys.checkWrite(m, stored, max(floor, r.Erased()))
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
