package actors

import (
	"testing"
	"testing/synctest"

	"rollcall/presence"
)

// After a stop of the process a new watcher's first state waits until the user is read again.
func TestFirstSnapshotAfterAStopWaitsForTheStore(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		w.publish(alice, w.busy())
		d := w.connect(bob, "phone")
		synctest.Wait()
		w.env.Stalls.Total.Add(1)
		w.read(bob, bob) // the watcher's own user is read again, and stores the list without a wait
		s.hold("load")
		d.add(alice)
		synctest.Wait()
		if _, items, _ := d.count(); items != 0 {
			t.Errorf("%d states were sent before the user was read again", items)
		}
		s.release()
		d.wants(alice, presence.Busy, presence.ActInACall)
	})
}
