package endpoint_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/actors/trouter"
	"rollcall/messages"
	"rollcall/presence"
)

// goQuiet returns once the device has been freed from its pings.
func goQuiet(t *testing.T, d *Device) {
	t.Helper()
	d.SayQuiet(true)
	Wait(online.AnswerTime)
	d.SayQuiet(true)
	if d.LastPong() < online.QuietTime {
		t.Fatalf("the pong has pingAfter %s", d.LastPong())
	}
}

func shows(d *Device, u presence.UserID) presence.Availability {
	s, _ := d.Get(u)
	return s.Availability
}

func TestAQuietClientGetsTheNewestStateWithEachHeartbeat(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		alice, bob := w.Connect(Alice, "desk"), w.Connect(Bob, "tab")
		alice.Session(presence.Web, presence.Available, presence.ActAvailable)
		bob.Add(Alice)
		goQuiet(t, bob)
		batches, _, _ := bob.Count()
		pings := bob.Pinged()

		alice.Session(presence.Web, presence.Busy, presence.ActBusy)
		Wait(10 * time.Second)
		alice.Session(presence.Web, presence.Away, presence.ActAway)
		Wait(14 * time.Second)
		if now, _, _ := bob.Count(); now != batches || bob.Pinged() != pings {
			t.Errorf("%d batches and %d pings before the heartbeat", now-batches, bob.Pinged()-pings)
		}

		Wait(2 * time.Second)
		if now, _, _ := bob.Count(); now != batches+1 || shows(bob, Alice) != presence.Away || bob.Pinged() != pings+1 {
			t.Errorf("the heartbeat has brought %d batches and %v", now-batches, shows(bob, Alice))
		}
		bob.NeverSaw(presence.Busy)
		if bob.Muted() {
			t.Error("the connection stays muted")
		}
	})
}

func TestAClientThatLooksAgainIsCurrentAtOnce(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		alice, bob := w.Connect(Alice, "desk"), w.Connect(Bob, "tab")
		bob.Add(Alice)
		goQuiet(t, bob)
		alice.Session(presence.Web, presence.Busy, presence.ActBusy)
		Wait(5 * time.Second)

		bob.SayQuiet(false)
		if shows(bob, Alice) != presence.Busy || bob.LastPong() != 0 {
			t.Errorf("it shows %v, and need not ping for %s", shows(bob, Alice), bob.LastPong())
		}
		alice.Session(presence.Web, presence.Away, presence.ActAway)
		Wait(time.Millisecond)
		if shows(bob, Alice) != presence.Away {
			t.Error("the next change is held too")
		}
	})
}

func TestAQuietClientGetsFirstStatesAtOnce(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		w.MustPublish(Alice, w.Busy())
		bob := w.Connect(Bob, "tab")
		goQuiet(t, bob)
		bob.Add(Alice)
		Wait(time.Millisecond)
		if shows(bob, Alice) != presence.Busy {
			t.Errorf("it shows %v", shows(bob, Alice))
		}
	})
}

func TestHeldUpdatesOverflowNoQueue(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		people := make([]presence.UserID, 600)
		for i := range people {
			people[i] = presence.UserID{Tenant: Bob.Tenant, MRI: fmt.Sprintf("8:orgid:00000000-0000-4000-8000-%012d", i)}
		}
		bob := w.Connect(Bob, "tab")
		bob.Add(people...)
		Wait(5 * time.Second)
		goQuiet(t, bob)
		_, before, _ := bob.Count()
		for _, u := range people {
			w.MustPublish(u, Put(presence.NoteKey, presence.Note{Content: strings.Repeat("x", 100)}, time.Time{}))
			Wait(time.Millisecond)
		}
		Wait(online.QuietTime)
		if _, items, stale := bob.Count(); items != before+len(people) || stale != 0 || w.Metric("rollcall_resyncs_total") != 0 {
			t.Errorf("%d new states, %d repeated ones, %v resyncs", items-before, stale, w.Metric("rollcall_resyncs_total"))
		}
	})
}

