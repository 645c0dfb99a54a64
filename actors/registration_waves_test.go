package actors

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// Unanswered registrations are repeated with growing delays, so a slow owner is not flooded. They are repeated soon
// once it answers or is replaced.
func TestUnansweredRegistrationsBackOff(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		u := n.userOn("n2", "pub")
		nodes[1].publish(u, nodes[1].busy())
		d := nodes[0].connect(n.userOn("n1", "viewer"), "desk")
		registrations := 0
		n.losing(func(_, to string, e *messages.Envelope) bool {
			lost := false
			for _, r := range e.Routed {
				if to == "n2" && r.Type == "rollcall.v1.Registers" {
					registrations++
					lost = true
				}
			}
			return lost
		})
		d.add(u)
		wait(time.Minute)
		if registrations < 4 || registrations > 7 {
			t.Errorf("%d registrations in a minute without an answer", registrations)
		}
		n.losing(nil)
		nodes[0].Cluster().Lost("n2") // what n2 knew of this gateway may be gone
		wait(2 * time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}

// A watch list is registered, and cancelled, with one message per owner.
func TestListIsRegisteredWithOneMessagePerOwner(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		var list []presence.UserID
		for i := range 50 {
			list = append(list, n.userOn("n2", fmt.Sprint("pub", i, "-")))
		}
		d := nodes[0].connect(n.userOn("n1", "viewer"), "desk")
		sent := 0
		n.losing(func(_, to string, e *messages.Envelope) bool {
			for _, r := range e.Routed {
				if to == "n2" && strings.Contains(r.Type, "egister") {
					sent++
				}
			}
			return false
		})
		d.add(list...)
		wait(time.Second)
		if registered := nodes[0].Interest().Registrations; sent != 1 || registered != len(list) {
			t.Errorf("%d messages for %d registrations", sent, registered)
		}
		for _, u := range list {
			d.wants(u, presence.Offline, presence.ActOffline)
		}
		d.watch(WatchChange{Replace: true})
		for _, u := range list[:3] { // who would be told again if they had not heard of it
			nodes[1].publish(u, nodes[1].busy())
		}
		wait(time.Second)
		if sent != 2 {
			t.Errorf("%d messages when they have ended", sent)
		}
	})
}

// A user who is removed from the list before its state arrives does not delay the others.
func TestRemovingAnUnansweredWatchDoesNotDelayOthers(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		s := refusing(w, m)
		w.publish(carol, w.busy())
		d := w.connect(bob, "phone")
		synctest.Wait()
		s.hold("load") // alice's
		d.add(alice)
		synctest.Wait()
		d.watch(WatchChange{Replace: true, Add: []presence.UserID{carol}})
		d.wants(carol, presence.Busy, presence.ActInACall)
		s.release()
	})
}
