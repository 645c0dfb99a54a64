package user_test

import (
	"testing"
	"time"

	. "rollcall/actors/internal/actortest"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A node that missed a block owns the user again, and the replica that has the block does not answer. No viewer gets a
// new state until the blocks are known. Existing watchers keep their last state.
func TestUserIsHiddenUntilItsBlocksAreKnown(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.OwnedBy([]string{"n1", "n3", "n2"}, []string{"n1", "n3"}, []string{"n1", "n2"})
		nodes[0].MustPublish(u, nodes[0].Busy())
		blocked, colleague := nodes[0].Connect(Bob, "desk"), nodes[0].Connect(Carol, "desk")
		blocked.Add(u)
		colleague.Add(u)
		Wait(time.Second)
		n.KillNode("n2")
		n.Members("n1", "n3")
		Wait(time.Second)
		nodes[0].MustPublish(u, Block(Bob, true))
		Wait(time.Second)
		blocked.Wants(u, presence.Offline, presence.ActOffline)
		colleague.Forget()
		n.KillNode("n3")
		n.Losing(func(_, to string, e *messages.Envelope) bool { // what n1 has stored does not reach n2
			return to == "n2" && len(e.Routed) == 1 &&
				(e.Routed[0].Type == "rollcall.v1.Fetched" || e.Routed[0].Type == "rollcall.v1.Differs")
		})
		owner := n.Restart("n2", 0)
		n.Members("n1", "n2")
		Wait(time.Second)
		late := nodes[0].Connect(n.OwnedBy([]string{"n2", "n1"}), "phone")
		late.Add(u)
		for range 20 {
			for _, viewer := range []presence.UserID{Bob, Carol} {
				if s := owner.MustRead(viewer, u); s.State.Availability != presence.PresenceUnknown {
					t.Errorf("%s reads %+v", viewer, s.State)
				}
			}
			if s := owner.MustRead(u, u); s.State.Availability != presence.Busy {
				t.Errorf("the user reads of themself %+v", s.State)
			}
			Wait(100 * time.Millisecond)
		}
		late.Wants(u, presence.PresenceUnknown, presence.ActPresenceUnknown)
		n.Losing(nil)
		Wait(5 * time.Second)
		colleague.NeverSaw(presence.Offline)
		colleague.NeverSaw(presence.PresenceUnknown)
		owner.MustPublish(u, owner.Away())
		Wait(time.Second)
		blocked.Wants(u, presence.Offline, presence.ActOffline)
		for _, d := range []*Device{colleague, late} {
			d.Wants(u, presence.Away, presence.ActAway)
		}
		for viewer, want := range map[presence.UserID]presence.Availability{Bob: presence.Offline, Carol: presence.Away} {
			if s := owner.MustRead(viewer, u); s.State.Availability != want {
				t.Errorf("%s reads %+v", viewer, s.State)
			}
		}
	})
}
