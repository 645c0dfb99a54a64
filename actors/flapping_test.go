package actors

import (
	"testing"
	"time"

	"rollcall/internal/testkit"
	"rollcall/presence"
)

// A device that connects during a hold-down renews its lease at its own node alone. The owner knows
// its session from replication, and its gateway from the session's stamp.
func TestSessionStartedDuringAHoldDownSurvives(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n1", "still")
		d := nodes[0].connect(bob, "desk")
		d.add(u)
		flap := func(times int) {
			for range times {
				for _, is := range []bool{true, false} {
					for _, id := range []string{"n1", "n3"} {
						n.nodes[id].Cluster().Suspect("n2", is)
						nodes[1].Cluster().Suspect(id, is)
					}
					wait(time.Second)
				}
			}
		}
		flap(4)
		nodes[1].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		flap(1)
		d.wants(u, presence.Busy, presence.ActInACall)
		d.forget()
		flap(50)
		wait(2 * time.Minute)
		d.neverSaw(presence.Offline)
	})
}

// The gateway holds the owner down for longer than the owner holds the gateway down. Meanwhile the
// owner gets no renewals, but still ends the session of a device that it knows to have left.
func TestUnequalHoldDownsEndNoLiveSession(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		stays, leaves := n.userOn("n1", "stays"), n.userOn("n1", "leaves")
		nodes[1].connect(stays, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		phone := nodes[1].connect(leaves, "phone")
		phone.publishSession(1, presence.Busy, presence.ActInACall)
		d := nodes[0].connect(bob, "desk")
		d.add(stays)
		wait(time.Second)
		d.forget()
		for range 3 {
			nodes[0].Cluster().Suspect("n2", true)
			nodes[0].Cluster().Suspect("n2", false)
		}
		phone.link.Closed()
		wait(20 * time.Second)
		if got := nodes[0].read(bob, leaves).State.Availability; got != presence.Offline {
			t.Errorf("the device that has left is %v", got)
		}
		nodes[1].Cluster().Suspect("n1", true)
		nodes[2].Cluster().Suspect("n1", true)
		wait(100 * time.Second)
		d.neverSaw(presence.Offline)
	})
}
