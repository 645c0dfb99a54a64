package presence

import (
	"testing"
	"time"
)

// seen returns the state that others see, and records it as the previous state.
func (u *user) seen() State {
	u.t.Helper()
	u.last, _ = AggregateAfter(&u.rec, u.now, DefaultRules, u.last)
	return u.last.Seen(Full)
}

// An offline user was last seen at the last use of a device. A user who appears offline looks the same, whatever the
// devices do, even after they disconnect.
func TestLastSeen(t *testing.T) {
	left, hides := newUser(t), newUser(t)
	for _, u := range []*user{left, hides} {
		u.must(u.client("1", "Available/Available", Desktop))
		if got := u.seen(); got.Availability != Available || got.LastActive != u.now.UnixMilli() {
			t.Fatalf("shown %+v", got)
		}
		u.pass(time.Minute)
	}
	used := left.now.Add(-time.Minute).UnixMilli()
	left.must(Mutation{Op: Clear, Key: SessionKey("1")})
	hides.must(Mutation{Op: Put, Key: PreferredKey, Value: Preferred{Availability: Offline, Activity: ActOffWork}})
	for range 5 {
		if a, b := left.seen(), hides.seen(); a != b || a.Availability != Offline || a.LastActive != used {
			t.Fatalf("who left is shown as %+v, who hides as %+v, both were last active at %d", a, b, used)
		}
		left.pass(time.Minute)
		hides.pass(time.Minute)
		hides.must(Mutation{Op: Touch, Key: SessionKey("1")})
	}
	hides.must(Mutation{Op: Clear, Key: SessionKey("1")})
	hides.must(Mutation{Op: Clear, Key: PreferredKey})
	if got := hides.seen(); got.LastActive != used {
		t.Errorf("last seen at %d after the devices of somebody hidden have gone, want %d", got.LastActive, used)
	}
}

// A user who hides the "last seen" time never shows it, online or offline.
func TestLastSeenIsHidden(t *testing.T) {
	u := newUser(t)
	u.must(u.client("1", "Away/Away", Desktop))
	shown := u.seen()
	u.must(Mutation{Op: Put, Key: LastSeenKey, Value: Block{}})
	if got := u.seen(); got.LastActive != 0 || !got.Visible(shown) {
		t.Errorf("away and hidden: %+v", got)
	}
	u.must(Mutation{Op: Clear, Key: SessionKey("1")})
	if got := u.seen(); got.Availability != Offline || got.LastActive != 0 {
		t.Errorf("offline and hidden: %+v", got)
	}
	u.must(Mutation{Op: Clear, Key: LastSeenKey})
	if got := u.seen(); got.LastActive != 0 {
		t.Errorf("shown again, of before: %+v", got)
	}
}

// Activity that is only assumed after a restart must not count as last seen.
func TestAssumedActivityIsNotShownAsLastSeen(t *testing.T) {
	u := newUser(t)
	m := u.client("1", "Available/Available", Desktop)
	s := m.Value.(Session)
	s.Leased = true
	m.Value = s
	u.must(m)
	shown := u.seen()
	u.pass(3 * time.Hour)
	u.rec.GraceLeases(u.now.Add(time.Minute).UnixMilli())
	u.rec.GraceActivity(shown, u.now, u.now.Add(time.Minute).UnixMilli(), DefaultRules.IdleAfter)
	if got := u.seen(); got.Availability != Available || got.LastActive != shown.LastActive {
		t.Fatalf("after a restart: %+v", got)
	}
	u.pass(2 * time.Minute)
	if got := u.seen(); got.Availability != Offline || got.LastActive != shown.LastActive {
		t.Errorf("last seen at %d, want %d", got.LastActive, shown.LastActive)
	}
}
