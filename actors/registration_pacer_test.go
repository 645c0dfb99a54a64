package actors

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// measuring starts three nodes that answer barriers and know their round trips.
func (n *network) measuring() []*peerNode {
	nodes := n.startSpeaking(3, ForwardProtocol)
	for _, node := range nodes {
		for range 2 {
			node.Backlog(n.t.Context())
		}
	}
	return nodes
}

// watchedByMany has count endpoints of n1 watch a user whom n3 owns, and n2 without n3.
func (n *network) watchedByMany(count int) (nodes []*peerNode, u presence.UserID, devices []*device) {
	nodes = n.measuring()
	u = n.ownedBy([]string{"n1", "n2", "n3"}, []string{"n1", "n2"})
	nodes[0].publish(u, nodes[0].away())
	for i := range count {
		d := nodes[0].connect(userAt(home, fmt.Sprint("viewer", i)), "desk")
		d.add(u)
		devices = append(devices, d)
	}
	wait(2 * endpoint.UrgentTime)
	return nodes, u, devices
}

// After the loss of a node, endpoints register again at once with owners that keep up, and at the
// least rate with one that is behind.
func TestRegistrationsFollowTheOwnersBacklog(t *testing.T) {
	testkit.Slow(t)
	const endpoints = 4 * endpoint.MinRegistrationRate
	for name, backlog := range map[string]time.Duration{"idle": 0, "behind": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				nodes, u, devices := n.watchedByMany(endpoints)
				n.Delay("n2", backlog)
				registers, _ := n.countSent("Registers")
				n.kill("n3")
				n.members("n1", "n2")
				wait(time.Second)
				if sent := registers.Load(); backlog == 0 && sent != endpoints || backlog > 0 && sent > endpoint.MinRegistrationRate {
					t.Errorf("%d of %d endpoints have registered after a second", sent, endpoints)
				}
				wait(5 * time.Second)
				if sent := registers.Load(); sent < endpoints {
					t.Errorf("%d of %d endpoints have registered in the end", sent, endpoints)
				}
				nodes[0].publish(u, nodes[0].busy())
				wait(6 * time.Second)
				for _, d := range devices {
					d.wants(u, presence.Busy, presence.ActInACall)
				}
				if repaired := nodes[0].Interest().Differences; repaired != 0 {
					t.Errorf("%d shards were taken for lost while their registrations waited", repaired)
				}
			})
		})
	}
}

// isBarrier selects the envelopes whose loss makes a cluster look overloaded.
func isBarrier(_, _ string, e *messages.Envelope) bool {
	return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return r.Type == "rollcall.v1.Barrier" })
}

// A change reaches its watchers although their turns to register again are many seconds away.
func TestChangesOvertakeLostRegistrations(t *testing.T) {
	testkit.Slow(t)
	dead := func(n *network) { n.kill("n3"); n.members("n1", "n2") }
	stories := map[string]func(n *network, nodes []*peerNode, u presence.UserID){
		"after the death": func(n *network, nodes []*peerNode, u presence.UserID) {
			dead(n)
			wait(time.Second)
			nodes[1].publish(u, nodes[1].busy())
		},
		"at the stand-in, before the gateway suspects the owner": func(n *network, nodes []*peerNode, u presence.UserID) {
			n.kill("n3")
			nodes[1].Cluster().Suspect("n3", true)
			nodes[1].publish(u, nodes[1].busy())
			wait(time.Second)
			nodes[0].Cluster().Suspect("n3", true)
		},
		"after the owner has returned": func(n *network, nodes []*peerNode, u presence.UserID) {
			dead(n)
			wait(time.Second)
			back := n.restart("n3", 0)
			back.self.Protocol = ForwardProtocol
			n.members("n1", "n2", "n3")
			n.settle()
			back.publish(u, back.busy())
		},
		"stored but not delivered by the dead owner": func(n *network, nodes []*peerNode, u presence.UserID) {
			n.losing(func(from, to string, e *messages.Envelope) bool {
				return from == "n3" && len(e.Notifies) > 0 || isBarrier(from, to, e)
			})
			nodes[2].publish(u, nodes[2].busy())
			dead(n)
		},
	}
	for _, name := range testkit.Cases(slices.Sorted(maps.Keys(stories))...) {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				nodes, u, devices := n.watchedByMany(9 * endpoint.MinRegistrationRate)
				n.losing(isBarrier)
				stories[name](n, nodes, u)
				wait(3 * time.Second) // a user without a device is announced after the owner's grace
				if !nodes[0].gateway.Reregistering() {
					t.Fatal("all endpoints have had their turns")
				}
				for _, d := range devices {
					d.wants(u, presence.Busy, presence.ActInACall)
				}
			})
		})
	}
}

// An endpoint whose lost registrations wait can still watch somebody new.
func TestNewWatchesDoNotWaitForLostOnes(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes, _, devices := n.watchedByMany(4 * endpoint.MinRegistrationRate)
		other := n.userOn("n1", "other")
		nodes[0].publish(other, nodes[0].busy())
		n.Delay("n2", 100*time.Millisecond)
		n.kill("n3")
		n.members("n1", "n2")
		wait(time.Second)
		for _, d := range devices {
			if err := d.link.Watch(9, WatchChange{Add: []presence.UserID{other}}); err != nil {
				t.Fatal(err)
			}
		}
		wait(time.Second)
		for _, d := range devices {
			d.wants(other, presence.Busy, presence.ActInACall)
		}
	})
}
