package user

import (
	"slices"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/persistence/table/revocation"
	"rollcall/presence"
)

// A device in the background has no connection that a lock-out could close. So the owner ends its session.

// EndRevoked makes the users who may have been locked out since a device went to the background look at their sessions.
func (o *Owner) EndRevoked() {
	earliest := o.Now().Add(-presence.MaxBackground).UnixMilli()
	users := o.Node.Select(mailbox.Audience{Kind: mailbox.UserKind, Marks: backgroundMark})
	users = slices.DeleteFunc(users, func(m *mailbox.Mailbox) bool { return !cutoffOf(o.Env, m.Address().ID).Ends(earliest) })
	o.Node.Broadcast(users, tick{})
}

// cutoffOf returns from when on a user's sessions in the background are valid.
func cutoffOf(e *env.Env, u presence.UserID) revocation.Cutoff {
	return e.Revocations.ValidFrom(revocation.Background, revocation.Subject{User: u})
}

// endLockedOutDevices ends the sessions in the background of a user who has been deactivated or locked out since they began.
func (u *user) endLockedOutDevices(now time.Time) {
	r := &u.record
	var ended []presence.Element
	for _, e := range r.Kind(presence.KindSession) {
		if s, isSession := e.Value.(presence.Session); !isSession || !s.InBackground() || !e.Live(now) {
			continue
		}
		r.mailbox.Mark(backgroundMark)
		cause := online.Revoked
		if r.gone {
			cause = online.Deactivated
		} else if !cutoffOf(r.env, r.id).Ends(e.Stamp.Version.Millis()) {
			continue
		}
		tombstone := presence.Element{Key: e.Key, Stamp: order.Successor(e.Stamp), Expires: e.Expires}
		_, endpoint := e.Key.Split()
		why := &messages.Ending{Endpoint: endpoint, Cause: uint32(cause), At: now.UnixMilli()}
		u.sessions.noteEnd(endedSession{key: e.Key, stamp: tombstone.Stamp, ending: why})
		ended = append(ended, tombstone)
	}
	u.commitDerived(ended, now)
}
