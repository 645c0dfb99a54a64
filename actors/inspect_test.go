package actors

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// delivered expects the progress of a change towards the one device of a viewer.
func (w *world) delivered(u presence.UserID, v presence.Version, viewer presence.UserID, status DeliveryStatus, why string) Progress {
	w.t.Helper()
	list, err := w.Deliveries(w.t.Context(), u, v, viewer)
	if err != nil || len(list) != 1 || list[0].Status != status || !strings.Contains(list[0].Why, why) {
		w.t.Errorf("%s: got %+v, %v; want %s, %q", viewer.MRI, list, err, status, why)
		return Progress{}
	}
	return list[0].Progress
}

func TestLagOfANewWatcherCountsFromItsWatch(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, n *network) {
		w := n.start(1)[0]
		early := w.connect(carol, "d")
		v := w.publish(alice, w.available()).Version
		time.Sleep(12 * time.Second)
		for _, d := range []*device{early, w.connect(bob, "d")} {
			d.setDeaf(true)
			d.add(alice)
		}
		time.Sleep(time.Second)
		for _, viewer := range []presence.UserID{bob, carol} {
			if got := w.delivered(alice, v, viewer, Lagging, "not acknowledged"); got.Lag.Round(time.Second) != time.Second {
				t.Errorf("%s has waited for 1s, but its lag is %v", viewer.MRI, got.Lag)
			}
		}
	})
}

func TestDeliveriesReportLaggingAndExcludedDevices(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, n *network) {
		w := n.start(1)[0]
		p := presence.DefaultPolicy(home)
		p.Privacy, p.Quotas.Watchers = true, 5
		if _, err := w.SetPolicy(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		slow, gone, sixth, idle := userAt(home, "slow"), userAt(home, "gone"), userAt(home, "sixth"), userAt(home, "idle")
		w.publish(alice, put(presence.BlockKey(carol), presence.Block{}, time.Time{}))
		first := w.publish(alice, w.available()).Version
		devices := map[presence.UserID]*device{idle: w.connect(idle, "d")}
		for _, u := range []presence.UserID{bob, carol, dave, slow, gone, sixth} {
			devices[u] = w.connect(u, "d")
			devices[u].add(alice)
			time.Sleep(200 * time.Millisecond)
		}
		devices[slow].setDeaf(true)
		devices[gone].link.Closed()
		v := w.publish(alice, w.busy()).Version
		time.Sleep(2 * time.Second)

		w.delivered(alice, v, bob, Acknowledged, "")
		w.delivered(alice, v, carol, Untold, "blocked")
		w.delivered(alice, v, dave, Untold, "privacy")
		w.delivered(alice, v, sixth, Untold, "as many watchers")
		w.delivered(alice, v, idle, Untold, "does not watch")
		w.delivered(alice, v, gone, Lagging, "not sent yet; the device is disconnected")
		if got := w.delivered(alice, v, slow, Lagging, "sent 2 times"); got.Lag.Round(time.Second) != 2*time.Second {
			t.Errorf("lag %v", got.Lag)
		}
		w.delivered(alice, first, bob, Acknowledged, "")
		w.delivered(alice, first, slow, Uncertain, "later change")
		if all, err := w.Deliveries(t.Context(), alice, v, presence.UserID{}); len(all) != 6 {
			t.Errorf("all watchers: %+v, %v", all, err)
		}

		var last presence.Version
		for _, p := range []Publish{w.away(), w.available(), w.away(), w.available()} {
			last = w.publish(alice, p).Version
		}
		w.delivered(alice, last, bob, Lagging, "held back")
		w.delivered(alice, v, gone, Lagging, "not sent yet") // a later state has taken its place
		devices[slow].setDeaf(false)
		time.Sleep(10 * time.Second)
		w.delivered(alice, last, slow, Acknowledged, "")
		devices[bob].link.Closed()
		_ = w.node.Tell(userAddress(alice), &messages.Unregister{Gateway: w.node.Name, Endpoint: devices[bob].number()})
		w.delivered(alice, last, bob, Acknowledged, "") // as after a move of the user
		w.Shed(1)
		if list, _ := w.Deliveries(t.Context(), alice, last, gone); len(list) != 1 || list[0].Status != Lagging {
			t.Errorf("a state that was dropped from the queue: %+v", list)
		}
	})
}

func TestDeliveriesNameAnOwnerOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, n *network) {
		if _, err := n.start(2)[0].Deliveries(t.Context(), n.userOn("n2", "u"), 0, bob); !errors.Is(err, messages.ErrOldMember) {
			t.Errorf("got %v", err)
		}
	})
}

// BenchmarkDeliveries is one question about a user whom all 5,000 endpoints of a gateway watch.
func BenchmarkDeliveries(b *testing.B) {
	w := benchWorld(b)
	sinks := w.sinks(5000)
	w.watchAll(sinks, func(int) []presence.UserID { return []presence.UserID{alice} })
	for b.Loop() {
		if list, err := w.Deliveries(b.Context(), alice, 0, presence.UserID{}); len(list) != len(sinks) {
			b.Fatal(len(list), err)
		}
	}
}
