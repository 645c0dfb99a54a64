package endpoint_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/endpoint"
	"rollcall/actors/interest"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// Silently lost notifications and registrations are found by the periodic comparison and its recheck.
func TestChecksumsRevealLostUpdatesAndRegistrations(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u, other := n.UserOn("n2", "pub"), n.UserOn("n2", "other")
		d := nodes[2].Connect(Bob, "desk")
		d.Add(u, other)
		Wait(time.Second)
		n.Losing(func(_, to string, e *messages.Envelope) bool { return to == "n3" && len(e.Notifies) > 0 })
		nodes[0].MustPublish(u, nodes[0].Busy())
		Wait(time.Second)
		n.Losing(nil)
		d.Wants(u, presence.Offline, presence.ActOffline) // it was lost
		Wait(interest.DigestEvery*6/5 + 2*interest.RecheckAfter + time.Second)
		d.Wants(u, presence.Busy, presence.ActInACall)
		owned := nodes[1].Owned()
		nodes[1].TellSelf(&messages.InterestReset{Gateway: nodes[2].Self.Name(), Shards: owned.Bytes()}) // the owner forgets the watchers
		Wait(time.Second)
		nodes[0].MustPublish(other, nodes[0].Busy())
		Wait(interest.DigestEvery*6/5 + 2*interest.RecheckAfter + time.Second)
		d.Wants(other, presence.Busy, presence.ActInACall)
		before := nodes[2].Interest().Differences
		Wait(10 * interest.DigestEvery)
		if now := nodes[2].Interest().Differences; now != before || before == 0 {
			t.Errorf("%d shards differed, %d in quiet", before, now-before)
		}
	})
}

// With frequent changes some update is always in flight. That must not cause new registrations.
func TestUpdatesInFlightCauseNoRepair(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		d := nodes[2].Connect(Bob, "desk")
		var users []presence.UserID
		for i := range 20 {
			users = append(users, n.UserOn("n2", fmt.Sprint("pub", i, "-")))
		}
		d.Add(users...)
		Wait(time.Second)
		n.Delay("n3", time.Second)
		for i := range int(3 * interest.DigestEvery / time.Second) {
			for k, u := range users {
				if (i+k)%2 == 0 {
					nodes[1].MustPublish(u, nodes[1].Busy())
				} else {
					nodes[1].MustPublish(u, nodes[1].Away())
				}
			}
			Wait(time.Second)
		}
		if now := nodes[2].Interest(); now.Differences != 0 || now.Digests == 0 {
			t.Errorf("%d shards were registered anew", now.Differences)
		}
	})
}

// No other node can replace the only owner, so suspecting it must not make the gateway register everything again.
func TestSuspectingTheOnlyOwnerCausesNoRegistrations(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(2)
		nodes[0].Self.Roles = topology.Gateway
		n.Members("n1", "n2")
		n.Settle()
		d := nodes[0].Connect(Bob, "desk")
		d.Add(n.UserOn("n2", "pub"))
		Wait(time.Second)
		n.Losing(func(_, to string, e *messages.Envelope) bool {
			if to == "n2" && len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Registers" {
				t.Error("it is asked again")
			}
			return false
		})
		nodes[0].Cluster().Suspect("n2", true)
		Wait(time.Second)
	})
}

