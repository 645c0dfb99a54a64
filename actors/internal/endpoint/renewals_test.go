package endpoint_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "rollcall/actors/internal/actortest"
	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

func TestRenewalsCrossNodesInBatchesUnlessAMemberIsOlder(t *testing.T) {
	testkit.Slow(t)
	const devices = 300
	for _, protocol := range []uint32{env.RenewalProtocol - 1, env.RenewalProtocol} {
		InNetwork(t, func(t *testing.T, n *Network) {
			nodes := n.StartSpeaking(2, protocol)
			watcher := nodes[1].Connect(Bob, "desk")
			var u presence.UserID
			for i := range devices {
				u = n.UserOn("n2", fmt.Sprint("user", i, "-"))
				nodes[0].Connect(u, "desk").PublishSession(1, presence.Busy, presence.ActInACall)
			}
			watcher.Add(u)
			Wait(time.Second)
			watcher.Forget()
			publishes, _ := n.CountSent("Publish")
			Wait(3 * env.LeaseTime)
			watcher.NeverSaw(presence.Offline)
			if sent := publishes.Load(); protocol == env.RenewalProtocol && sent > 0 || protocol < env.RenewalProtocol && sent < 4*devices {
				t.Errorf("protocol %d: %d renewals were requests", protocol, sent)
			}
		})
	}
}

// An overloaded owner is often suspected. If no other node can stand in for it, requests would only add to its load.
func TestRenewalsBecomeRequestsOnlyForAStandIn(t *testing.T) {
	testkit.Slow(t)
	for _, members := range [][]string{{"n1", "n2"}, {"n1", "n2", "n3"}} {
		InNetwork(t, func(t *testing.T, n *Network) {
			nodes := n.StartSpeaking(len(members), env.RenewalProtocol)
			nodes[0].Self.Roles = topology.Gateway
			n.Members(members...)
			n.Settle()
			u, watcher := n.UserOn("n2", "user"), nodes[1].Connect(Bob, "desk")
			nodes[0].Connect(u, "desk").PublishSession(1, presence.Busy, presence.ActInACall)
			watcher.Add(u)
			Wait(time.Second)
			watcher.Forget()
			nodes[0].Cluster().Suspect("n2", true)
			Wait(5 * time.Second)
			batches, _ := n.CountSent("Renewals")
			Wait(3 * env.LeaseTime)
			watcher.NeverSaw(presence.Offline)
			if sent, hasStandIn := batches.Load(), len(members) > 2; (sent == 0) != hasStandIn {
				t.Errorf("%d members: %d batches were sent", len(members), sent)
			}
		})
	}
}

// renewing returns the device of a user whom another node owns, its watcher, and the device's first renewal.
func renewing(n *Network) (nodes []*PeerNode, u presence.UserID, d, watcher *Device, renewal *messages.Renewals) {
	nodes, u = n.StartSpeaking(2, env.RenewalProtocol), n.UserOn("n2", "user")
	d, watcher = nodes[0].Connect(u, "desk"), nodes[1].Connect(Bob, "desk")
	d.PublishSession(1, presence.Busy, presence.ActInACall)
	watcher.Add(u)
	first := make(chan *messages.Renewals, 1)
	n.Losing(func(_, _ string, e *messages.Envelope) bool {
		for _, r := range e.Routed {
			if m := new(messages.Renewals); r.Type == "rollcall.v1.Renewals" && len(first) == 0 && m.UnmarshalVT(r.Body) == nil {
				first <- m
			}
		}
		return false
	})
	Wait(env.RenewLeaseEvery)
	return nodes, u, d, watcher, <-first
}

func TestLateRenewalDoesNotKeepADeviceThatHasLeft(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, u, d, watcher, late := renewing(n)
		d.Link.Closed()
		Wait(time.Second)
		testkit.Must(t, nodes[0].Cluster().TellNode("n2", late))
		Wait(presence.DefaultPolicy(Home).Grace)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

func TestLostRenewalsEndNoSession(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(_ *testing.T, n *Network) {
		_, _, _, watcher, _ := renewing(n)
		watcher.Forget()
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Renewals"
		})
		Wait(4 * env.LeaseTime)
		watcher.NeverSaw(presence.Offline)
	})
}

