package actors

import (
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// cut separates the last node from the others, and tells both sides. mend undoes it.
func (n *network) cut(nodes []*peerNode) {
	last := nodes[len(nodes)-1]
	n.losing(func(from, to string, _ *messages.Envelope) bool { return from == last.id || to == last.id })
	var rest []topology.Member
	for _, p := range nodes[:len(nodes)-1] {
		rest = append(rest, p.self)
	}
	for _, p := range nodes[:len(nodes)-1] {
		p.Cluster().SetMembers(rest)
	}
	last.Cluster().SetMembers([]topology.Member{last.self})
	wait(time.Second)
}

func (n *network) mend(nodes []*peerNode) {
	var ids []string
	for _, p := range nodes {
		ids = append(ids, p.id)
	}
	n.losing(nil)
	n.members(ids...)
	n.settle()
	wait(8 * time.Second)
}

// During a partition a user unblocks somebody on one side and later blocks them again on the other. The block stays.
func TestLastBlockWinsAfterAPartition(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		for _, owner := range testkit.Cases("n1", "n3") {
			for _, last := range testkit.Cases(false, true) {
				u := n.userOn(owner, "owner")
				nodes[0].publish(u, nodes[0].busy())
				nodes[0].publish(u, block(carol, last))
				wait(time.Second)
				n.cut(nodes)
				nodes[2].publish(u, block(carol, !last))
				wait(1200 * time.Millisecond)
				nodes[0].publish(u, block(carol, last))
				n.mend(nodes)
				for _, p := range nodes {
					blocked, err := p.Blocks(t.Context(), u)
					if err != nil || (len(blocked) == 1) != last {
						t.Errorf("owner %s: %s lists %v as blocked, want %v (%v)", owner, p.id, blocked, last, err)
					}
					if sees := p.read(carol, u).State.Availability; (sees == presence.Offline) != last {
						t.Errorf("owner %s: by way of %s %v is seen, blocked last: %v", owner, p.id, sees, last)
					}
				}
			}
		}
	})
}

// A device publishes at a gateway that is cut off, then moves to another and publishes its earlier state again.
func TestLastDeviceStateWinsAfterAPartition(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		for _, owner := range testkit.Cases("n1", "n3") {
			u := n.userOn(owner, "mover")
			nodes[1].connect(u, "phone").session(presence.Mobile, presence.Available, presence.ActAvailable)
			wait(time.Second)
			n.cut(nodes)
			there := nodes[2].connect(u, "phone")
			there.session(presence.Mobile, presence.Busy, presence.ActInACall)
			wait(time.Second)
			there.link.Closed()
			nodes[0].connect(u, "phone").session(presence.Mobile, presence.Available, presence.ActAvailable)
			wait(time.Second)
			n.mend(nodes)
			for _, p := range nodes {
				if s := p.read(bob, u); s.State.Availability != presence.Available {
					t.Errorf("owner %s: by way of %s the device is %v", owner, p.id, s.State.Availability)
				}
			}
		}
	})
}
