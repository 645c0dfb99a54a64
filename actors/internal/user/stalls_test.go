package user_test

import (
	"testing"
	"testing/synctest"

	. "rollcall/actors/internal/actortest"
	"rollcall/presence"
)

// After a stop of the process a new watcher's first state waits until the user is read again.
func TestFirstSnapshotAfterAStopWaitsForTheStore(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
		s := Refusing(w, m)
		w.MustPublish(Alice, w.Busy())
		d := w.Connect(Bob, "phone")
		synctest.Wait()
		EnvOf(w.System).Stalls.Total.Add(1)
		w.MustRead(Bob, Bob) // the watcher's own user is read again, and stores the list without a wait
		s.Hold("load")
		d.Add(Alice)
		synctest.Wait()
		if _, items, _ := d.Count(); items != 0 {
			t.Errorf("%d states were sent before the user was read again", items)
		}
		s.Release()
		d.Wants(Alice, presence.Busy, presence.ActInACall)
	})
}
