package actors

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/actors/internal/user"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// A user that fails to load is retried at intervals, without spinning or delaying Close. Its watcher gets the state in
// the end.
func TestFailingLoadIsRetriedAtIntervals(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		d := w.connect(bob, "phone")
		synctest.Wait()
		s.set("load", persistence.ErrOverloaded)
		d.add(alice)
		if _, err := w.Read(t.Context(), bob, carol); err == nil {
			t.Error("a user that cannot be loaded was read")
		}
		wait(30 * time.Second)
		if n := s.count("load"); n > 200 {
			t.Errorf("%d loads in half a minute", n)
		}
		s.set("load", nil)
		wait(endpoint.WaveTimeout << endpoint.MaxBackoff)
		d.wants(alice, presence.Offline, presence.ActOffline)
		w.publish(alice, w.busy())
		d.wants(alice, presence.Busy, presence.ActInACall)
		s.set("load", persistence.ErrOverloaded) // Close must not wait for it
		if _, err := w.Read(t.Context(), bob, dave); err == nil {
			t.Error("a user that cannot be loaded was read")
		}
	})
}

// A store that refuses all writes does not make a fading user spin. The fade is announced once the store works again.
func TestRefusedFadeIsRetriedAtIntervals(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		d := w.connect(bob, "phone")
		d.add(alice)
		w.publish(alice, w.available())
		synctest.Wait()
		s.set("commit", persistence.ErrStorageLow)
		wait(6 * time.Minute)
		if n := s.count("commit"); n == 0 || n > 100 {
			t.Errorf("%d commits in the minute after the fade", n)
		}
		d.wants(alice, presence.Available, presence.ActAvailable)
		s.set("commit", nil)
		wait(5 * time.Second)
		d.wants(alice, presence.AvailableIdle, presence.ActInactive)
	})
}

// Also the very first publish of a user is seen by nobody before it is stored,
// and never if it is not.
func TestFirstPublishIsUnseenBeforeItIsCommitted(t *testing.T) {
	for name, refusal := range map[string]error{"stored": nil, "failed": persistence.ErrStorageLow} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, m *memoryStore) {
				s := refusing(w, m)
				d := w.connect(bob, "phone")
				synctest.Wait()
				s.hold("commit")
				answered := make(chan error, 1)
				go func() {
					_, err := w.System.Publish(t.Context(), alice, w.busy())
					answered <- err
				}()
				synctest.Wait()
				if got := w.read(bob, alice).State.Availability; got != presence.Offline {
					t.Errorf("a reader sees %v before the commit", got)
				}
				d.add(alice)
				d.wants(alice, presence.Offline, presence.ActOffline)
				s.set("commit", refusal)
				s.release()
				if err := <-answered; (err == nil) != (refusal == nil) {
					t.Errorf("answered %v", err)
				}
				if refusal == nil {
					d.wants(alice, presence.Busy, presence.ActInACall)
				} else {
					d.wants(alice, presence.Offline, presence.ActOffline)
				}
			})
		})
	}
}

// A block stays in force for reads and new watches until its removal is stored.
func TestUnblockIsUnseenBeforeItIsCommitted(t *testing.T) {
	for name, refusal := range map[string]error{"stored": nil, "failed": persistence.ErrStorageLow} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, m *memoryStore) {
				s := refusing(w, m)
				w.fast(home)
				w.publish(alice, w.busy())
				w.publish(alice, block(bob, true))
				d := w.connect(bob, "phone")
				synctest.Wait()
				s.hold("commit")
				for i := range 2 { // the second joins the write that waits
					go func() { _, _ = w.System.Publish(t.Context(), alice, block(bob, i == 1)) }()
					synctest.Wait()
					go func() { _, _ = w.System.Publish(t.Context(), alice, block(bob, false)) }()
					synctest.Wait()
				}
				if got := w.read(bob, alice).State.Availability; got != presence.Offline {
					t.Errorf("bob reads %v while he is blocked", got)
				}
				d.add(alice)
				d.wants(alice, presence.Offline, presence.ActOffline)
				s.set("commit", refusal)
				s.release()
				synctest.Wait()
				if refusal == nil {
					d.wants(alice, presence.Busy, presence.ActInACall)
				} else {
					d.wants(alice, presence.Offline, presence.ActOffline)
				}
				s.set("commit", nil)
				w.publish(alice, block(bob, true))
				d.wants(alice, presence.Offline, presence.ActOffline)
				w.publish(alice, block(bob, false))
				d.wants(alice, presence.Busy, presence.ActInACall)
			})
		})
	}
}

