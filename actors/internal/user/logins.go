package user

import (
	"slices"
	"time"

	"rollcall/presence"
)

const (
	// LoginWaitStep is the time by which a lease is extended while logins are queued.
	LoginWaitStep = 2 * time.Second
	// MaxLoginWait bounds the total time by which queued logins can extend a lease.
	MaxLoginWait = time.Minute
	// LoginQueueMemory is how long an owner assumes that logins are still queued. An expected client
	// comes back within that time, even if it first spends its 15 s for a handshake on a node that does not answer.
	LoginQueueMemory = 20 * time.Second
)

// loginWait is the time for which queued logins have extended one session's lease, in unix ms.
type loginWait struct {
	session      presence.Key
	since, until int64
}

// awaitLogins extends expired leases while gateways keep logins waiting. The device may be waiting to reconnect, and
// announcing Offline and then its return would add two fan-outs to the overload. Any other change of a lease ends its
// wait, so that each loss of a connection gets the whole MaxLoginWait.
func (d *devices) awaitLogins(now time.Time) {
	if now.Sub(time.UnixMilli(d.grace.loginsQueuedAt.Load())).Abs() >= LoginQueueMemory {
		d.waits = nil
		return
	}
	if d.waits != nil {
		*d.waits = slices.DeleteFunc(*d.waits, func(w loginWait) bool {
			e, _ := d.record.Get(w.session)
			return e.Value == nil || e.Expires != w.until
		})
	}
	for _, e := range d.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); !ok || !s.Leased || e.Live(now) {
			continue
		}
		if w := d.loginWaitOf(e.Key, now); now.Sub(time.UnixMilli(w.since)) < MaxLoginWait {
			w.until = now.Add(LoginWaitStep).UnixMilli()
			d.record.GraceLease(e.Key, w.until)
		}
	}
}

// loginWaitOf returns the session's wait, which begins now if there is none.
func (d *devices) loginWaitOf(session presence.Key, now time.Time) *loginWait {
	if d.waits == nil {
		d.waits = &[]loginWait{}
	}
	i := slices.IndexFunc(*d.waits, func(w loginWait) bool { return w.session == session })
	if i < 0 {
		i = len(*d.waits)
		*d.waits = append(*d.waits, loginWait{session: session, since: now.UnixMilli()})
	}
	return &(*d.waits)[i]
}
