package user_test

import (
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/cluster/topology"
	"rollcall/presence"
)

// A gateway of release 1.1.0 drops the data, so its checksums would never agree with the owner's.
func TestANoteIsShownWithoutItsDataBesideARolledBackNode(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(2)
		u := n.UserOn("n1", "writer")
		nodes[0].MustPublish(u, Put(presence.NoteKey, presence.Note{Content: "away", Data: "1"}, time.Time{}))
		for _, step := range []struct {
			protocol uint32
			want     string
		}{{topology.NoteDataProtocol - 1, ""}, {topology.NoteDataProtocol, "1"}} {
			nodes[1].Self.Protocol = step.protocol
			n.Members("n1", "n2")
			Wait(time.Second)
			if got := nodes[0].MustRead(Bob, u).State.Note; got.Content != "away" || got.Data != step.want {
				t.Errorf("beside the protocol %d the note is %+v", step.protocol, got)
			}
		}
	})
}
