package user_test

import (
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

func readDevices(t *testing.T, at *PeerNode, viewer presence.UserID, users ...presence.UserID) []write.Snapshot {
	t.Helper()
	got, err := at.ReadWith(t.Context(), viewer, users, write.Extras{Devices: true})
	testkit.Must(t, err)
	return got
}

func TestADeviceIsConnectedOnlyWhileAGatewayHoldsIt(t *testing.T) {
	for name, leave := range map[string]func(*testing.T, *Network, *Device){
		"asleep": func(t *testing.T, _ *Network, d *Device) { testkit.Must(t, d.Link.Sleep(true)) },
		"its gateway is lost": func(_ *testing.T, n *Network, _ *Device) {
			n.KillNode("n3")
			n.Members("n1", "n2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				nodes := n.Start(3)
				u, other := n.UserOn("n2", "typist"), n.UserOn("n2", "absent")
				d := nodes[2].Connect(u, "desk")
				d.Session(presence.Desktop, presence.Available, presence.ActAvailable)
				Wait(time.Second)
				used := readDevices(t, nodes[0], Bob, u)[0].State.LastActive
				want := func(connected bool) {
					t.Helper()
					Wait(time.Second)
					use := presence.DeviceUse{Device: presence.Desktop, Connected: connected, Availability: presence.Available, LastActive: used}
					alone, inBatch := readDevices(t, nodes[0], Bob, u), readDevices(t, nodes[0], Bob, u, other)
					for _, got := range []*presence.Devices{alone[0].Devices, inBatch[0].Devices} {
						if got == nil || len(got.Kinds) != 1 || got.Kinds[0] != use {
							t.Errorf("got %+v, want %+v", got, use)
						}
					}
					if got := inBatch[1].Devices; got == nil || len(got.Kinds) > 0 {
						t.Errorf("a user without devices has %+v", got)
					}
				}
				want(true)
				leave(t, n, d)
				want(false)
				Wait(time.Minute)
				if got := readDevices(t, nodes[0], Bob, u)[0].Devices; got == nil || len(got.Kinds) > 0 {
					t.Errorf("after the grace: %+v", got)
				}
			})
		})
	}
}

func TestNothingIsKnownOfTheDevicesOfAUserWhoseOwnerDoesNotAnswer(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		served, unanswered := n.UserOn("n2", "served"), n.UserOn("n3", "unanswered")
		n.Losing(func(_, to string, _ *messages.Envelope) bool { return to == "n3" })
		if got := readDevices(t, nodes[0], Bob, served, unanswered); got[0].Devices == nil || got[1].Devices != nil {
			t.Errorf("got %+v and %+v", got[0].Devices, got[1].Devices)
		}
	})
}

func TestTheNextOwnerKnowsTheDeviceOfAUserWhoAppearsOffline(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		u := n.UserOn("n2", "hider")
		offline := presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}
		nodes[0].MustPublish(u, Put(presence.PreferredKey, offline, time.Now().Add(time.Hour)))
		nodes[0].Connect(u, "desk").Session(presence.Desktop, presence.Available, presence.ActAvailable)
		Wait(time.Minute)
		n.KillNode("n2")
		n.Members("n1", "n3")
		for _, after := range []time.Duration{0, 10 * time.Second} {
			Wait(after)
			got := readDevices(t, nodes[0], Bob, u)[0].Devices
			if got == nil || got.Chosen.Availability != presence.Offline || len(got.Kinds) != 1 || after > 0 && !got.Kinds[0].Connected {
				t.Errorf("after %v: %+v", after, got)
			}
		}
	})
}

func TestAnOwnerTellsNoDevicesToAnotherTenant(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		at, stranger := n.Start(1)[0], UserAt(TenantN(9), "stranger")
		for _, tenant := range []presence.TenantID{Home, stranger.Tenant} {
			policy := presence.DefaultPolicy(tenant)
			policy.Federation = presence.Open
			_, err := at.SetPolicy(t.Context(), policy)
			testkit.Must(t, err)
		}
		at.MustPublish(Alice, at.Busy())
		if got := readDevices(t, at, stranger, Alice)[0]; got.State.Availability != presence.Busy || got.Devices != nil {
			t.Errorf("got %+v", got)
		}
	})
}

// The publish comes so late that its device may have left, and the owner's question about it gets no answer.
func TestADeviceThatIsHeldBackIsKnownButNotConnected(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(2)
		u := n.UserOn("n2", "late")
		d := nodes[0].Connect(u, "desk")
		Wait(time.Second)
		late := online.AnswerTime + 100*time.Millisecond
		loseInquiries(n, "n1")
		n.Delay("n2", late)
		d.Session(presence.Desktop, presence.Busy, presence.ActBusy)
		Wait(late + 100*time.Millisecond)

		got := readDevices(t, nodes[1], u, u)[0]
		if got.State.Availability != presence.Offline || len(got.Devices.Kinds) != 1 || got.Devices.Kinds[0].Connected {
			t.Errorf("the user is %v, and has %+v", got.State.Availability, got.Devices)
		}
	})
}