// While a user is reloading with a full queue, a policy change still takes effect and the store's answers still arrive.
func TestReloadWithAFullQueueLosesNoPolicyChangeOrStoreAnswer(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		outsider := w.connect(dave, "phone")
		outsider.add(alice)
		w.publish(alice, w.busy())
		outsider.wants(alice, presence.Busy, presence.ActInACall)
		phone := w.connect(alice, "phone")
		synctest.Wait()
		s.hold("load watch")
		watched := make(chan error, 1)
		go func() {
			_, err := phone.link.WatchWait(t.Context(), WatchChange{Add: []presence.UserID{carol}})
			watched <- err
		}()
		synctest.Wait()
		lists := s.held
		s.held = nil
		s.hold("load")
		s.set("commit", persistence.ErrStorageLow)
		if _, err := w.System.Publish(t.Context(), alice, w.away()); err == nil {
			t.Fatal("a publish that the store refused was answered")
		}
		s.set("commit", nil)
		for range user.MaxWaiting + 10 {
			w.node.Ask(userAddress(alice), &messages.Read{Viewer: messages.FromUser(bob)}, time.Minute, func(any, error) {})
		}
		synctest.Wait()
		private := presence.DefaultPolicy(home)
		private.Privacy = true
		if _, err := w.SetPolicy(t.Context(), private); err != nil {
			t.Fatal(err)
		}
		s.mu.Lock()
		s.holding["load watch"] = false
		s.mu.Unlock()
		for _, answer := range lists {
			answer()
		}
		synctest.Wait()
		s.release()
		synctest.Wait()
		outsider.wants(alice, presence.PresenceUnknown, presence.ActPresenceUnknown)
		if err := <-watched; err != nil {
			t.Errorf("the watch was answered %v", err)
		}
	})
}

// More endpoints wait for a publisher to load than its queue holds. All get its state, including those whose
// registration was dropped.
func TestAllWatchersOfALoadingUserGetItsState(t *testing.T) {
	testkit.Slow(t)
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		const crowd = max(user.MaxWaiting, endpoint.RelaySize) + 50
		devices := make([]*device, crowd)
		for i := range devices {
			devices[i] = w.connect(userAt(home, fmt.Sprint("viewer", i)), "phone")
		}
		synctest.Wait()
		s.hold("load")
		for _, d := range devices {
			if err := d.link.Watch(1, WatchChange{Add: []presence.UserID{alice}}); err != nil {
				t.Fatal(err)
			}
		}
		wait(10 * time.Millisecond)
		s.release()
		wait(5 * time.Second)
		missing := 0
		for _, d := range devices {
			if _, v := d.get(alice); v == 0 {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("%d endpoints never got the state", missing)
		}
		w.publish(alice, w.busy()) // one fan-out in several parts
		for _, d := range devices {
			d.wants(alice, presence.Busy, presence.ActInACall)
		}
	})
}

// A viewer who is blocked in the same commit that changes the state does not get that state.
func TestBlockHidesAChangeInTheSameCommit(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.fast(home)
		var g stranger
		u := alice
		w.join(&g)
		w.register(u, bob, "n2#1", 1)
		w.publish(u, w.away())
		p := w.busy()
		p.Mutations = append(p.Mutations, block(bob, true).Mutations...)
		w.publish(u, p)
		p = w.available()
		p.Mutations = append(p.Mutations, block(bob, false).Mutations...)
		w.publish(u, p)
		synctest.Wait()
		g.mu.Lock()
		defer g.mu.Unlock()
		// The last comes twice: as what bob may see again, and as a change.
		want := []presence.Availability{presence.Offline, presence.Away, presence.Offline, presence.Available, presence.Available}
		if !slices.Equal(g.shown, want) {
			t.Errorf("bob's gateway was told %v, want %v", g.shown, want)
		}
	})
}

