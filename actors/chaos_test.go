package actors

import (
	"fmt"
	"math/rand"
	"sync"
	"testing"

	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A list far larger than the queue arrives whole, wave after wave.
func TestListLargerThanTheQueueArrivesInWaves(t *testing.T) {
	w := start(t)
	d := w.connect(bob, "phone")
	var users []presence.UserID
	for i := range 1000 {
		users = append(users, userAt(home, fmt.Sprint("u", i)))
	}
	for i := 0; i < len(users); i += 200 {
		d.add(users[i : i+200]...)
	}
	testkit.Eventually(t, "every user is seen", func() bool { _, n, _ := d.count(); return n >= len(users) })
	if w.metric("rollcall_resyncs_total") != 0 {
		t.Error("the queue overflowed")
	}
}

// A client that falls too far behind skips updates, but gets the newest state.
func TestOverflowEndsInTheNewestState(t *testing.T) {
	testkit.Slow(t)
	w := start(t)
	w.fast(home)
	d := w.connect(bob, "phone")
	var users []presence.UserID
	for i := range 600 {
		users = append(users, userAt(home, fmt.Sprint("u", i)))
	}
	d.add(users[:300]...)
	d.add(users[300:]...)
	testkit.Eventually(t, "every user is seen", func() bool { _, n, _ := d.count(); return n >= len(users) })
	d.setDeaf(true)
	for range 2 {
		for _, u := range users {
			w.publish(u, w.busy())
			w.publish(u, w.away())
		}
	}
	d.setDeaf(false)
	d.link.Closed()
	d.again()
	for _, u := range users {
		d.sees(u, presence.Away, presence.ActAway)
	}
	if w.metric("rollcall_resyncs_total") == 0 {
		t.Error("the queue never overflowed: this test shows nothing")
	}
}

// A node that is short of memory drops the queues of slow clients, who still end with the newest state. Small queues
// are kept.
func TestShedQueuesAreFilledAgain(t *testing.T) {
	testkit.Slow(t)
	w := start(t)
	w.fast(home)
	slow, quick := w.connect(bob, "phone"), w.connect(carol, "phone")
	var users []presence.UserID
	for i := range 100 {
		users = append(users, userAt(home, fmt.Sprint("u", i)))
	}
	slow.add(users...)
	quick.add(users[:2]...)
	testkit.Eventually(t, "every user is seen", func() bool { _, n, _ := slow.count(); return n >= len(users) })
	slow.setDeaf(true)
	quick.setDeaf(true)
	for range 3 {
		for _, u := range users {
			w.publish(u, w.busy())
			w.publish(u, w.away())
		}
	}
	w.Shed(4 << 10)
	testkit.Eventually(t, "a queue is dropped", func() bool { return w.metric("rollcall_queue_items") <= 2 })
	for _, d := range []*device{slow, quick} {
		d.setDeaf(false)
		d.link.Closed()
		d.again()
	}
	for _, u := range users {
		slow.sees(u, presence.Away, presence.ActAway)
	}
	quick.sees(users[1], presence.Away, presence.ActAway)
	if n := w.metric("rollcall_resyncs_total"); n != 1 {
		t.Errorf("%v endpoints were given snapshots, want the slow one", n)
	}
}

// All users publish, watch, unwatch, block and reconnect at once. Afterwards every device agrees with a fresh read, and
// no version has gone back.
func TestChaosConverges(t *testing.T) {
	testkit.Slow(t)
	w := start(t)
	w.fast(home, foreign)
	var users []presence.UserID
	for i := range 24 {
		users = append(users, userAt([]presence.TenantID{home, foreign}[i%2], fmt.Sprint("u", i)))
	}
	devices := make([]*device, len(users))
	for i, u := range users {
		devices[i] = w.connect(u, "d")
	}
	var wg sync.WaitGroup
	for i := range users {
		wg.Go(func() { live(w, devices[i], users, rand.New(rand.NewSource(int64(i)))) })
	}
	wg.Wait()
	for _, d := range devices {
		d.watch(WatchChange{Replace: true, Add: users})
	}
	for _, d := range devices {
		for _, u := range users {
			testkit.Eventually(t, d.key.User.MRI+" shows "+u.MRI+" right", func() bool {
				want := w.read(d.key.User, u).State
				got, v := d.get(u)
				return v != 0 && got.Availability == want.Availability && got.Activity == want.Activity
			})
		}
		if _, _, stale := d.count(); d.back() > 0 {
			t.Errorf("%s saw %d versions go back (%d repeats)", d.key.User.MRI, d.back(), stale)
		}
	}
	testkit.Eventually(t, "all calls are answered", func() bool { return w.node.Waiting() == 0 })
}

// back counts the versions that went back. A repeated version is fine, since a new session sends it again.
func (d *device) back() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.regressions
}

func live(w *world, d *device, users []presence.UserID, r *rand.Rand) {
	pick := func() presence.UserID { return users[r.Intn(len(users))] }
	for range testkit.Size(1000, 200) {
		switch r.Intn(8) {
		case 0, 1:
			w.publish(d.key.User, w.busy())
		case 2:
			w.publish(d.key.User, w.away())
		case 3:
			d.add(pick(), pick(), pick())
		case 4:
			d.watch(WatchChange{Remove: []presence.UserID{pick()}})
		case 5:
			w.publish(d.key.User, block(pick(), r.Intn(2) == 0))
		case 6:
			d.link.Closed()
			d.again()
		case 7:
			d.link.Closed()
			d.attach("", 0)
		}
	}
}

func TestNotifyFromAnotherNode(t *testing.T) {
	testkit.Slow(t)
	w := start(t)
	d := w.connect(bob, "phone")
	d.add(alice)
	d.sees(alice, presence.Offline, presence.ActOffline)
	_, have := d.get(alice)
	state, err := messages.FromState(presence.State{Availability: presence.Away, Activity: presence.ActAway}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	n := &messages.Notify{
		Publisher: messages.FromUser(alice), Version: uint64(have) + 1<<16,
		State:     state,
		Endpoints: []uint32{d.number(), d.number() + 1000},
	}
	w.gateway.Deliverer.OnNotify(n)
	d.sees(alice, presence.Away, presence.ActAway)
	w.gateway.Deliverer.OnNotify(&messages.Notify{Publisher: &messages.User{Mri: "garbage"}})
	w.gateway.Deliverer.OnNotify(&messages.Notify{Publisher: messages.FromUser(dave), Endpoints: []uint32{d.number()}}) // nobody watches
	if w.metric("rollcall_messages_dropped_total") != 1 {
		t.Error("garbage was not counted")
	}
}
