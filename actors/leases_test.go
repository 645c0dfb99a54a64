package actors_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors"
	. "rollcall/actors/internal/actortest"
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

// A gateway of an earlier release answers no inquiry. If a device's publish there has gone to a stand-in, its owner has
// only the previous gateway's word, and the hello or the stand-in's handover.
func TestSessionFollowsItsDeviceToAnEarlierRelease(t *testing.T) {
	testkit.Slow(t)
	for name, c := range map[string]struct{ departed, handedOver bool }{
		"a hello":                      {},
		"a hello after a departure":    {departed: true},
		"a handover":                   {handedOver: true},
		"a handover after a departure": {departed: true, handedOver: true},
	} {
		t.Run(name, func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				current, earlier := n.Add("n1", 1, nil), n.Add("n2", 1, nil)
				earlier.Self.Protocol = peerversion.Statements - 1
				n.Members("n1", "n2")
				n.Settle()
				u := n.UserOn("n1", "caller")
				phone, watcher := current.Connect(u, "phone"), current.Connect(Bob, "desk")
				phone.PublishSession(1, presence.Busy, presence.ActInACall)
				watcher.Add(u)
				Wait(time.Second)
				watcher.Forget()
				if c.departed {
					phone.Link.Closed()
					Wait(time.Second)
				}
				host := &messages.Host{Endpoint: "phone", Gateway: earlier.Self.Name(), Attached: time.Now().UnixMilli()}
				var news proto.Message = &messages.Subscribe{Endpoint: host.Endpoint, Gateway: host.Gateway, Attached: host.Attached}
				if c.handedOver {
					news = &messages.Adopt{Hosts: []*messages.Host{host}}
				}
				earlier.Cluster().Ask(cluster.User(u), news, time.Second, func(any, error) {})
				Wait(time.Second)
				OwnerOf(current.System).Merged(persistence.Commit{User: u, Elements: []presence.Element{{
					Key: presence.SessionKey("phone"), Stamp: stampAt(time.Now()), Expires: time.Now().Add(actors.LeaseTime).UnixMilli(),
					Value: presence.Session{Availability: presence.Busy, Activity: presence.ActInACall, Device: presence.Web, Leased: true},
				}}})
				Wait(actors.LeaseTime)
				watcher.NeverSaw(presence.Offline)
				Wait(actors.LeaseTime) // no renewal comes
				watcher.Wants(u, presence.Offline, presence.ActOffline)
			})
		})
	}
}
