package actors

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A user's owner dies, and it was also the gateway of the user's device. The device goes offline after the grace
// period, although no node knows where it was connected. A device connected elsewhere stays online.
func TestDevicesOfADeadOwnerGoOfflineAfterTheGrace(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		ghost, alive, early := n.userOn("n1", "ghost"), n.userOn("n1", "alive"), n.userOn("n1", "early")
		for u, at := range map[presence.UserID]*peerNode{ghost: nodes[0], early: nodes[0], alive: nodes[1]} {
			at.connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		}
		watcher := nodes[2].connect(bob, "desk")
		watcher.add(ghost, alive, early)
		wait(time.Second)
		watcher.forget()
		n.kill("n1")
		wait(500 * time.Millisecond)
		nodes[1].Cluster().Suspect("n1", true)
		nodes[2].Cluster().Suspect("n1", true)
		nodes[1].read(bob, early) // a stand-in has it before the death is known
		wait(1500 * time.Millisecond)
		n.members("n2", "n3")
		wait(10 * time.Second)
		watcher.wants(ghost, presence.Busy, presence.ActInACall)
		wait(10 * time.Second)
		watcher.wants(ghost, presence.Offline, presence.ActOffline)
		watcher.wants(early, presence.Offline, presence.ActOffline)
		watcher.forget()
		wait(2 * time.Minute)
		watcher.wants(alive, presence.Busy, presence.ActInACall)
		watcher.neverSaw(presence.Offline)
	})
}

// A partition heals and the handover is slow. Users who were connected throughout are never shown as offline.
func TestSlowHealingOfAPartitionEndsNoLiveSession(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		rest := []topology.Member{nodes[0].self, nodes[1].self}
		var u presence.UserID
		for i := 0; ; i++ { // one that n1 has while n3 is away
			u = n.userOn("n3", fmt.Sprint("still", i, "."))
			if o, _ := topology.NewTable(1, rest).Owner(u.Shard()); o.ID == "n1" {
				break
			}
		}
		nodes[0].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		watcher := nodes[1].connect(bob, "desk")
		watcher.add(u)
		far := nodes[2].connect(bob, "far")
		far.add(u)
		wait(time.Second)
		watcher.forget()
		n.losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
		wait(3 * time.Second)
		nodes[2].Cluster().SetMembers([]topology.Member{nodes[2].self})
		nodes[0].Cluster().SetMembers(rest)
		nodes[1].Cluster().SetMembers(rest)
		wait(40 * time.Second)
		far.wants(u, presence.Offline, presence.ActOffline) // as far as n3 knows
		slow := time.Now().Add(4 * time.Second)
		n.losing(func(_, to string, e *messages.Envelope) bool {
			begins := slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return r.Type == "rollcall.v1.HandoffBegin" })
			return to == "n3" && begins && time.Now().Before(slow)
		})
		n.members("n1", "n2", "n3")
		nodes[1].Cluster().Lost("n3") // what was given up in between: the watcher registers at once
		wait(3 * time.Second)
		if until := nodes[2].owner.GraceEnd(u.Shard()); !time.Now().Before(until) {
			t.Error("n3 does not wait for what n1 has")
		}
		wait(17 * time.Second)
		if until := nodes[2].owner.GraceEnd(u.Shard()); time.Now().Before(until) {
			t.Error("n3 waits although everything is there")
		}
		watcher.wants(u, presence.Busy, presence.ActInACall)
		watcher.neverSaw(presence.Offline)
	})
}

// A partition heals, but one side keeps suspecting the other and hands nothing over for a minute. Its writes still
// reach the other side.
func TestFlappingAfterAPartitionStillMergesBothSides(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n1", "split")
		nodes[1].connect(bob, "desk").add(u)
		n.losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
		for _, p := range nodes[:2] {
			p.Cluster().SetMembers([]topology.Member{nodes[0].self, nodes[1].self})
		}
		nodes[2].Cluster().SetMembers([]topology.Member{nodes[2].self})
		wait(time.Second)
		nodes[0].publish(u, nodes[0].busy())
		nodes[2].publish(u, note("other side"))
		wait(20 * time.Second)
		n.losing(nil)
		n.members("n1", "n2", "n3")
		for range 4 {
			for _, id := range []string{"n1", "n2"} {
				nodes[2].Cluster().Suspect(id, true)
				nodes[2].Cluster().Suspect(id, false)
			}
		}
		wait(20 * time.Second)
		for _, p := range nodes[:2] {
			if s := p.read(bob, u); s.State.Availability != presence.Busy || s.State.Note.Content != "other side" {
				t.Errorf("read through %s: %+v", p.id, s.State)
			}
		}
	})
}

// A node hands its users over and dies before their watchers get its request to register again.
func TestWatchersRecoverIfALeavingNodesReleaseIsLost(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n2", "pub")
		d := nodes[2].connect(bob, "desk")
		d.add(u)
		wait(time.Second)
		n.losing(func(from, to string, e *messages.Envelope) bool {
			return from == "n2" && to == "n3" && len(e.Notifies) > 0
		})
		n.members("n1", "n2-", "n3")
		n.settle()
		n.kill("n2")
		n.members("n1", "n3")
		wait(4 * time.Second)
		nodes[0].publish(u, nodes[0].busy())
		wait(time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}
