package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// ownedBy is a user whose owner is the last of each list of members.
func (n *network) ownedBy(lists ...[]string) presence.UserID {
next:
	for i := 0; ; i++ {
		u := userAt(home, fmt.Sprint("owned", i))
		for _, ids := range lists {
			var list []topology.Member
			for _, id := range ids {
				list = append(list, n.nodes[id].self)
			}
			if o, _ := topology.NewTable(0, list).Owner(u.Shard()); o.ID != ids[len(ids)-1] {
				continue next
			}
		}
		return u
	}
}

// A node that missed a block owns the user again, and the replica that has the block does not answer. No viewer gets a
// new state until the blocks are known. Existing watchers keep their last state.
func TestUserIsHiddenUntilItsBlocksAreKnown(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.ownedBy([]string{"n1", "n3", "n2"}, []string{"n1", "n3"}, []string{"n1", "n2"})
		nodes[0].publish(u, nodes[0].busy())
		blocked, colleague := nodes[0].connect(bob, "desk"), nodes[0].connect(carol, "desk")
		blocked.add(u)
		colleague.add(u)
		wait(time.Second)
		n.kill("n2")
		n.members("n1", "n3")
		wait(time.Second)
		nodes[0].publish(u, block(bob, true))
		wait(time.Second)
		blocked.wants(u, presence.Offline, presence.ActOffline)
		colleague.forget()
		n.kill("n3")
		n.losing(func(_, to string, e *messages.Envelope) bool { // what n1 has stored does not reach n2
			return to == "n2" && len(e.Routed) == 1 &&
				(e.Routed[0].Type == "rollcall.v1.Fetched" || e.Routed[0].Type == "rollcall.v1.Differs")
		})
		owner := n.restart("n2", 0)
		n.members("n1", "n2")
		wait(time.Second)
		late := nodes[0].connect(n.ownedBy([]string{"n2", "n1"}), "phone")
		late.add(u)
		for range 20 {
			for _, viewer := range []presence.UserID{bob, carol} {
				if s := owner.read(viewer, u); s.State.Availability != presence.PresenceUnknown {
					t.Errorf("%s reads %+v", viewer, s.State)
				}
			}
			if s := owner.read(u, u); s.State.Availability != presence.Busy {
				t.Errorf("the user reads of themself %+v", s.State)
			}
			wait(100 * time.Millisecond)
		}
		late.wants(u, presence.PresenceUnknown, presence.ActPresenceUnknown)
		n.losing(nil)
		wait(5 * time.Second)
		colleague.neverSaw(presence.Offline)
		colleague.neverSaw(presence.PresenceUnknown)
		owner.publish(u, owner.away())
		wait(time.Second)
		blocked.wants(u, presence.Offline, presence.ActOffline)
		for _, d := range []*device{colleague, late} {
			d.wants(u, presence.Away, presence.ActAway)
		}
		for viewer, want := range map[presence.UserID]presence.Availability{bob: presence.Offline, carol: presence.Away} {
			if s := owner.read(viewer, u); s.State.Availability != want {
				t.Errorf("%s reads %+v", viewer, s.State)
			}
		}
	})
}
