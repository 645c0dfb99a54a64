package actors

import (
	"testing"
	"time"

	"rollcall/presence"
)

func TestAnErasedUsersEndpointKeepsNoList(t *testing.T) {
	t.Parallel()
	for _, closes := range []string{"before", "after", "never"} {
		t.Run(closes, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				w := n.start(1)[0]
				d := w.connect(bob, "h")
				d.add(alice)
				if closes == "before" {
					d.link.Closed()
				}
				// Erase itself needs a history, which these nodes do not keep.
				if err := w.users.EraseList(t.Context(), w.writes.Own(), bob, presence.WatchKey("h")); err != nil {
					t.Fatal(err)
				}
				if err := w.EndErased(t.Context(), bob); err != nil {
					t.Fatal(err)
				}
				if closes == "after" {
					d.link.Closed()
					time.Sleep(time.Second)
				}
				list, err := w.DeviceStatuses(t.Context(), func(EndpointKey) bool { return true })
				if err != nil || (len(list) == 1) != (closes == "never") {
					t.Errorf("devices %+v, %v", list, err)
				}
				d.again()
				if got := d.welcome(); got.Resumed || got.Watching != 0 {
					t.Errorf("welcome %+v", got)
				}
			})
		})
	}
}
