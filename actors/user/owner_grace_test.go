package user_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/endpoint"
	"rollcall/actors/online"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/users"
	"rollcall/presence"
	"rollcall/presence/shard"
	"rollcall/test/testkit"
)

// A user's owner dies, and it was also the gateway of the user's device. The device goes offline after the grace
// period, although no node knows where it was connected. A device connected elsewhere stays online.
func TestDevicesOfADeadOwnerGoOfflineAfterTheGrace(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		ghost, alive, early := n.UserOn("n1", "ghost"), n.UserOn("n1", "alive"), n.UserOn("n1", "early")
		for u, at := range map[presence.UserID]*PeerNode{ghost: nodes[0], early: nodes[0], alive: nodes[1]} {
			at.Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		}
		watcher := nodes[2].Connect(Bob, "desk")
		watcher.Add(ghost, alive, early)
		Wait(time.Second)
		watcher.Forget()
		n.KillNode("n1")
		Wait(500 * time.Millisecond)
		nodes[1].Cluster().Suspect("n1", true)
		nodes[2].Cluster().Suspect("n1", true)
		nodes[1].MustRead(Bob, early) // a stand-in has it before the death is known
		Wait(1500 * time.Millisecond)
		n.Members("n2", "n3")
		Wait(10 * time.Second)
		watcher.Wants(ghost, presence.Busy, presence.ActInACall)
		Wait(10 * time.Second)
		watcher.Wants(ghost, presence.Offline, presence.ActOffline)
		watcher.Wants(early, presence.Offline, presence.ActOffline)
		watcher.Forget()
		Wait(2 * time.Minute)
		watcher.Wants(alive, presence.Busy, presence.ActInACall)
		watcher.NeverSaw(presence.Offline)
	})
}

// A partition heals and the handover is slow. Users who were connected throughout are never shown as offline.
func TestSlowHealingOfAPartitionEndsNoLiveSession(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		rest := []topology.Member{nodes[0].Self, nodes[1].Self}
		var u presence.UserID
		for i := 0; ; i++ { // one that n1 has while n3 is away
			u = n.UserOn("n3", fmt.Sprint("still", i, "."))
			if o, _ := topology.NewTable(1, rest).Owner(u.Shard()); o.ID == "n1" {
				break
			}
		}
		nodes[0].Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		watcher := nodes[1].Connect(Bob, "desk")
		watcher.Add(u)
		far := nodes[2].Connect(Bob, "far")
		far.Add(u)
		Wait(time.Second)
		watcher.Forget()
		n.Losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
		Wait(3 * time.Second)
		nodes[2].Cluster().SetMembers([]topology.Member{nodes[2].Self})
		nodes[0].Cluster().SetMembers(rest)
		nodes[1].Cluster().SetMembers(rest)
		Wait(40 * time.Second)
		far.Wants(u, presence.Offline, presence.ActOffline) // as far as n3 knows
		slow := time.Now().Add(4 * time.Second)
		n.Losing(func(_, to string, e *messages.Envelope) bool {
			begins := slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return r.Type == "rollcall.v1.HandoffBegin" })
			return to == "n3" && begins && time.Now().Before(slow)
		})
		n.Members("n1", "n2", "n3")
		nodes[1].Cluster().Lost("n3") // what was given up in between: the watcher registers at once
		Wait(3 * time.Second)
		if until := OwnerOf(nodes[2].System).GraceEnd(u.Shard()); !time.Now().Before(until) {
			t.Error("n3 does not wait for what n1 has")
		}
		Wait(17 * time.Second)
		if until := OwnerOf(nodes[2].System).GraceEnd(u.Shard()); time.Now().Before(until) {
			t.Error("n3 waits although everything is there")
		}
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		watcher.NeverSaw(presence.Offline)
	})
}

