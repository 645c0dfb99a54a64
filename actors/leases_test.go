package actors_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors"
	. "rollcall/actors/internal/actortest"
	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/internal/base/online"
	"rollcall/internal/base/peerversion"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

func stampAt(t time.Time) presence.Stamp {
	return presence.Stamp{Version: new(presence.Clock).Next(t), Node: 1}
}

func handOver(from *PeerNode, u presence.UserID, e presence.Element) {
	m := &messages.Adopt{Elements: []*messages.Element{messages.FromElement(e)}}
	from.Cluster().Ask(cluster.User(u), m, time.Second, func(any, error) {})
}

// The timer that extends an expired lease fires a little late, and much later under load. Nothing that the owner does
// in between may take the device for absent.
func TestLeaseIsExtendedBeforeItsTimerFires(t *testing.T) {
	testkit.Slow(t)
	for name, interfere := range map[string]func(owner *PeerNode, u presence.UserID){
		"a publish": func(owner *PeerNode, u presence.UserID) { owner.MustPublish(u, Note("on a train")) },
		"a renewal": func(owner *PeerNode, u presence.UserID) {
			lease := presence.Mutation{Op: presence.Lease, Key: presence.SessionKey("phone"), Expires: time.Now().Add(time.Minute).UnixMilli()}
			owner.MustPublish(u, actors.Publish{Mutations: []presence.Mutation{lease}})
		},
		"a hello": func(owner *PeerNode, u presence.UserID) {
			owner.Connect(u, "phone")
			Wait(2 * online.MaxLoginWait)
		},
		"a handover with the session's end": func(owner *PeerNode, u presence.UserID) {
			at := time.Now().Add(-time.Second)
			handOver(owner, u, presence.Element{Key: presence.SessionKey("phone"), Stamp: stampAt(at), Expires: at.UnixMilli()})
		},
		"another owner's Offline": func(owner *PeerNode, u presence.UserID) {
			offline, _ := presence.Aggregate(&presence.Record{}, time.Now(), presence.DefaultRules)
			OwnerOf(owner.System).Merged(persistence.Commit{User: u, State: offline, Version: new(presence.Clock).Next(time.Now())})
		},
	} {
		t.Run(name, func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				nodes, u := n.Measuring(), n.UserOn("n2", "caller")
				phone, watcher := nodes[0].Connect(u, "phone"), nodes[1].Connect(Bob, "desk")
				phone.PublishSession(1, presence.Busy, presence.ActInACall)
				Wait(time.Second + wheel.DefaultTick/3) // so that the lease expires between two ticks
				watcher.Add(u)
				nodes[1].ExpectLogin(time.Hour)
				phone.Link.Closed()
				Wait(presence.DefaultPolicy(Home).Grace + wheel.DefaultTick/3)
				interfere(nodes[1], u)
				Wait(online.RetryTime)
				watcher.NeverSaw(presence.Offline)
			})
		})
	}
}

// A lease that waits for a login is short, and can expire on its way to the user's next owner.
func TestWaitingDeviceStaysOnlineInAHandover(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes, u, watcher := loseGatewayOfAWatchedDevice(n)
		nodes[1].ExpectLogin(time.Hour)
		Wait(10 * time.Second)
		session := presence.Element{
			Key:     presence.SessionKey("phone"),
			Value:   presence.Session{Availability: presence.Away, Activity: presence.ActAway, Device: presence.Mobile, Leased: true},
			Stamp:   stampAt(time.Now().Add(-time.Second)),
			Expires: time.Now().UnixMilli() - 1,
		}
		handOver(nodes[0], u, session)
		Wait(5 * time.Second)
		watcher.Wants(u, presence.Away, presence.ActAway)
		watcher.NeverSaw(presence.Offline)
	})
}

// mixedCluster has a watched user, whose phone and owner are on n1. The node n2 runs an earlier release.
type mixedCluster struct {
	*Network
	user           presence.UserID
	phone, watcher *Device
}

// wholeLease is how long a device counts without a renewal.
const wholeLease = actors.LeaseTime + env.RenewLeaseEvery

