package actors

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// stranger is a link to another gateway that records the messages sent over it.
type stranger struct {
	mu    sync.Mutex
	shown []presence.Availability
}

func (g *stranger) Notify(_ string, n *messages.Notify) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(n.Endpoints) == 0 { // an alert has no state
		return nil
	}
	var s messages.State
	if err := s.UnmarshalVT(n.State); err != nil {
		return err
	}
	g.shown = append(g.shown, messages.ToState(&s).Availability)
	return nil
}
func (g *stranger) Send(string, *messages.Routed) error   { return nil }
func (g *stranger) Return(string, *messages.Routed) error { return nil }

// join adds a gateway n2#1, which owns no user.
func (w *world) join(g *stranger) {
	w.Cluster().Connect(g)
	w.Cluster().SetMembers([]topology.Member{self("n1"), {ID: "n2", Incarnation: 1, Addr: "n2:1", Roles: topology.Gateway}})
}

// A slow client gets all states even if their long notes do not fit into its queue together, because the waves shrink.
func TestLongNotesReachASlowClient(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.fast(home)
		var users []presence.UserID
		for i := range 150 {
			u := userAt(home, fmt.Sprint("u", i))
			users = append(users, u)
			w.publish(u, put(presence.NoteKey, presence.Note{Content: strings.Repeat("\U0001F642", 280)}, time.Time{}))
		}
		d := w.connect(bob, "phone")
		d.mu.Lock()
		d.lag = 200 * time.Millisecond
		d.mu.Unlock()
		d.add(users...)
		wait(30 * time.Second)
		missing := 0
		for _, u := range users {
			if _, v := d.get(u); v == 0 {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("%d of %d users were never shown", missing, len(users))
		}
		if w.metric("rollcall_resyncs_total") == 0 {
			t.Error("the queue never overflowed: this test shows nothing")
		}
	})
}

// If the queue is too small for a single state, the client gets nothing, but the endpoint does not spin.
func TestQueueTooSmallForOneStateDoesNotSpin(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.gateway.Limits.QueueBytes = 10
		d := w.connect(bob, "phone")
		d.add(alice)
		wait(30 * time.Second)
		if n := w.metric("rollcall_resyncs_total"); n == 0 || n > 50 {
			t.Errorf("%v resyncs in half a minute", n)
		}
	})
}

// wakeful is a connection that never falls silent.
type wakeful struct {
	sink
	w *world
}

func (c *wakeful) LastHeard() time.Time { return c.w.clock.now() }