// A node was cut off, and its clients have moved. After its return the handover is as slow as under overload, so for
// longer than a lease both sides hold users, and each misses what the gateways tell the other.
func TestNobodyGoesOfflineDuringALongHandover(t *testing.T) {
	testkit.Slow(t)
	const users, handover = 90, 100 * time.Second
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		var phones []*Device
		watchers := []*Device{nodes[0].Connect(Bob, "desk"), nodes[1].Connect(Carol, "laptop")}
		for i := range users {
			phones = append(phones, nodes[i%3].Connect(UserAt(Home, fmt.Sprint("caller", i)), "phone"))
			phones[i].PublishSession(1, presence.Busy, presence.ActInACall)
			for _, d := range watchers {
				d.Add(phones[i].Key.User)
			}
		}
		Wait(time.Second)
		n.Cut(nodes)
		for i := 2; i < users; i += 3 {
			phones[i].SetDeaf(true)
			nodes[0].Connect(phones[i].Key.User, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		}
		Wait(18 * time.Second)
		slowHandover(n, handover)
		n.Members("n1", "n2", "n3")
		nodes[0].Cluster().Lost("n3") // one watcher registers with n3 at once, and the other stays where it is
		Wait(handover / 2)
		owned := nodes[2].Cluster().Owned("n3")
		if last := slices.Max(slices.Collect(owned.All())); !time.Now().Before(OwnerOf(nodes[2].System).GraceEnd(last)) {
			t.Error("n3 no longer waits for a shard that is on its way")
		}
		Wait(handover/2 + online.LeaseTime)
		for _, d := range watchers {
			d.NeverSaw(presence.Offline)
		}
		phones[0].Link.Closed()
		Wait(16 * time.Second)
		watchers[0].Wants(phones[0].Key.User, presence.Offline, presence.ActOffline)
	})
}

// slowHandover spreads the handover of all shards over the given time, from now.
func slowHandover(n *Network, handover time.Duration) {
	healed := time.Now()
	n.Losing(func(_, _ string, e *messages.Envelope) bool {
		return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool {
			m := new(messages.HandoffBegin)
			return r.Type == "rollcall.v1.HandoffBegin" && m.UnmarshalVT(r.Body) == nil && time.Since(healed) < handover*time.Duration(m.Shard)/shard.Count
		})
	})
}

// A node that was cut off learns of sessions from their owners, but not of their renewals.
func TestNodeThatHandsUsersOverEndsNoneOfTheirSessions(t *testing.T) {
	testkit.Slow(t)
	const users, handover = 60, 60 * time.Second
	InNetwork(t, func(_ *testing.T, n *Network) {
		nodes := n.Start(3)
		var phones []*Device
		watcher := nodes[2].Connect(Bob, "desk")
		for i := range users {
			phones = append(phones, nodes[0].Connect(n.UserOn("n1", fmt.Sprint("caller", i, "-")), "phone"))
			phones[i].PublishSession(1, presence.Busy, presence.ActInACall)
			watcher.Add(phones[i].Key.User)
		}
		Wait(time.Second)
		n.Cut(nodes)
		Wait(18 * time.Second)
		slowHandover(n, handover)
		n.Members("n1", "n2", "n3")
		for _, d := range phones {
			d.PublishSession(2, presence.Away, presence.ActAway)
		}
		Wait(5 * time.Second)
		watcher.Forget()
		Wait(handover)
		watcher.NeverSaw(presence.Offline)
	})
}

// The owner returns from a partition and stalls with the handover on its way. Its end of the session has been copied.
func TestStandInAfterAHandoverWaitsForTheDevices(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, u := n.Start(3), n.UserOn("n3", "caller")
		nodes[0].Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		watcher := nodes[1].Connect(Bob, "desk")
		watcher.Add(u)
		Wait(time.Second)
		n.Cut(nodes)
		Wait(18 * time.Second)
		var handedOver atomic.Bool
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool {
				if r.Type == "rollcall.v1.Adopt" {
					handedOver.Store(true)
				}
				return r.Type == "rollcall.v1.Adopt" || r.Type == "rollcall.v1.Page" || r.Type == "rollcall.v1.Fetched" && !handedOver.Load()
			})
		})
		ended, _, err := nodes[2].Store.Copy(u)
		testkit.Must(t, err)
		n.Members("n1", "n2", "n3")
		testkit.Eventually(t, "the handover", handedOver.Load)
		for _, p := range nodes[:2] {
			p.Store.Merge([]users.Commit{ended}, nil, func([]bool, error) {})
			p.Cluster().Suspect("n3", true)
		}
		Wait(10 * time.Second)
		watcher.NeverSaw(presence.Offline)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// A partition heals, but one side keeps suspecting the other and hands nothing over for a minute. Its writes still