func inMixedCluster(t *testing.T, name string, test func(c mixedCluster)) {
	t.Run(name, func(t *testing.T) {
		InNetwork(t, func(_ *testing.T, n *Network) {
			current := n.Add("n1", 1, nil)
			n.Add("n2", 1, nil).Self.Protocol = peerversion.Statements - 1
			n.Add("n3", 1, nil)
			n.Members("n1", "n2", "n3")
			n.Settle()
			c := mixedCluster{Network: n, user: n.UserOn("n1", "caller")}
			c.phone, c.watcher = current.Connect(c.user, "phone"), current.Connect(Bob, "desk")
			c.phone.PublishSession(1, presence.Busy, presence.ActInACall)
			c.watcher.Add(c.user)
			Wait(time.Second)
			c.watcher.Forget()
			test(c)
		})
	})
}

func (c mixedCluster) tellOwner(m proto.Message) {
	c.Nodes["n2"].Cluster().Ask(cluster.User(c.user), m, time.Second, func(any, error) {})
	Wait(time.Second)
}

func (c mixedCluster) helloAt(node string) {
	c.tellOwner(&messages.Subscribe{Endpoint: "phone", Gateway: c.Nodes[node].Self.Name(), Attached: time.Now().UnixMilli()})
}

func (c mixedCluster) handOverAt(node string) {
	host := &messages.Host{Endpoint: "phone", Gateway: c.Nodes[node].Self.Name(), Attached: time.Now().UnixMilli()}
	c.tellOwner(&messages.Adopt{Hosts: []*messages.Host{host}})
}

// store lets the owner merge a session that a stand-in of an earlier release has stored, with the stamp of a node.
func (c mixedCluster) store(node string, s presence.Session) {
	stamp := presence.Stamp{Version: new(presence.Clock).Next(time.Now()), Node: c.Nodes[node].Store.Node()}
	s.Device, s.Leased = presence.Web, true
	OwnerOf(c.Nodes["n1"].System).Merged(persistence.Commit{User: c.user, Elements: []presence.Element{{
		Key: presence.SessionKey("phone"), Stamp: stamp, Expires: time.Now().Add(actors.LeaseTime).UnixMilli(), Value: s,
	}}})
	Wait(time.Second)
}

func (c mixedCluster) storeWriteAt(node string) {
	c.store(node, presence.Session{Availability: presence.Busy, Activity: presence.ActInACall})
}

func (c mixedCluster) disconnect() {
	c.phone.Link.Closed()
	Wait(time.Second)
}

// wantOfflineBetween checks that the watcher sees the user go offline, and when.
func (c mixedCluster) wantOfflineBetween(earliest, latest time.Duration) {
	Wait(earliest)
	c.watcher.NeverSaw(presence.Offline)
	Wait(latest - earliest)
	c.watcher.Wants(c.user, presence.Offline, presence.ActOffline)
}

// A gateway of an earlier release answers no inquiry. If a device's publish there has gone to a stand-in, its owner has
// only the previous gateway's word, and the hello, the stand-in's handover or the stored write.
func TestSessionFollowsItsDeviceToAnEarlierRelease(t *testing.T) {
	testkit.Slow(t)
	for name, news := range map[string]func(c mixedCluster){
		"a hello":                  func(c mixedCluster) { c.helloAt("n2") },
		"a hello and the write":    func(c mixedCluster) { c.helloAt("n2"); c.storeWriteAt("n2") },
		"a handover":               func(c mixedCluster) { c.handOverAt("n2") },
		"a handover and the write": func(c mixedCluster) { c.handOverAt("n2"); c.storeWriteAt("n2") },
	} {
		inMixedCluster(t, name, func(c mixedCluster) {
			news(c)
			c.wantOfflineBetween(wholeLease-5*time.Second, wholeLease+5*time.Second) // no renewal comes
		})
		inMixedCluster(t, name+" after a departure", func(c mixedCluster) {
			c.disconnect()
			news(c)
			c.wantOfflineBetween(wholeLease-5*time.Second, wholeLease+5*time.Second)
		})
	}
	inMixedCluster(t, "the write after a departure", func(c mixedCluster) {
		c.disconnect()
		c.storeWriteAt("n2")
		c.wantOfflineBetween(wholeLease-5*time.Second, wholeLease+presence.DefaultPolicy(Home).Grace+5*time.Second)
	})
	inMixedCluster(t, "the write before a departure", func(c mixedCluster) {
		c.storeWriteAt("n2")
		c.disconnect()
		c.wantOfflineBetween(wholeLease-5*time.Second, wholeLease+presence.DefaultPolicy(Home).Grace+5*time.Second)
	})
}