func TestAQuietDeviceStaysOnlineUntilItMissesAHeartbeat(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		alice, bob := w.Connect(Alice, "tab"), w.Connect(Bob, "desk")
		alice.Session(presence.Web, presence.Busy, presence.ActBusy)
		bob.Add(Alice)
		Wait(time.Second)
		bob.Forget()
		goQuiet(t, alice)
		Wait(4*online.QuietTime + 2*time.Second)
		bob.NeverSaw(presence.Offline)

		alice.SetDeaf(true)
		silent := time.Since(alice.LastHeard())
		Wait(35*time.Second - silent)
		if alice.LastPong() != 0 {
			t.Error("a client that the node does not hear is not told to ping")
		}
		Wait(19 * time.Second)
		bob.NeverSaw(presence.Offline)
		Wait(2 * time.Second)
		if shows(bob, Alice) != presence.Offline {
			t.Errorf("after 56 s of silence it is %v", shows(bob, Alice))
		}
	})
}

func TestAQuietDeviceMustPingUntilItsOwnerKnows(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
		alice := w.Connect(Alice, "tab")
		alice.Session(presence.Web, presence.Busy, presence.ActBusy)
		Wait(5 * time.Second)
		store := Refusing(w, m)
		store.Set("commit", messages.ErrTooFew)
		alice.SayQuiet(true)
		Wait(5 * time.Second)
		alice.SayQuiet(true)
		if alice.LastPong() != 0 {
			t.Error("it need not ping, although the statement is not stored")
		}

		store.Set("commit", nil)
		Wait(10 * time.Second)
		alice.SayQuiet(true)
		if alice.LastPong() == 0 {
			t.Error("it must still ping")
		}
	})
}

func TestTheNodeDoesNotPingAClientThatPingsAsItWasTold(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		policy := presence.DefaultPolicy(Alice.Tenant)
		policy.Grace = 30 * time.Second
		w.PutPolicy(policy)
		alice := w.Connect(Alice, "tab")
		for range 8 {
			Wait(15 * time.Second)
			alice.Speak()
		}
		if alice.Pinged() != 0 {
			t.Errorf("%d pings", alice.Pinged())
		}
	})
}

func TestFirstStatesBehindAFullWindowAreNotHeld(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		bob := w.Connect(Bob, "tab")
		goQuiet(t, bob)
		bob.Lag = time.Second
		var last presence.UserID
		for i := range trouter.MaxWindow + 1 {
			last = UserAt(Bob.Tenant, fmt.Sprint("u", i))
			bob.Add(last)
			Wait(10 * time.Millisecond)
		}
		Wait(2 * time.Second)
		if _, version := bob.Get(last); version == 0 {
			t.Error("the last first state waits for the heartbeat")
		}
	})
}

func TestAQuietClientThatPingsKeepsItsStoredList(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
		bob := w.Connect(Bob, "tab")
		bob.Add(Alice)
		for range (env.RenewListEvery + time.Minute) / (15 * time.Second) {
			bob.SayQuiet(true)
			Wait(15 * time.Second)
		}
		list := make(chan presence.Element, 1)
		m.LoadWatch(Bob, "tab", func(e presence.Element, _ bool, _ error) { list <- e })
		if left := time.UnixMilli((<-list).Expires).Sub(w.Clock.Now()); left < env.WatchLease-time.Hour {
			t.Errorf("the list expires in %s", left)
		}
	})
}

// A proxy may close only the node's side, and a node that is cut off closes in vain. The client finds that out when its
// heartbeat does not come.
func TestTheGraceOfAQuietDeviceThatIsDroppedBeginsWhenItCanKnow(t *testing.T) {
	const later, atOnce = 35 * time.Second, 15 * time.Second
	for cause, lasts := range map[online.Cause]time.Duration{
		online.Dropped: later, online.NodeShutdown: later, online.NodePaused: later, online.Slow: later, online.TokenExpired: later,
		online.Closed: atOnce, online.Revoked: atOnce,
	} {
		Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
			alice, bob := w.Connect(Alice, "tab"), w.Connect(Bob, "desk")
			alice.Session(presence.Web, presence.Busy, presence.ActBusy)
			bob.Add(Alice)
			Wait(time.Second)
			bob.Forget()
			goQuiet(t, alice)
			alice.Speak()
			Wait(5 * time.Second)

			alice.Link.ClosedBecause(cause)
			Wait(lasts - time.Second)
			bob.NeverSaw(presence.Offline)
			Wait(2 * time.Second)
			if shows(bob, Alice) != presence.Offline {
				t.Errorf("%v: after %s it is %v", cause, lasts, shows(bob, Alice))
			}
		})
	}
}
