package user

import (
	"testing"

	"rollcall/presence"
)

func TestCombinedSessionKeepsTheLongerLease(t *testing.T) {
	session := func(expires int64) presence.Element {
		return presence.Element{Key: presence.SessionKey("desk"), Stamp: presence.Stamp{Version: 1}, Expires: expires, Value: presence.Session{Leased: true}}
	}
	for _, c := range []struct{ ours, theirs int64 }{{1000, 2000}, {2000, 1000}} {
		var r record
		r.Merge(session(c.ours))
		combined := r.combineSession(session(c.theirs))
		if e, _ := r.Get(presence.SessionKey("desk")); !combined || e.Expires != 2000 {
			t.Errorf("leases %+v: combined is %v and the expiry %d, want true and 2000", c, combined, e.Expires)
		}
	}
}