// Nothing here shows that the device is at a gateway that cannot be asked.
func TestGraceHoldsBesideAnEarlierRelease(t *testing.T) {
	testkit.Slow(t)
	policy := presence.DefaultPolicy(Home)
	for name, before := range map[string]func(c mixedCluster){
		"a write at a current gateway": func(c mixedCluster) { c.storeWriteAt("n3") },
		"a write that no renewal has followed": func(c mixedCluster) {
			c.storeWriteAt("n2")
			Wait(wholeLease)
		},
		"a fade by an earlier owner": func(c mixedCluster) {
			Wait(policy.Rules.IdleAfter)
			lastActive := time.Now().Add(-policy.Rules.IdleAfter).UnixMilli()
			c.store("n2", presence.Session{Availability: presence.Available, Activity: presence.ActAvailable, LastActive: lastActive})
		},
	} {
		inMixedCluster(t, name, func(c mixedCluster) {
			before(c)
			c.disconnect()
			c.wantOfflineBetween(policy.Grace-2*time.Second, policy.Grace+5*time.Second)
		})
	}
	inMixedCluster(t, "a hello at a current gateway", func(c mixedCluster) {
		c.disconnect()
		c.helloAt("n3")
		c.wantOfflineBetween(policy.Grace-3*time.Second, policy.Grace+5*time.Second)
	})
	inMixedCluster(t, "a hello of a sleeping device", func(c mixedCluster) {
		if err := c.phone.Link.Sleep(true); err != nil {
			c.T.Fatal(err)
		}
		Wait(time.Second)
		c.helloAt("n2")
		c.wantOfflineBetween(policy.Grace-3*time.Second, policy.Grace+5*time.Second)
	})
	inMixedCluster(t, "a write before the device's last connection", func(c mixedCluster) {
		c.storeWriteAt("n2")
		c.phone = c.Nodes["n3"].Connect(c.user, "phone")
		Wait(5 * time.Second)
		c.disconnect()
		c.wantOfflineBetween(policy.Grace-2*time.Second, policy.Grace+5*time.Second)
	})
}

// The owner knows when such a lease ends, although its last write has the stamp of a gateway that cannot be asked.
func TestLeaseOfAnEarlierReleaseIsNotExtended(t *testing.T) {
	testkit.Slow(t)
	grace := presence.DefaultPolicy(Home).Grace
	renew := func(c mixedCluster, lease time.Duration) {
		attached := time.Now().UnixMilli()
		c.helloAt("n2")
		c.storeWriteAt("n2")
		c.tellOwner(&messages.Renewal{
			Endpoint: "phone", Gateway: c.Nodes["n2"].Self.Name(), Attached: attached, Expires: time.Now().Add(lease).UnixMilli(),
		})
	}
	inMixedCluster(t, "the device leaves", func(c mixedCluster) {
		renew(c, grace)
		c.wantOfflineBetween(grace-2*time.Second, grace+5*time.Second)
	})
	inMixedCluster(t, "the device leaves, and its gateway is cut off for a moment", func(c mixedCluster) {
		renew(c, grace)
		c.Members("n1", "n3")
		Wait(time.Second)
		c.Members("n1", "n2", "n3")
		c.wantOfflineBetween(grace-3*time.Second, grace+5*time.Second)
	})
	inMixedCluster(t, "the gateway restarts", func(c mixedCluster) {
		renew(c, actors.LeaseTime)
		c.KillNode("n2")
		c.Members("n1", "n3")
		c.Restart("n2", 0).Self.Incarnation = uint64(time.Now().UnixMilli())
		c.Members("n1", "n2", "n3")
		c.wantOfflineBetween(grace-2*time.Second, grace+5*time.Second)
	})
}