// A list stays as long as its endpoint is connected, not just for one lease.
func TestConnectedEndpointRenewsItsList(t *testing.T) {
	w := start(t)
	conn := &wakeful{w: w}
	l, err := w.Attach(t.Context(), Attach{Key: EndpointKey{User: bob, ID: "phone"}, Conn: conn})
	if err != nil {
		t.Fatal(err)
	}
	conn.link.Store(l)
	if _, err := l.WatchWait(t.Context(), WatchChange{Add: []presence.UserID{alice}}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the snapshot is acknowledged", func() bool { return w.metric("rollcall_acknowledged_total") == 1 })
	end := func() time.Time {
		got := make(chan presence.Element, 1)
		w.store.LoadWatch(bob, "phone", func(e presence.Element, _ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			got <- e
		})
		return time.UnixMilli((<-got).Expires)
	}
	for range 5 {
		w.ahead(7 * time.Hour)
		testkit.Eventually(t, "the list is renewed", func() bool { return end().Sub(w.clock.now()) > WatchLease-time.Hour })
	}
}

// Calls that wait for an endpoint return when its node closes.
func TestCallsReturnWhenTheNodeCloses(t *testing.T) {
	w := start(t)
	d := w.connect(bob, "phone")
	w.store.stop()
	w.System.Close() // once more
	answered := make(chan error, 2)
	go func() {
		_, err := d.link.WatchWait(context.Background(), WatchChange{Add: []presence.UserID{alice}})
		answered <- err
	}()
	go func() {
		_, err := d.link.PublishWait(context.Background(), w.busy())
		answered <- err
	}()
	for range 2 {
		select {
		case err := <-answered:
			if err == nil {
				t.Error("a closed node has accepted something")
			}
		case <-time.After(10 * time.Second):
			t.Fatal("still waiting")
		}
	}
}

// brittle is a connection whose SendBatch panics.
type brittle struct{ *device }

func (b brittle) SendBatch(uint64, []*Update) { panic("as told") }

// A panic ends one endpoint, leaves nothing of it behind, and its client can
// come back.
func TestPanicOfAnEndpointEndsItCleanly(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.device(bob, "phone")
		l, err := w.Attach(t.Context(), Attach{Key: d.key, Conn: brittle{d}})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Watch(1, WatchChange{Add: []presence.UserID{alice}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if w.metric("rollcall_actor_panics_total") == 0 {
			t.Fatal("no panic: this test shows nothing")
		}
		if watched, _ := w.watched(alice); d.reason() != CloseGoingAway || w.Interest().Endpoints != 0 || watched {
			t.Errorf("reason %v, %d endpoints, alice interned: %v", d.reason(), w.Interest().Endpoints, watched)
		}
		for _, gauge := range []string{"connections", "endpoints", "queue_items", "inflight_batches"} {
			if n := w.metric("rollcall_" + gauge); n != 0 {
				t.Errorf("gauge %s is %v", gauge, n)
			}
		}
		again := w.connect(bob, "phone")
		again.wants(alice, presence.Offline, presence.ActOffline)
	})
}

// Queued updates of a user are dropped when the endpoint stops watching that user.
func TestUnwatchDropsQueuedUpdates(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.fast(home)
		d := w.connect(bob, "phone")
		d.add(alice, carol)
		synctest.Wait()
		d.link.Closed()
		w.publish(alice, w.busy())
		w.publish(carol, w.busy())
		synctest.Wait()
		l, err := w.EndpointOf(d.key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.WatchWait(t.Context(), WatchChange{Remove: []presence.UserID{alice}}); err != nil {
			t.Fatal(err)
		}
		d.again()
		d.wants(carol, presence.Busy, presence.ActInACall)
		d.wants(alice, presence.Offline, presence.ActOffline)
	})
}

// A client that resumes after a batch that was never sent gets a new session with all states.
func TestResumeAfterAnUnsentBatchStartsANewSession(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(bob, "phone")
		d.add(alice)
		synctest.Wait()
		first := d.welcome()
		d.link.Closed()
		d.attach(first.Session, 999)
		w.publish(alice, w.busy())
		d.wants(alice, presence.Busy, presence.ActInACall)
		if now := d.welcome(); now.Resumed || now.Session == first.Session || d.reason() != 0 {
			t.Errorf("welcomed with %+v, closed %v", now, d.reason())
		}
	})
}

// Bye ends the session at once, also of a client that has used up its rate.
func TestByeIsNotHeldBackByTheRate(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		watcher := w.connect(alice, "desk")
		watcher.add(bob)
		d := w.connect(bob, "phone")
		burst := presence.DefaultQuotas.DevicePublish.Burst
		for i := range burst {
			p := put(presence.SessionKey("phone"), presence.Session{
				Availability: presence.Busy, Activity: presence.ActInACall, Device: presence.Web, Leased: true,
				LastActive: w.clock.now().UnixMilli(),
			}, w.clock.now().Add(LeaseTime+PingEvery))
			p.Device = d.key.ID
			if err := d.link.Publish(uint64(i+1), p); err != nil {
				t.Fatal(err)
			}
		}
		watcher.wants(bob, presence.Busy, presence.ActInACall)
		if err := d.link.Bye(9); err != nil {
			t.Fatal(err)
		}
		watcher.wants(bob, presence.Offline, presence.ActOffline)
	})
}
