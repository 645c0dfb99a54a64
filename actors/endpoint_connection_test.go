package actors

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/actors/internal/env"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A device that vanishes is shown as offline 30 s after its last sign of life. It is back as soon as the same
// connection answers.
func TestSilentDeviceIsOfflineWithinHalfAMinute(t *testing.T) {
	testkit.Slow(t)
	for _, since := range []time.Duration{time.Millisecond, 7 * time.Second, 13 * time.Second, 19 * time.Second} {
		virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
			watcher := w.connect(alice, "desk")
			watcher.add(bob)
			d := w.connect(bob, "phone")
			d.publishSession(1, presence.Busy, presence.ActInACall)
			wait(4 * time.Minute)
			watcher.wants(bob, presence.Busy, presence.ActInACall) // pings keep it alive
			heard := d.LastHeard()
			testkit.Eventually(t, "the next ping is answered", func() bool { return d.LastHeard().After(heard) })
			wait(time.Until(d.LastHeard().Add(since)))
			d.setDeaf(true)
			wait(time.Until(d.LastHeard().Add(29 * time.Second)))
			watcher.wants(bob, presence.Busy, presence.ActInACall)
			wait(time.Second + tickSlack)
			watcher.wants(bob, presence.Offline, presence.ActOffline)
			if d.reason() != 0 {
				t.Fatalf("closed for %v, want it to be waited for", d.reason())
			}
			wait(20 * time.Second)
			d.setDeaf(false)
			d.speak()
			wait(endpoint.SilentCheckEvery + tickSlack)
			watcher.wants(bob, presence.Busy, presence.ActInACall)
			wait(5 * time.Minute)
			d.setDeaf(true)
			wait(time.Until(d.LastHeard().Add(SilentAfter + endpoint.SilentCheckEvery + tickSlack)))
			if d.reason() != CloseSilent {
				t.Errorf("after a minute of silence: reason %v, want silent", d.reason())
			}
			watcher.wants(bob, presence.Offline, presence.ActOffline)
		})
	}
}

// A slow or briefly interrupted connection does not make a user offline.
func TestSlowLineStaysOnline(t *testing.T) {
	testkit.Slow(t)
	for _, late := range []time.Duration{3 * time.Second, 8500 * time.Millisecond} {
		virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
			watcher := w.connect(alice, "desk")
			watcher.add(bob)
			d := w.connect(bob, "phone")
			d.publishSession(1, presence.Busy, presence.ActInACall)
			synctest.Wait()
			_, items, _ := watcher.count()
			d.setDeaf(true)
			for asked, end := d.pinged(), time.Now().Add(20*time.Minute); time.Now().Before(end); wait(10 * time.Millisecond) {
				if n := d.pinged(); n > asked {
					asked = n
					wait(late)
					d.speak()
				}
			}
			watcher.wants(bob, presence.Busy, presence.ActInACall)
			if _, now, _ := watcher.count(); now != items {
				t.Errorf("%d changes were announced while each answer took %s", now-items, late)
			}
		})
	}
}

// A device that reports sleep goes offline after the grace period, although it still answers pings. It is back when it
// reports waking.
func TestSleepingDeviceGoesOfflineUntilItWakes(t *testing.T) {
	testkit.Slow(t)
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		watcher := w.connect(alice, "desk")
		watcher.add(bob)
		d := w.connect(bob, "laptop")
		d.publishSession(1, presence.Busy, presence.ActInACall)
		wait(time.Minute)
		sleeps := func(on bool) {
			if err := d.link.Sleep(on); err != nil {
				t.Fatal(err)
			}
		}
		sleeps(true)
		wait(15*time.Second - tickSlack)
		watcher.wants(bob, presence.Busy, presence.ActInACall)
		sleeps(false) // a short one is not seen
		wait(time.Minute)
		watcher.wants(bob, presence.Busy, presence.ActInACall)
		sleeps(true)
		wait(15*time.Second + tickSlack)
		watcher.wants(bob, presence.Offline, presence.ActOffline)
		wait(time.Hour)
		watcher.wants(bob, presence.Offline, presence.ActOffline)
		sleeps(false)
		wait(tickSlack)
		watcher.wants(bob, presence.Busy, presence.ActInACall)
		wait(time.Hour)
		watcher.wants(bob, presence.Busy, presence.ActInACall)
	})
}

// An owner of the first release expects a renewal within 30 s if it does not know the device's gateway.
func TestLeasesAreRenewedSoonerForTheFirstRelease(t *testing.T) {
	testkit.Slow(t)
	for release, most := range map[uint32]time.Duration{2: 29 * time.Second, env.AfterFirstRelease: env.RenewLeaseEvery + time.Second} {
		inNetwork(t, func(t *testing.T, n *network) {
			nodes, _, _ := n.calling()
			for _, p := range nodes {
				p.self.Protocol = release
			}
			n.members("n1", "n2", "n3")
			n.settle()
			heard := []time.Time{time.Now()}
			n.losing(func(_, _ string, e *messages.Envelope) bool {
				if slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return r.Type == "rollcall.v1.Publish" }) {
					heard = append(heard, time.Now())
				}
				return false
			})
			wait(10 * time.Minute)
			n.losing(nil)
			heard = append(heard, time.Now())
			var longest time.Duration
			for i := range heard[1:] {
				longest = max(longest, heard[i+1].Sub(heard[i]))
			}
			if longest > most {
				t.Errorf("release %d: nothing was heard of a device for %s, want at most %s", release, longest, most)
			}
		})
	}
}