// reach the other side.
func TestFlappingAfterAPartitionStillMergesBothSides(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n1", "split")
		nodes[1].Connect(Bob, "desk").Add(u)
		n.Losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
		for _, p := range nodes[:2] {
			p.Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[1].Self})
		}
		nodes[2].Cluster().SetMembers([]topology.Member{nodes[2].Self})
		Wait(time.Second)
		nodes[0].MustPublish(u, nodes[0].Busy())
		nodes[2].MustPublish(u, Note("other side"))
		Wait(20 * time.Second)
		n.Losing(nil)
		n.Members("n1", "n2", "n3")
		for range 4 {
			for _, id := range []string{"n1", "n2"} {
				nodes[2].Cluster().Suspect(id, true)
				nodes[2].Cluster().Suspect(id, false)
			}
		}
		Wait(20 * time.Second)
		for _, p := range nodes[:2] {
			if s := p.MustRead(Bob, u); s.State.Availability != presence.Busy || s.State.Note.Content != "other side" {
				t.Errorf("read through %s: %+v", p.ID, s.State)
			}
		}
	})
}

// A node hands its users over and dies before their watchers get its request to register again.
func TestWatchersRecoverIfALeavingNodesReleaseIsLost(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n2", "pub")
		d := nodes[2].Connect(Bob, "desk")
		d.Add(u)
		Wait(time.Second)
		n.Losing(func(from, to string, e *messages.Envelope) bool {
			return from == "n2" && to == "n3" && len(e.Notifies) > 0
		})
		n.Members("n1", "n2-", "n3")
		n.Settle()
		n.KillNode("n2")
		n.Members("n1", "n3")
		Wait(4 * time.Second)
		nodes[0].MustPublish(u, nodes[0].Busy())
		Wait(time.Second)
		d.Wants(u, presence.Busy, presence.ActInACall)
	})
}

// The owner asks about a departed device, and one gateway does not answer. Another owner may have announced Offline
// already, so the end of a note must not announce the device again.
func TestOwnerAnnouncesNoDeviceWhoseGraceHasEnded(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n1", "u")
		phone, watcher := nodes[1].Connect(u, "phone"), nodes[1].Connect(n.UserOn("n2", "v"), "desk")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		watcher.Add(u)
		Wait(20 * time.Second)
		nodes[0].MustPublish(u, Put(presence.NoteKey, presence.Note{Content: "back soon"}, time.Now().Add(17*time.Second)))
		phone.Link.Closed()
		Wait(14 * time.Second)
		loseInquiries(n, "n3")
		Wait(2 * time.Second)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		watcher.Forget()
		Wait(5 * time.Second)
		watcher.NeverSaw(presence.Busy)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// A client that returns during such an inquiry may have the other owner's Offline, so it is not sent the device either.
func TestReturningWatcherIsSentNoDeviceWhoseGraceHasEnded(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u, viewer := n.UserOn("n1", "u"), n.UserOn("n2", "v")
		phone, watcher := nodes[1].Connect(u, "phone"), nodes[1].Connect(viewer, "desk")
		watcher.Add(u)
		Wait(20 * time.Second)
		_, offline := watcher.Get(u)
		watcher.Link.Closed()
		Wait(endpoint.EndpointGrace + time.Minute)
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		Wait(time.Second)
		phone.Link.Closed()
		Wait(14 * time.Second)
		loseInquiries(n, "n3")
		Wait(2 * time.Second)

		back := nodes[1].Device(viewer, "desk")
		back.Heard = time.Now()
		_, err := nodes[1].Attach(t.Context(), endpoint.Attach{Key: back.Key, Have: map[presence.UserID]presence.Version{u: max(offline, 1)}, Conn: back})
		testkit.Must(t, err)
		Wait(5 * time.Second)
		back.NeverSaw(presence.Busy)
		back.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// The device's gateway dies during a partition. The node that is cut off drops it 5 s later than the other, and still shows
// the device when it returns. That counts only if the gateway has answered it after the other node began the grace.
func TestGatewayThatIsDroppedLateShowsNoDeviceAgain(t *testing.T) {
	for _, c := range []struct {
		home        string // the user's owner before and after the partition
		silentFirst bool
	}{{"n1", true}, {"n3", true}, {"n1", false}, {"n3", false}} {
		InNetwork(t, func(t *testing.T, n *Network) {
			nodes := n.Start(3)
			other, gateway, cut := nodes[0], nodes[1], nodes[2]
			u := n.UserOn(c.home, "u")
			for i := 0; u.Shard() > 100; i++ { // low shards are handed over first
				u = n.UserOn(c.home, fmt.Sprint("u", i))
			}
			near, far := other.Connect(n.UserOn("n1", "v"), "desk"), cut.Connect(n.UserOn("n3", "w"), "desk")
			gateway.Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
			near.Add(u)
			far.Add(u)
			Wait(20 * time.Second)

			n.Losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
			cut.Cluster().Suspect("n2", c.silentFirst)
			Wait(time.Second)
			n.KillNode("n2")
			other.Cluster().SetMembers([]topology.Member{other.Self})
			Wait(4 * time.Second)
			cut.Cluster().Suspect("n2", true)
			Wait(time.Second)
			cut.Cluster().Suspect("n2", false)
			cut.Cluster().SetMembers([]topology.Member{cut.Self})
			Wait(11 * time.Second)
			near.Wants(u, presence.Offline, presence.ActOffline)
			far.Wants(u, presence.Busy, presence.ActInACall)

			near.Forget()
			n.Losing(nil)
			n.Members("n1", "n3")
			Wait(3800 * time.Millisecond) // the later of the two graces ends after 4 s
			if got, _ := far.Get(u); (got.Availability == presence.Offline) != c.silentFirst {
				t.Errorf("%+v: the watcher that was cut off sees %v", c, got.Availability)
			}
			Wait(10 * time.Second)
			far.Wants(u, presence.Offline, presence.ActOffline)
			if c.silentFirst {
				near.NeverSaw(presence.Busy)
			}
		})
	}
}

// loseInquiries keeps owners' questions about sessions from a gateway.
func loseInquiries(n *Network, gateway string) {
	n.Losing(func(_, to string, e *messages.Envelope) bool {
		return to == gateway && slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return r.Type == "rollcall.v1.SessionInquiry" })
	})
}

