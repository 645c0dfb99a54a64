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
		w.gateway.LazyLimits.QueueBytes = 250 // one state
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
