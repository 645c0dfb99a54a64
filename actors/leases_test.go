package actors_test

import (
	"testing"
	"time"

	. "rollcall/actors/internal/actortest"
	"rollcall/actors/internal/user"
	"rollcall/cluster"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

// The timer that extends an expired lease fires a little late, and much later under load. Nothing that the owner does
// in between may take the device for absent.
func TestLeaseIsExtendedBeforeItsTimerFires(t *testing.T) {
	testkit.Slow(t)
	for name, interfere := range map[string]func(owner *PeerNode, u presence.UserID){
		"a publish": func(owner *PeerNode, u presence.UserID) { owner.MustPublish(u, Note("on a train")) },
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
				Wait(user.LoginWaitStep)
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
			Stamp:   presence.Stamp{Version: new(presence.Clock).Next(time.Now().Add(-time.Second)), Node: 1},
			Expires: time.Now().UnixMilli() - 1,
		}
		handover := &messages.Adopt{Elements: []*messages.Element{messages.FromElement(session)}}
		nodes[0].Cluster().Ask(cluster.User(u), handover, time.Second, func(any, error) {})
		Wait(5 * time.Second)
		watcher.Wants(u, presence.Away, presence.ActAway)
		watcher.NeverSaw(presence.Offline)
	})
}

// Activity is not stored. If a device loses its gateway and its owner together, only the handover can bring it.
func TestLastActivitySurvivesAHandover(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Measuring()
		u := n.UserOn("n3", "worker")
		desk, watcher := nodes[2].Connect(u, "desk"), nodes[0].Connect(Bob, "desk")
		desk.Session(presence.Desktop, presence.Available, presence.ActAvailable)
		watcher.Add(u)
		Wait(3 * time.Minute)
		testkit.Must(t, desk.Link.Active(0))
		idleAt := time.Now().Add(presence.DefaultRules.IdleAfter)
		Wait(time.Second)
		desk.Link.Closed()
		Wait(time.Second)
		n.Members("n1", "n2", "n3-")
		n.Settle()
		session := desk.Welcomed().Session
		desk = nodes[1].Device(u, "desk")
		desk.Attach(session, 0)
		desk.Session(presence.Desktop, presence.Available, presence.ActAvailable)
		Wait(time.Until(idleAt) - time.Second)
		watcher.Wants(u, presence.Available, presence.ActAvailable)
		Wait(2 * time.Second)
		watcher.Wants(u, presence.AvailableIdle, presence.ActInactive)
	})
}