func TestRenewalRestoresASessionThatTheOwnerHasEnded(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(_ *testing.T, n *Network) {
		_, u, _, watcher, _ := renewing(n)
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return len(e.Routed) > 0 && strings.HasPrefix(e.Routed[0].Type, "rollcall.v1.Renew") // and the owner's request for one
		})
		Wait(2 * env.LeaseTime)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
		n.Losing(nil)
		Wait(env.RenewLeaseEvery + 2*time.Second)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// Each false Offline would add a commit and a fan-out to the overload that has delayed the renewal.
func TestBacklogEndsOnlyTheSessionsOfDevicesThatHaveLeft(t *testing.T) {
	testkit.Slow(t)
	grace := presence.DefaultPolicy(Home).Grace
	for _, backlog := range []time.Duration{grace / 2, 50 * time.Second, 2 * time.Minute} {
		InNetwork(t, func(_ *testing.T, n *Network) {
			_, u, d, watcher, _ := renewing(n)
			watcher.Forget()
			n.Losing(func(_, _ string, e *messages.Envelope) bool { // so that the shortest backlog matters too
				return backlog < grace && len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Renewals"
			})
			n.Delay("n2", backlog)
			Wait(5 * env.LeaseTime)
			watcher.NeverSaw(presence.Offline)
			d.Link.Closed()
			Wait(grace + 5*time.Second) // the commit waits for the other node's late answer
			if backlog > grace {        // the owner refuses so old a departure, because the device may have returned
				n.Delay("n2", 0)
				Wait(backlog + 90*time.Second)
			}
			watcher.Wants(u, presence.Offline, presence.ActOffline)
		})
	}
}

func TestDepartureThatAFullQueueDroppedIsShownAfterTheBacklog(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		_, u, d, watcher, _ := renewing(n)
		var questions atomic.Int32
		n.Losing(func(from, _ string, e *messages.Envelope) bool {
			if len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.RenewInFull" {
				questions.Add(1)
			}
			return from == "n1"
		})
		d.Link.Closed()
		Wait(5 * env.LeaseTime)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		if got := questions.Load(); got != 1 {
			t.Errorf("the owner asked for %d renewals during the backlog, want 1", got)
		}
		n.Losing(nil)
		Wait(90 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

func TestOwnerProbesRarelyDuringABacklogAndAsksAgainAfterIt(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, _, _, watcher, _ := renewing(n)
		for i := range 100 {
			nodes[0].Connect(n.UserOn("n2", fmt.Sprint("other", i, "-")), "desk").PublishSession(1, presence.Busy, presence.ActInACall)
		}
		Wait(time.Second)
		watcher.Forget()
		var probes atomic.Int32
		n.Losing(func(from, _ string, e *messages.Envelope) bool {
			if from == "n2" && len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Barrier" {
				probes.Add(1)
			}
			return from == "n1"
		})
		Wait(300 * time.Second)
		if got := probes.Load(); got > 300 {
			t.Errorf("%d probes in 300 s, want at most one a second", got)
		}
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Renewals"
		})
		Wait(3 * env.LeaseTime)
		watcher.NeverSaw(presence.Offline)
	})
}

func TestOwnerAsksAgainAfterALostQuestionAndALateRenewal(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, u, _, watcher, late := renewing(n)
		watcher.Forget()
		var asked atomic.Bool
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool {
				return r.Type == "rollcall.v1.Renewals" || r.Type == "rollcall.v1.RenewInFull" && !asked.Swap(true)
			})
		})
		for end := time.Now().Add(2 * env.LeaseTime); !asked.Load(); Wait(time.Second) {
			if time.Now().After(end) {
				t.Fatal("the owner has not asked for a renewal")
			}
		}
		renewal := late.Renewals[0]
		renewal.Gateway, renewal.Expires = late.Gateway, time.Now().Add(env.LeaseTime/2).UnixMilli()
		testkit.Must(t, nodes[1].Cluster().Tell(cluster.User(u), renewal))
		Wait(2 * env.LeaseTime)
		watcher.NeverSaw(presence.Offline)
	})
}

// A dead gateway fails every probe, which must not count as a backlog.
func TestDeviceThatMovedToADeadGatewayGoesOffline(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, u, _, watcher, last := renewing(n)
		moved := &messages.Subscribe{Endpoint: last.Renewals[0].Endpoint, Gateway: "dead", Attached: time.Now().UnixMilli()}
		testkit.Must(t, nodes[1].Cluster().Tell(cluster.User(u), moved))
		Wait(env.LeaseTime + 10*time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}