// A node that was cut off finds one of the others before the second, which has the device. The device's deadline at the
// returning node falls between the two, and the first one's watchers are back already.
func TestReturningNodeEndsNoSessionBeforeItHasFoundAllGateways(t *testing.T) {
	for _, second := range []string{"is found", "has died"} {
		t.Run(second, func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				nodes := n.Start(3)
				u := n.UserOn("n3", "u")
				phone, watcher := nodes[1].Connect(u, "phone"), nodes[0].Connect(n.UserOn("n1", "v"), "desk")
				phone.PublishSession(1, presence.Busy, presence.ActInACall)
				watcher.Add(u)
				Wait(20 * time.Second)
				n.Cut(nodes)
				Wait(13500 * time.Millisecond)
				watcher.Forget()
				n.Losing(nil)
				nodes[0].Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[1].Self, nodes[2].Self})
				nodes[2].Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[2].Self})
				asked, _ := n.CountSent("SessionInquiry")
				if Wait(2 * time.Second); asked.Load() > 4 {
					t.Errorf("the owners have asked %d times in 2 s", asked.Load())
				}
				if s := nodes[2].MustRead(u, u).State; s.Availability != presence.Busy {
					t.Errorf("the returning node reads %v", s.Availability)
				}
				if second == "has died" {
					n.KillNode("n2")
					n.Members("n1", "n3")
					Wait(20 * time.Second)
					watcher.Wants(u, presence.Offline, presence.ActOffline)
					return
				}
				n.Mend(nodes)
				watcher.NeverSaw(presence.Offline)
				watcher.Wants(u, presence.Busy, presence.ActInACall)
			})
		})
	}
}