// While two nodes are cut off from each other, a gateway registers through a third. Messages that were dropped or
// delayed on the direct link must not undo that when the cut ends.
func TestEndOfACutForgetsNoRegistration(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		var u presence.UserID
		for i := 0; ; i++ {
			u = n.UserOn("n1", fmt.Sprint("pub", i, "-"))
			if nodes[0].Table().ReplicaSet(u.Shard())[1].ID == "n3" {
				break
			}
		}
		d := nodes[1].Connect(Bob, "desk")
		d.Add(u)
		Wait(time.Second)
		var waiting []*messages.Envelope
		n.Losing(func(from, to string, e *messages.Envelope) bool {
			if from == "n2" && to == "n1" {
				waiting = append(waiting, e)
			}
			return from != "n3" && to != "n3"
		})
		nodes[0].Cluster().Suspect("n2", true)
		nodes[1].Cluster().Suspect("n1", true)
		Wait(time.Second)
		nodes[1].Cluster().Lost("n1")
		Wait(time.Second)
		n.Losing(nil)
		for _, e := range waiting {
			nodes[0].Cluster().Receive("n2", e)
		}
		nodes[0].Cluster().Suspect("n2", false)
		nodes[1].Cluster().Suspect("n1", false)
		Wait(time.Second)
		nodes[0].MustPublish(u, nodes[0].Busy())
		Wait(3 * time.Second)
		d.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// A new owner drops the registrations of a gateway that it has not admitted yet. They reach it by way of
// the old owner, and are made again soon after the two have met.
func TestRegistrationsLostInAJoinAreMadeAgain(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		old := n.Start(2)
		joiner := n.Add("n3", 1, nil)
		n1, n2, n3 := old[0].Self, old[1].Self, joiner.Self
		all := []topology.Member{n1, n2, n3}
		u := n.OwnedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		d := old[1].Connect(Bob, "desk")
		d.Add(u)
		old[0].MustPublish(u, old[0].Away())
		Wait(5 * time.Second)
		old[0].Cluster().SetMembers(all)
		joiner.Cluster().SetMembers([]topology.Member{n1, n3})
		Wait(3 * time.Second)
		n.Members("n1", "n2", "n3")
		n.Settle()
		old[0].MustPublish(u, old[0].Busy())
		Wait(5 * time.Second)
		d.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// The new owner of a shard has no registrations until the shard is handed over. That is no loss.
func TestSlowHandoverCausesNoRepair(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		old := n.Start(2)
		n.Add("n3", 1, nil)
		u := n.OwnedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		d := old[1].Connect(Bob, "desk")
		d.Add(u)
		old[0].MustPublish(u, old[0].Busy())
		Wait(5 * time.Second)
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return strings.HasSuffix(r.Type, ".HandoffBegin") })
		})
		n.Members("n1", "n2", "n3")
		Wait(6 * time.Second)
		n.Losing(nil)
		n.Settle()
		before := old[1].Interest().Digests
		Wait(5 * time.Second)
		if now := old[1].Interest(); now.Differences != 0 || now.Digests == before {
			t.Errorf("%d shards were registered again, %d digests followed the handover", now.Differences, now.Digests-before)
		}
	})
}

func TestRepairAtOneOwnerDoesNotPostponeThatAtAnother(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		users := []presence.UserID{n.UserOn("n1", "pub"), n.UserOn("n2", "pub")}
		d := nodes[2].Connect(Bob, "desk")
		d.Add(users...)
		Wait(10 * time.Second)
		n.Losing(func(_, to string, e *messages.Envelope) bool { return to == "n3" && len(e.Notifies) > 0 })
		for _, u := range users {
			nodes[0].MustPublish(u, nodes[0].Busy())
		}
		Wait(time.Second)
		n.Losing(nil)
		n.Delay("n2", 30*time.Millisecond)
		for i := 0; i < 100 && nodes[2].Interest().Differences == 0; i++ {
			Wait(time.Second)
		}
		Wait(time.Second)
		for _, u := range users {
			d.Wants(u, presence.Busy, presence.ActInACall)
		}
	})
}

// Until the next owner has learned of a death, it passes registrations on to the dead node, and has nothing to compare.
func TestRegistrationsAreMadeAgainWithAnOwnerThatLearnsLateOfADeath(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.OwnedBy([]string{"n1", "n2", "n3"}, []string{"n1", "n2"})
		d := nodes[0].Connect(n.UserOn("n1", "viewer"), "desk")
		d.Add(u)
		Wait(interest.DigestEvery / 4) // the comparisons of the start are over
		n.KillNode("n3")
		nodes[0].Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[1].Self})
		Wait(time.Second)
		n.Members("n1", "n2")
		Wait(endpoint.UrgentTime) // so that no alert makes up for the registration
		nodes[1].MustPublish(u, nodes[1].Busy())
		Wait(time.Second)
		d.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// An owner that cannot compare some of the shards still compares the others.
func TestLostUpdateIsRepairedWhileTwoNodesDifferOnTheMembers(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n2", "pub")
		d := nodes[0].Connect(n.UserOn("n1", "viewer"), "desk")
		d.Add(u)
		Wait(interest.DigestEvery / 4) // the comparisons of the start are over
		n.Losing(func(_, to string, e *messages.Envelope) bool { return to == "n1" && len(e.Notifies) > 0 })
		nodes[1].MustPublish(u, nodes[1].Busy())
		Wait(time.Second)
		n.Losing(nil)
		d.Wants(u, presence.Offline, presence.ActOffline) // it was lost

		n.KillNode("n3")
		nodes[0].Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[1].Self})
		Wait(5 * interest.RecheckAfter)
		d.Wants(u, presence.Busy, presence.ActInACall)
	})
}
