package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/presence"
)

// After the loss of a node, endpoints register again at once with owners that keep up, and at the
// least rate with one that is behind.
func TestRegistrationsFollowTheOwnersBacklog(t *testing.T) {
	const endpoints = 2 * minRegistrationRate
	for name, backlog := range map[string]time.Duration{"idle": 0, "behind": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				nodes := []*peerNode{n.add("n1", 1, nil), n.add("n2", 1, nil), n.add("n3", 1, nil)}
				for _, node := range nodes {
					node.self.Protocol = ForwardProtocol
				}
				n.members("n1", "n2", "n3")
				n.settle()
				u := n.ownedBy([]string{"n1", "n2", "n3"}, []string{"n1", "n2"})
				nodes[0].publish(u, nodes[0].away())
				var devices []*device
				for i := range endpoints {
					d := nodes[0].connect(userAt(home, fmt.Sprint("viewer", i)), "desk")
					d.add(u)
					devices = append(devices, d)
				}
				for range 2 {
					nodes[0].Backlog(t.Context()) // learns the round trips
				}
				wait(5 * time.Second)
				n.Delay("n2", backlog)
				registers, _ := n.countSent("Registers")
				n.kill("n3")
				n.members("n1", "n2")
				wait(time.Second)
				if sent := registers.Load(); backlog == 0 && sent != endpoints || backlog > 0 && sent > minRegistrationRate {
					t.Errorf("%d of %d endpoints have registered after a second", sent, endpoints)
				}
				wait(5 * time.Second)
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
