package actors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/actors/internal/interest"
	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// Silently lost notifications and registrations are found by the periodic comparison and its recheck.
func TestChecksumsRevealLostUpdatesAndRegistrations(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u, other := n.userOn("n2", "pub"), n.userOn("n2", "other")
		d := nodes[2].connect(bob, "desk")
		d.add(u, other)
		wait(time.Second)
		n.losing(func(_, to string, e *messages.Envelope) bool { return to == "n3" && len(e.Notifies) > 0 })
		nodes[0].publish(u, nodes[0].busy())
		wait(time.Second)
		n.losing(nil)
		d.wants(u, presence.Offline, presence.ActOffline) // it was lost
		wait(interest.DigestEvery*6/5 + 2*interest.RecheckAfter + time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
		owned := nodes[1].Owned()
		nodes[1].tellSelf(&messages.InterestReset{Gateway: nodes[2].self.Name(), Shards: owned.Bytes()}) // the owner forgets the watchers
		wait(time.Second)
		nodes[0].publish(other, nodes[0].busy())
		wait(interest.DigestEvery*6/5 + 2*interest.RecheckAfter + time.Second)
		d.wants(other, presence.Busy, presence.ActInACall)
		before := nodes[2].Interest().Differences
		wait(10 * interest.DigestEvery)
		if now := nodes[2].Interest().Differences; now != before || before == 0 {
			t.Errorf("%d shards differed, %d in quiet", before, now-before)
		}
	})
}

// With frequent changes some update is always in flight. That must not cause new registrations.
func TestUpdatesInFlightCauseNoRepair(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		d := nodes[2].connect(bob, "desk")
		var users []presence.UserID
		for i := range 20 {
			users = append(users, n.userOn("n2", fmt.Sprint("pub", i, "-")))
		}
		d.add(users...)
		wait(time.Second)
		n.Delay("n3", time.Second)
		for i := range int(3 * interest.DigestEvery / time.Second) {
			for k, u := range users {
				if (i+k)%2 == 0 {
					nodes[1].publish(u, nodes[1].busy())
				} else {
					nodes[1].publish(u, nodes[1].away())
				}
			}
			wait(time.Second)
		}
		if now := nodes[2].Interest(); now.Differences != 0 || now.Digests == 0 {
			t.Errorf("%d shards were registered anew", now.Differences)
		}
	})
}

// No other node can replace the only owner, so suspecting it must not make the gateway register everything again.
func TestSuspectingTheOnlyOwnerCausesNoRegistrations(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		nodes[0].self.Roles = topology.Gateway
		n.members("n1", "n2")
		n.settle()
		d := nodes[0].connect(bob, "desk")
		d.add(n.userOn("n2", "pub"))
		wait(time.Second)
		n.losing(func(_, to string, e *messages.Envelope) bool {
			if to == "n2" && len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Registers" {
				t.Error("it is asked again")
			}
			return false
		})
		nodes[0].Cluster().Suspect("n2", true)
		wait(time.Second)
	})
}

// While two nodes are cut off from each other, a gateway registers through a third. Messages that were dropped or
// delayed on the direct link must not undo that when the cut ends.
func TestEndOfACutForgetsNoRegistration(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		var u presence.UserID
		for i := 0; ; i++ {
			u = n.userOn("n1", fmt.Sprint("pub", i, "-"))
			if nodes[0].Table().ReplicaSet(u.Shard())[1].ID == "n3" {
				break
			}
		}
		d := nodes[1].connect(bob, "desk")
		d.add(u)
		wait(time.Second)
		var waiting []*messages.Envelope
		n.losing(func(from, to string, e *messages.Envelope) bool {
			if from == "n2" && to == "n1" {
				waiting = append(waiting, e)
			}
			return from != "n3" && to != "n3"
		})
		nodes[0].Cluster().Suspect("n2", true)
		nodes[1].Cluster().Suspect("n1", true)
		wait(time.Second)
		nodes[1].Cluster().Lost("n1")
		wait(time.Second)
		n.losing(nil)
		for _, e := range waiting {
			nodes[0].Cluster().Receive("n2", e)
		}
		nodes[0].Cluster().Suspect("n2", false)
		nodes[1].Cluster().Suspect("n1", false)
		wait(time.Second)
		nodes[0].publish(u, nodes[0].busy())
		wait(3 * time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}

// A new owner drops the registrations of a gateway that it has not admitted yet. They reach it by way of
// the old owner, and are made again soon after the two have met.
func TestRegistrationsLostInAJoinAreMadeAgain(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		old := n.start(2)
		joiner := n.add("n3", 1, nil)
		n1, n2, n3 := old[0].self, old[1].self, joiner.self
		all := []topology.Member{n1, n2, n3}
		u := n.ownedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		d := old[1].connect(bob, "desk")
		d.add(u)
		old[0].publish(u, old[0].away())
		wait(5 * time.Second)
		old[0].Cluster().SetMembers(all)
		joiner.Cluster().SetMembers([]topology.Member{n1, n3})
		wait(3 * time.Second)
		n.members("n1", "n2", "n3")
		n.settle()
		old[0].publish(u, old[0].busy())
		wait(5 * time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}

// The new owner of a shard has no registrations until the shard is handed over. That is no loss.
func TestSlowHandoverCausesNoRepair(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		old := n.start(2)
		n.add("n3", 1, nil)
		u := n.ownedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		d := old[1].connect(bob, "desk")
		d.add(u)
		old[0].publish(u, old[0].busy())
		wait(5 * time.Second)
		n.losing(func(_, _ string, e *messages.Envelope) bool {
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return strings.HasSuffix(r.Type, ".HandoffBegin") })
		})
		n.members("n1", "n2", "n3")
		wait(6 * time.Second)
		n.losing(nil)
		n.settle()
		before := old[1].Interest().Digests
		wait(5 * time.Second)
		if now := old[1].Interest(); now.Differences != 0 || now.Digests == before {
			t.Errorf("%d shards were registered again, %d digests followed the handover", now.Differences, now.Digests-before)
		}
	})
}
