package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

func TestVeryLargeFanOutEndsWithTheNewestEverywhere(t *testing.T) {
	testkit.Slow(t)
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.fast(home)
		var devices []*device
		for i := range endpoint.RelaySize + 70 {
			d := w.connect(userAt(home, fmt.Sprint("viewer", i/20)), fmt.Sprint("tab", i))
			if _, err := d.link.WatchWait(t.Context(), WatchChange{Add: []presence.UserID{alice}}); err != nil {
				t.Fatal(err)
			}
			devices = append(devices, d)
		}
		for _, p := range []Publish{w.available(), w.away(), w.busy()} {
			w.publish(alice, p)
		}
		wait(time.Second)
		for _, d := range devices {
			d.wants(alice, presence.Busy, presence.ActInACall)
			if _, _, stale := d.count(); stale > 0 {
				t.Fatalf("%v got %d versions that were not newer", d.key, stale)
			}
		}
	})
}