// The latency of a publish is recorded even if it joins a commit that a timer started.
func TestLatencyOfAPublishThatJoinsATimersWrite(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		w.fast(home)
		d := w.connect(bob, "phone")
		d.add(alice)
		phone := w.connect(alice, "phone")
		phone.publishSession(1, presence.Available, presence.ActAvailable)
		synctest.Wait()
		before := w.metric("rollcall_publish_ack_seconds")
		s.hold("commit")
		first := w.busy()
		first.Received = time.Unix(0, 0)
		w.node.Ask(userAddress(alice), message(first, write.Origin{}), time.Minute, func(any, error) {})
		phone.link.Closed()
		wait(20 * time.Second)
		if err := w.node.Tell(userAddress(alice), cluster.Idle{}); err != nil { // stores the session's end
			t.Fatal(err)
		}
		second := w.away()
		w.node.Ask(userAddress(alice), message(second, write.Origin{}), time.Minute, func(any, error) {})
		synctest.Wait()
		s.release()
		wait(3 * time.Second)
		d.wants(alice, presence.Away, presence.ActAway)
		if n := w.metric("rollcall_publish_ack_seconds") - before; n != 1 {
			t.Errorf("%v samples, want that of the second publish", n)
		}
	})
}

// A publish that repeats what is still being stored is answered with it, not
// before, and refused with it.
func TestRepeatedPublishWaitsForTheCommit(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		w.fast(home)
		w.publish(alice, w.away())
		s.hold("commit")
		answers := make(chan error, 2)
		p := w.busy()
		for range 2 {
			go func() {
				_, err := w.System.Publish(t.Context(), alice, p)
				answers <- err
			}()
			synctest.Wait()
		}
		if len(answers) != 0 {
			t.Fatalf("answered %v before the commit", <-answers)
		}
		s.set("commit", persistence.ErrStorageLow)
		s.release()
		for range 2 {
			if err := <-answers; !errors.Is(err, messages.ErrStorageLow) {
				t.Errorf("answered %v", err)
			}
		}
	})
}

// A call ended while the user had no active actor. The first reader gets the current state, once.
func TestFirstReadAfterLoadingIsCurrent(t *testing.T) {
	testkit.Slow(t)
	ticking(t, lifeTick, func(t *testing.T, w *world, m *memoryStore) {
		m.stores(t, alice, w.busy())
		m.stores(t, carol, w.busy())
		wait(10 * time.Hour)
		first := w.read(bob, alice)
		if first.State.Availability != presence.Offline {
			t.Errorf("the first read says %v/%v", first.State.Availability, first.State.Activity)
		}
		if again := w.read(bob, alice); again != first {
			t.Errorf("first %+v, then %+v", first, again)
		}
		d := w.connect(bob, "phone")
		d.add(carol)
		wait(time.Second)
		d.wants(carol, presence.Offline, presence.ActOffline)
		if _, items, _ := d.count(); items != 1 {
			t.Errorf("the watcher was told %v", d.history)
		}
	})
}

// The first read is also current if the process was stopped for hours with the user in memory.
func TestFirstReadAfterAStallIsCurrent(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(bob, "phone")
		d.add(alice)
		w.publish(alice, w.busy())
		d.wants(alice, presence.Busy, presence.ActInACall)
		w.clock.moved = 10 * time.Hour // before any timer has fired
		w.env.Stalls.Total.Add(1)
		if s := w.read(carol, alice).State; s.Availability != presence.Offline {
			t.Errorf("the first read says %v/%v", s.Availability, s.Activity)
		}
		wait(time.Second)
		d.wants(alice, presence.Offline, presence.ActOffline)
	})
}

// stores puts a publish directly into the store, as a dead owner would have left it.
func (m *memoryStore) stores(t *testing.T, u presence.UserID, p Publish) {
	t.Helper()
	now := time.Now()
	var r presence.Record
	at := presence.Stamp{Version: presence.Version(now.UnixMilli() << 16), Node: 1}
	if _, err := r.Apply(p.Mutations, at, now); err != nil {
		t.Fatal(err)
	}
	state, next := presence.Aggregate(&r, now, presence.DefaultRules)
	m.users[u] = persistence.Loaded{Record: r, State: state, Version: at.Version, Wake: next, Found: true}
}
