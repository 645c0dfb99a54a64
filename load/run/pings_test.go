package run

import (
	"fmt"
	"testing"
	"time"

	"rollcall/load/scenario"
	"rollcall/messages"
	"rollcall/test/testkit"
)

func TestPingsAcknowledgeAndFindASilentNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, answers := range map[string]bool{"the node answers": true, "it does not": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, acknowledging := newFake(t), 0
			n.pingAfterMs, n.pinged = 1000, func(p *messages.Ping) bool {
				if p.Seq > 0 {
					acknowledging++
				}
				return answers
			}
			o, err := play(t, n, func(s *scenario.Scenario) {
				s.Duration, s.Clients.Pings, s.Activity.Kind = 6*time.Second, true, scenario.KindNone
			})
			testkit.Must(t, err)
			n.mu.Lock()
			defer n.mu.Unlock()
			if left := o.Values["disconnected"]; acknowledging < 20 || answers != (left == 0) {
				t.Errorf("%d pings had an acknowledgement, and %v connections were left", acknowledging, left)
			}
		})
	}
}

// The fake node holds nothing, so that the test need not wait for a heartbeat.
func TestQuietDevicesRestAndHaveTheirOwnLatency(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, pings := newFake(t), 0
	n.pingAfterMs, n.restMs = 500, 27_000
	n.pinged = func(*messages.Ping) bool {
		pings++
		return true
	}
	o, err := play(t, n, func(s *scenario.Scenario) { s.Clients.Pings, s.Clients.Quiet = true, 1 })
	testkit.Must(t, err)
	n.mu.Lock()
	defer n.mu.Unlock()
	if pings != 20 || n.loudPublishes != 0 || o.Values["acks"] == 0 {
		t.Errorf("20 devices have sent %d pings and %v acknowledgements, and %d publishes before the first ping", pings, o.Values["acks"], n.loudPublishes)
	}
	for name, want := range map[string]bool{"held": true, "received": false, "bystanders": false, "staleness": false} {
		if count := o.Latencies[name].Count; count > 0 != want {
			t.Errorf("%s has %d samples", name, count)
		}
	}
}

func TestOnlyQuietWatchersHaveAHeartbeatMoreToSettle(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for share, lost := range map[float64]bool{1: false, 0.5: true} {
		t.Run(fmt.Sprint(share), func(t *testing.T) {
			t.Parallel()
			n := newFake(t)
			n.pinged = func(*messages.Ping) bool { return true }
			n.faulty = func(int, *messages.PresenceItem) []*messages.PresenceItem { return nil }
			cfg := configFor(t, n, func(s *scenario.Scenario) { s.Settle, s.Clients.Pings, s.Clients.Quiet = time.Second, true, share })
			var quietFor int
			cfg.Progress = func(p Progress) {
				if p.Phase == Quiet {
					quietFor++
				}
				if quietFor == 3 {
					n.sendNewest()
				}
			}
			o, err := New(cfg).Do(t.Context())
			testkit.Must(t, err)
			if o.Values["lost"] > 0 != lost || o.Values["held.max"] < float64(2*time.Second) {
				t.Errorf("%v lost, and held for %v ns", o.Values["lost"], o.Values["held.max"])
			}
		})
	}
}

// sendNewest sends each connection the states of all users whom it watches.
func (n *fakeNode) sendNewest() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.peers {
		var items []*messages.PresenceItem
		for user := range p.watches {
			items = append(items, n.state(user))
		}
		n.batch(p, items)
	}
}