func TestReturningNodeThatFindsAllGatewaysAtOnceDelaysNoOffline(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n3", "u")
		phone, watcher := nodes[2].Connect(u, "phone"), nodes[2].Connect(n.UserOn("n3", "v"), "desk")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		watcher.Add(u)
		Wait(20 * time.Second)
		phone.Link.Closed()
		n.Cut(nodes)
		Wait(13500 * time.Millisecond)
		n.Losing(nil)
		n.Members("n1", "n2", "n3")
		Wait(2500 * time.Millisecond)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// No statement of the departure has arrived, so the session has no deadline that would make its owner ask again.
func TestUnknownSessionEndsOnceTheOwnerStopsExpectingGateways(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(4)
		u := n.UserOn("n2", "u")
		phone, watcher := nodes[0].Connect(u, "phone"), nodes[1].Connect(n.UserOn("n2", "v"), "desk")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		watcher.Add(u)
		Wait(20 * time.Second)
		n.Losing(func(from, _ string, _ *messages.Envelope) bool { return from == "n1" })
		phone.Link.Closed()
		Wait(2 * endpoint.EndpointGrace)
		n.KillNode("n4")
		nodes[1].Cluster().SetMembers([]topology.Member{nodes[0].Self, nodes[1].Self})
		Wait(10 * time.Second)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		n.Losing(nil)
		three := []topology.Member{nodes[0].Self, nodes[1].Self, nodes[2].Self}
		nodes[0].Cluster().SetMembers(three) // its checksum makes the owner ask just after n3 has returned there
		Wait(1500 * time.Millisecond)
		nodes[1].Cluster().SetMembers(three)
		Wait(2800 * time.Millisecond)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		n.Losing(func(_, _ string, e *messages.Envelope) bool { // later checksums would make it ask too
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return strings.HasPrefix(r.Type, "rollcall.v1.Interest") })
		})
		Wait(2 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

func TestOwnerThatStartedAfterAGatewaysLossKeepsTheDeadline(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		p := presence.DefaultPolicy(Home)
		p.Grace = 2 * time.Minute
		_, err := nodes[0].SetPolicy(t.Context(), p)
		testkit.Must(t, err)
		u := n.OwnedBy([]string{"n2", "n3", "n1"}, []string{"n2", "n3"})
		nodes[2].Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		watcher := nodes[1].Connect(Bob, "desk")
		watcher.Add(u)
		Wait(time.Second)
		n.KillNode("n3")
		n.Members("n1", "n2")
		Wait(30 * time.Second)
		n.Restart("n3", 0)
		n.Members("n1", "n2", "n3")
		Wait(30 * time.Second)
		n.KillNode("n1")
		n.Members("n2", "n3")
		Wait(55 * time.Second)
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		Wait(10 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// What an isolated owner announces arrives when its links are back, and would replace what a stand-in has shown meanwhile.
func TestIsolatedOwnerAnnouncesNoOfflineOfItsOwn(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n1", "isolated")
		nodes[0].MustPublish(u, Put(presence.NoteKey, presence.Note{Content: "brief"}, time.Now().Add(time.Minute)))
		watcher := nodes[0].Connect(Bob, "desk")
		watcher.Add(u)
		after := func(d time.Duration, silent bool, want string) {
			t.Helper()
			nodes[0].Cluster().Suspect("n2", silent)
			nodes[0].Cluster().Suspect("n3", silent)
			Wait(d)
			if got, _ := watcher.Get(u); got.Note.Content != want {
				t.Errorf("the watcher has the note %q, want %q", got.Note.Content, want)
			}
		}
		after(58*time.Second, false, "brief")
		after(5*time.Second, true, "brief")
		after(time.Second, false, "")
	})
}

// A member that only one direction reaches returns to the gossip for moments, in which its queued messages arrive.
func TestLateChecksumOfALostGatewayKeepsTheDeadline(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n1", "alice")
		nodes[2].Connect(u, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		watcher := nodes[1].Connect(Bob, "desk")
		watcher.Add(u)
		Wait(time.Second)
		late := &messages.InterestDigest{Gateway: nodes[2].Cluster().Name, Sessions: true, Contents: true}
		n.KillNode("n3")
		n.Members("n1", "n2")
		Wait(10 * time.Second)
		nodes[1].Cluster().AskNode("n1", late, time.Second, func(any, error) {})
		watcher.Wants(u, presence.Busy, presence.ActInACall)
		Wait(7 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// A quiet device has left through a gateway beyond a partition, after its first gateway has died. That side has announced
// its Offline, while the owner still waits for it. The end looks like a guess that came too early, until the gateways are asked.
func TestMergeTakesNoOfflineBackBeforeTheGatewaysAreAsked(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.OwnedBy([]string{"n3", "n2", "n1"}, []string{"n3", "n1"})
		phone, watcher := nodes[1].Connect(u, "phone"), nodes[2].Connect(n.UserOn("n3", "v"), "desk")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		watcher.Add(u)
		phone.SayQuiet(true)
		Wait(5 * time.Second)
		n.Cut(nodes)
		n.KillNode("n2")
		n.Members("n1")
		phone = nodes[2].Connect(u, "phone")
		Wait(3 * time.Second)
		phone.Link.ClosedBecause(online.Closed)
		Wait(20 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)

		watcher.Forget()
		n.Mend([]*PeerNode{nodes[0], nodes[2]})
		watcher.NeverSaw(presence.Busy)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// A quiet device has closed beyond a partition, where its gateway has then died. The other side still waits as it does for a
// lost gateway, by which measure the end has come too early.
func TestMergeTakesNoOfflineBackThatFollowsALaterStatement(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.OwnedBy([]string{"n3", "n2", "n1"}, []string{"n3", "n1"})
		phone, watcher := nodes[1].Connect(u, "phone"), nodes[0].Connect(n.UserOn("n1", "v"), "desk")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		watcher.Add(u)
		beyond := nodes[2].Connect(n.UserOn("n3", "w"), "wall")
		beyond.Add(u)
		phone.SayQuiet(true)
		Wait(5 * time.Second)
		n.Cut(nodes)
		Wait(2 * time.Second)
		phone.Link.ClosedBecause(online.Closed)
		Wait(4 * time.Second)
		n.KillNode("n2")
		n.Members("n1")
		Wait(20 * time.Second)
		watcher.Wants(u, presence.Offline, presence.ActOffline)
		beyond.Wants(u, presence.Busy, presence.ActInACall)

		watcher.Forget()
		n.Mend([]*PeerNode{nodes[0], nodes[2]})
		watcher.NeverSaw(presence.Busy)
		beyond.Wants(u, presence.Offline, presence.ActOffline)
	})
}

// A quiet watcher may notice nothing while its node is cut off, and gets what that node has announced meanwhile.
func TestOwnerThatIsCutOffEndsNoSessionUntilItIsBack(t *testing.T) {
	for _, others := range []string{"return", "are forgotten"} {
		t.Run(others, func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				nodes := n.Start(3)
				u := n.UserOn("n3", "u")
				phone, watcher := nodes[0].Connect(u, "phone"), nodes[2].Connect(n.UserOn("n3", "v"), "desk")
				phone.PublishSession(1, presence.Busy, presence.ActInACall)
				watcher.Add(u)
				Wait(5 * time.Second)
				n.Cut(nodes)
				nodes[2].SetCutOff(true)
				Wait(online.MaxSilence + 90*time.Second)
				watcher.NeverSaw(presence.Offline)

				if others == "are forgotten" {
					nodes[2].SetCutOff(false)
					Wait(time.Second)
					watcher.Wants(u, presence.Offline, presence.ActOffline)
					return
				}
				n.Losing(nil)
				nodes[2].Cluster().SetMembers([]topology.Member{nodes[1].Self, nodes[2].Self})
				nodes[2].SetCutOff(false)
				Wait(2 * time.Second)
				n.Mend(nodes)
				watcher.NeverSaw(presence.Offline)
				watcher.Wants(u, presence.Busy, presence.ActInACall)
			})
		})
	}
}

// The first read of a user with an overdue session waits for an inquiry.
func TestUserThatIsLoadedWhileItsOwnerIsCutOffIsServedAfterwards(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(1)
		phone := nodes[0].Connect(Bob, "phone")
		phone.PublishSession(1, presence.Busy, presence.ActInACall)
		phone.Link.Closed()
		Wait(5 * time.Second)
		restarted := n.Restart("n1", 0)
		restarted.SetCutOff(true)
		Wait(20 * time.Second)
		n.Members("n1")
		testkit.Must(t, restarted.Wake(Bob))
		Wait(5 * time.Second)
		if s := restarted.MustRead(Bob, Bob).State; s.Availability == presence.Offline {
			t.Error("the session was ended while the node was cut off")
		}
		restarted.SetCutOff(false)
		Wait(time.Second)
		if s := restarted.MustRead(Bob, Bob).State; s.Availability != presence.Offline {
			t.Errorf("the user is %v", s.Availability)
		}
	})
}
