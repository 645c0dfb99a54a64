package actors

import (
	"testing"
	"time"

	"rollcall/presence"
	"rollcall/trouter"
)

// lazyWatcher watches alice and acknowledges nothing after her snapshot.
func (w *world) lazyWatcher() *device {
	w.fast(home)
	d := w.device(bob, "desk")
	l, err := w.Attach(w.t.Context(), Attach{Key: d.key, Conn: d, LazyAcks: true})
	if err != nil || !d.welcome().LazyAcks {
		w.t.Fatal("not agreed:", err)
	}
	d.link = l
	d.add(alice)
	wait(time.Second)
	d.setDeaf(true)
	return d
}

func TestLazyClientHasAWideWindowAndLosesNothing(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.lazyWatcher()
		for i := range trouter.LazyWindow + 2 {
			w.publish(alice, []Publish{w.available(), w.away()}[i%2])
			wait(time.Millisecond)
		}
		w.publish(alice, w.busy())
		for i, pause := range []time.Duration{7 * time.Second, 2 * time.Second} { // before and after the first re-send
			wait(pause)
			if batches, _, _ := d.count(); batches != 1+(i+1)*trouter.LazyWindow {
				t.Errorf("%d batches at look %d", batches, i)
			}
		}
		d.setDeaf(false)
		d.again() // without lazy acknowledgements
		wait(2 * time.Second)
		if a := d.welcome(); !a.Resumed || a.LazyAcks {
			t.Errorf("%+v", a)
		}
		d.wants(alice, presence.Busy, presence.ActInACall)
	})
}

func TestResyncDoesNotWaitForALazyAcknowledgement(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.lazyLimits.QueueBytes = 250 // one state
		w.lazyWatcher()
		for _, p := range []Publish{w.available(), w.away()} {
			w.publish(alice, p)
			wait(time.Second)
		}
		if n := w.metric("rollcall_resyncs_total"); n == 0 || n > 10 {
			t.Errorf("%v resyncs", n)
		}
	})
}

func TestOnlyEqualSnapshotsAreShared(t *testing.T) {
	var users watchedUsers
	users.init()
	users.acquire(alice)
	busy, hidden := presence.State{Availability: presence.Busy}, presence.State{Availability: presence.Offline}
	first := users.onSnapshot(alice, nil, 5, busy)
	if users.onSnapshot(alice, nil, 5, busy) != first {
		t.Error("the same state was made twice")
	}
	for _, v := range []presence.Version{5, 6} {
		if u := users.onSnapshot(alice, nil, v, hidden); u.State != hidden || u.Version != v || first.State != busy {
			t.Errorf("version %d: got %d, %+v", v, u.Version, u.State)
		}
	}
}

func TestSnapshotOfAUserWhoIsWatchedAnew(t *testing.T) {
	var users watchedUsers
	users.init()
	was := users.acquire(alice)
	users.release(was)
	if u := users.onSnapshot(alice, was, 5, presence.State{}); u.of != nil {
		t.Error("a user whom nobody watches was found")
	}
	is := users.acquire(alice)
	if u := users.onSnapshot(alice, was, 6, presence.State{}); u.of != is || is.version != 6 {
		t.Errorf("the snapshot is of the ended watch; the new one has version %d", is.version)
	}
}

func TestWatchKeepsItsVersionBesideItsMark(t *testing.T) {
	for _, v := range []presence.Version{0, 1<<32 - 1, 1 << 32, 1<<62 - 1} {
		plain, registered := watchEntry{}, watchEntry{high: registeredBit}
		plain.setVersion(v)
		registered.setVersion(v)
		if plain.version() != v || registered.version() != v || plain.registered() || !registered.registered() {
			t.Errorf("%d became %+v and %+v", v, plain, registered)
		}
	}
}

func TestSearchOfWatches(t *testing.T) {
	var ws endpointWatches
	for n := range uint32(150) {
		for number := range 2*n + 2 {
			if got := ws.search(number); got != int(number/2) {
				t.Fatalf("%d among %d odd numbers: at %d", number, n, got)
			}
		}
		ws.list = append(ws.list, watchEntry{number: 2*n + 1})
	}
}
