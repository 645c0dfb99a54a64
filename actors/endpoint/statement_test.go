package endpoint_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/endpoint"
	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/users"
	"rollcall/presence"
	"rollcall/test/testkit"
)

var defaultGrace = presence.DefaultPolicy(Home).Grace

// held is a device at n1, whose user n2 owns and whose watcher is at n2.
type held struct {
	*Network
	nodes           []*PeerNode
	user            presence.UserID
	device, watcher *Device
}

func whileHeld(t *testing.T, story func(*testing.T, held)) {
	InNetwork(t, func(t *testing.T, n *Network) {
		s := held{Network: n, nodes: n.Start(3), user: n.UserOn("n2", "user")}
		s.device, s.watcher = s.nodes[0].Connect(s.user, "desk"), s.nodes[1].Connect(Bob, "desk")
		s.device.PublishSession(1, presence.Busy, presence.ActInACall)
		s.watcher.Add(s.user)
		Wait(10 * time.Second)
		s.watcher.Forget()
		story(t, s)
	})
}

// lose drops the envelopes that have a message of one of the types.
func (s held) lose(types ...string) {
	s.Losing(func(_, _ string, e *messages.Envelope) bool {
		return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return slices.Contains(types, r.Type[len("rollcall.v1."):]) })
	})
}

// nextPublish records the next publish that one node sends to another.
func (s held) nextPublish() *atomic.Pointer[messages.Publish] {
	var first atomic.Pointer[messages.Publish]
	s.Losing(func(_, _ string, e *messages.Envelope) bool {
		for _, r := range e.Routed {
			if m := new(messages.Publish); r.Type == "rollcall.v1.Publish" && m.UnmarshalVT(r.Body) == nil {
				first.CompareAndSwap(nil, m)
			}
		}
		return false
	})
	return &first
}

// endsAfter checks that the user stays online for the given time, and is offline a second later.
func (s held) endsAfter(d time.Duration) {
	Wait(d - TickSlack)
	s.watcher.NeverSaw(presence.Offline)
	Wait(time.Second)
	s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
}

func TestStandInDoesNotWaitForTheHungOwnersAnswer(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		s.device.Link.Closed()
		Wait(presence.DefaultPolicy(s.user.Tenant).Grace - time.Second)
		s.Losing(func(from, to string, _ *messages.Envelope) bool { return from == "n2" || to == "n2" })
		s.nodes[0].Cluster().Suspect("n2", true)
		s.nodes[2].Cluster().Suspect("n2", true)
		Wait(1500 * time.Millisecond)
		began := time.Now()
		if s.nodes[0].MustPublish(s.user, Note("n")); time.Since(began) > time.Second {
			t.Errorf("the publish took %v", time.Since(began))
		}
	})
}

func TestConnectedDeviceCostsNoMessages(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		for _, kind := range []string{"Publish", "SessionInquiry", "InterestReset"} {
			sent, _ := s.CountSent(kind)
			if Wait(online.MaxSilence / 2); sent.Load() != 0 {
				t.Errorf("%d messages of the type %s were sent", sent.Load(), kind)
			}
		}
		s.watcher.NeverSaw(presence.Offline)
	})
}

func TestSilentDeviceGetsAShortGraceToo(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		p := presence.DefaultPolicy(Home)
		p.Grace = 5 * time.Second
		_, err := s.nodes[0].SetPolicy(t.Context(), p)
		testkit.Must(t, err)
		Wait(time.Minute)
		s.device.SetDeaf(true)
		s.endsAfter(time.Until(s.device.LastHeard()) + 15*time.Second + p.Grace + endpoint.SilentCheckEvery/2)
	})
}

func TestDeviceThatReconnectsInItsSleepGetsNoSecondGrace(t *testing.T) {
	for _, gateway := range []int{0, 2} {
		whileHeld(t, func(t *testing.T, s held) {
			testkit.Must(t, s.device.Link.Sleep(true))
			Wait(10 * time.Second)
			testkit.Must(t, s.nodes[gateway].Connect(s.user, "desk").Link.Sleep(true))
			s.endsAfter(defaultGrace - 10*time.Second)
		})
	}
}

func TestDeviceThatReconnectsInItsSleepIsNotShownAgain(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		testkit.Must(t, s.device.Link.Sleep(true))
		Wait(defaultGrace + time.Second)
		s.watcher.Forget()
		again := s.nodes[0].Connect(s.user, "desk")
		Wait(50 * time.Millisecond)
		testkit.Must(t, again.Link.Sleep(true))
		Wait(time.Minute)
		s.watcher.NeverSaw(presence.Busy)

		s.nodes[0].Connect(s.user, "desk") // now it is awake
		Wait(time.Second)
		s.watcher.Wants(s.user, presence.Busy, presence.ActInACall)
	})
}

// An owner that was cut off may still have the session, and ask about it.
func TestDeviceThatReconnectsInItsSleepAfterItsEndGetsNoGraceByAnAnswer(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		testkit.Must(t, s.device.Link.Sleep(true))
		Wait(defaultGrace + time.Second)
		testkit.Must(t, s.nodes[2].Connect(s.user, "desk").Link.Sleep(true))
		Wait(time.Second)
		question := &messages.SessionQuestion{User: messages.FromUser(s.user), Endpoint: "desk"}
		var answers []*messages.SessionAnswer
		s.nodes[1].Cluster().AskNode(s.nodes[2].ID, &messages.SessionInquiry{Questions: []*messages.SessionQuestion{question}}, time.Second,
			func(a any, _ error) { answers = a.(*messages.SessionReport).Answers })
		Wait(time.Second)
		if len(answers) != 1 {
			t.Fatalf("the answers are %v", answers)
		}
		if word := messages.ToStatement(answers[0].Statement); word.Here() || word.Until > time.Now().UnixMilli() {
			t.Errorf("the device still counts: %+v", word)
		}
	})
}

func TestLostDepartureIsRepeated(t *testing.T) {
	whileHeld(t, func(_ *testing.T, s held) {
		s.lose("Publish", "InterestDigest")
		s.device.Link.Closed()
		Wait(time.Second)
		s.lose("InterestDigest")
		s.endsAfter(defaultGrace - time.Second)
	})
}

func TestDepartureOutlivesTheOwnerAndTheGateway(t *testing.T) {
	whileHeld(t, func(_ *testing.T, s held) {
		s.watcher = s.nodes[2].Connect(Carol, "desk")
		s.watcher.Add(s.user)
		s.device.Link.Closed()
		Wait(5 * time.Second)
		s.KillNode("n1")
		s.KillNode("n2")
		s.Members("n3")
		s.endsAfter(defaultGrace - 5*time.Second)
	})
}

func TestOwnerThatReturnsBeginsNoGraceAgain(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		s.watcher = s.nodes[2].Connect(Carol, "desk")
		s.watcher.Add(s.user)
		_, err := s.nodes[0].MoveEndpoints(t.Context(), endpoint.Drain{})
		testkit.Must(t, err)
		s.Members("n1", "n2-", "n3")
		Wait(3 * time.Second)
		s.Members("n1-", "n2-", "n3")
		Wait(3 * time.Second)
		s.KillNode("n1")
		s.KillNode("n2")
		s.Members("n3")
		lost := time.Now()
		Wait(5 * time.Second)
		s.Restart("n2", 0)
		s.Members("n2", "n3")
		s.endsAfter(defaultGrace - time.Since(lost))
	})
}

func TestLateStatementDoesNotKeepADeviceThatHasLeft(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		late := s.nextPublish()
		s.nodes[0].Cluster().Lost("n2")
		Wait(10 * time.Second)
		s.device.Link.Closed()
		Wait(time.Second)
		testkit.Must(t, s.nodes[0].Cluster().Tell(mailbox.User(s.user), late.Load()))
		s.endsAfter(defaultGrace - time.Second)
	})
}

func TestOwnerAsksBeforeItEndsASession(t *testing.T) {
	whileHeld(t, func(_ *testing.T, s held) {
		s.device.Link.Closed()
		Wait(defaultGrace - time.Second)
		s.lose("Publish", "Subscribe")
		s.nodes[2].Connect(s.user, "desk")
		Wait(3 * time.Second)
		s.watcher.NeverSaw(presence.Offline)
	})
}

func TestConnectionThatWasOpenedEarlierMayBeUsedLater(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		s.device.Link.Closed()
		Wait(time.Second)
		_, err := s.nodes[0].Attach(t.Context(), endpoint.Attach{Key: s.device.Key, Conn: s.device, Opened: time.Now().Add(-time.Minute)})
		testkit.Must(t, err)
		Wait(2 * defaultGrace)
		s.watcher.NeverSaw(presence.Offline)
	})
}

// The endpoint has ended before any of its statements has arrived, and the link flaps.
func TestDigestFindsADepartureThatNobodyRepeats(t *testing.T) {
	whileHeld(t, func(_ *testing.T, s held) {
		s.Losing(func(from, _ string, _ *messages.Envelope) bool { return from == "n1" })
		s.device.Link.Closed()
		Wait(2 * endpoint.EndpointGrace)
		for range topology.FlapTimes {
			s.nodes[1].Cluster().Suspect("n1", true)
			s.nodes[1].Cluster().Suspect("n1", false)
		}
		s.watcher.NeverSaw(presence.Offline)
		s.Losing(nil)
		Wait(10 * time.Second)
		s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
	})
}

func TestGatewayThatOnlyGossipsIsLostUntilItAnswers(t *testing.T) {
	testkit.Slow(t)
	whileHeld(t, func(_ *testing.T, s held) {
		s.Losing(func(from, _ string, _ *messages.Envelope) bool { return from == "n1" })
		Wait(online.MaxSilence)
		s.watcher.NeverSaw(presence.Offline)
		Wait(90 * time.Second)
		s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
		s.Losing(nil)
		Wait(10 * time.Second)
		s.watcher.Wants(s.user, presence.Busy, presence.ActInACall)
	})
}

// Each false Offline would add a commit and a fan-out to the overload.
func TestBacklogEndsOnlyTheSessionsOfDevicesThatHaveLeft(t *testing.T) {
	testkit.Slow(t)
	for _, backlog := range []time.Duration{defaultGrace / 2, 50 * time.Second, 2 * time.Minute} {
		whileHeld(t, func(_ *testing.T, s held) {
			s.Delay("n2", backlog)
			Wait(5 * time.Minute)
			s.watcher.NeverSaw(presence.Offline)
			s.device.Link.Closed()
			if Wait(defaultGrace + 5*time.Second); backlog > defaultGrace {
				s.Delay("n2", 0)
				Wait(backlog)
			}
			Wait(online.AnswerTime)
			s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
		})
	}
}

func TestDeviceThatMovedToADeadGatewayGoesOffline(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		moved := &messages.Subscribe{Endpoint: "desk", Gateway: "dead", Attached: time.Now().UnixMilli()}
		testkit.Must(t, s.nodes[1].Cluster().Tell(mailbox.User(s.user), moved))
		s.endsAfter(defaultGrace)
	})
}

// At the end of a partition, a publish that was held up arrives before its gateway is a member again.
func TestLateNewsWaitsForAGatewayThatMayBeReturning(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		late := s.nextPublish()
		s.device.PublishSession(2, presence.Away, presence.ActAway)
		s.KillNode("n1")
		s.Members("n2", "n3")
		Wait(defaultGrace + 2*time.Second)
		other := s.UserOn("n2", "other")
		s.watcher.Add(other)
		testkit.Must(t, s.nodes[2].Cluster().Tell(mailbox.User(other), late.Load()))
		Wait(online.RetryTime / 2)
		asked, _ := s.CountSent("SessionInquiry")
		if Wait(2 * online.AnswerTime); asked.Swap(0) == 0 {
			t.Error("the owner has asked only once")
		}
		if Wait(defaultGrace); asked.Load() != 0 {
			t.Error("the owner does not stop asking")
		}
		s.watcher.Wants(other, presence.Offline, presence.ActOffline)
	})
}

// The gateway's grace has not ended when such a publish arrives. Once it is back, it does not know the device.
func TestLateNewsIsNotShownBeforeItsGatewayReturns(t *testing.T) {
	whileHeld(t, func(t *testing.T, s held) {
		late := s.nextPublish()
		s.device.PublishSession(2, presence.Away, presence.ActAway)
		s.Losing(func(from, to string, _ *messages.Envelope) bool { return from == "n1" || to == "n1" })
		s.Members("n2", "n3")
		Wait(defaultGrace - 5*time.Second)
		other := s.UserOn("n2", "other")
		s.watcher.Add(other)
		s.watcher.Wants(other, presence.Offline, presence.ActOffline)
		testkit.Must(t, s.nodes[2].Cluster().Tell(mailbox.User(other), late.Load()))
		Wait(online.RetryTime / 2)
		s.watcher.Wants(other, presence.Offline, presence.ActOffline)
		s.Mend(s.nodes)
		s.watcher.Wants(other, presence.Offline, presence.ActOffline)
	})
}

func TestDevicesStayOnlineWhileOthersKeepReturningAfterARestart(t *testing.T) {
	for gap, want := range map[time.Duration]presence.Availability{time.Second / 4: presence.Busy, 2 * time.Second: presence.Offline} {
		Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
			desk := w.Connect(Alice, "desk")
			desk.PublishSession(1, presence.Busy, presence.ActInACall)
			Wait(time.Second)
			w.System.Close()
			Wait(time.Second)
			w.Boot(m)
			for i := range int(30 * time.Second / gap) {
				w.MustRead(Bob, Alice)
				w.Device(UserAt(Home, fmt.Sprint("other", i)), "desk").Attach("s.0.other", 0)
				Wait(gap)
			}
			if got := w.MustRead(Bob, Alice).State.Availability; got != want {
				t.Errorf("with a client every %s, a read shows %v", gap, got)
			}
		})
	}
}

func TestJumpOfTheClustersClockShortensNoGrace(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		jump := time.Now().Add(5 * time.Second)
		EnvOf(w.System).Latest = func(now time.Time) time.Time {
			if now.After(jump) {
				return now.Add(4 * time.Second)
			}
			return now
		}
		desk, d := w.Connect(Alice, "desk"), w.Connect(Bob, "desk")
		desk.PublishSession(1, presence.Busy, presence.ActInACall)
		d.Add(Alice)
		desk.Link.Closed()
		Wait(6 * time.Second)
		w.Awake(Alice)
		Wait(8 * time.Second)
		d.Wants(Alice, presence.Busy, presence.ActInACall)
		Wait(2 * time.Second)
		d.Wants(Alice, presence.Offline, presence.ActOffline)
	})
}

// The node that was cut off has ended the session, and its guess arrives before the news that the device has just left. The
// device gets its grace only if it was heard during the partition.
func TestDeviceThatLeavesAsAPartitionEndsGetsItsGrace(t *testing.T) {
	for heard, want := range map[bool]presence.Availability{true: presence.Busy, false: presence.Offline} {
		InNetwork(t, func(t *testing.T, n *Network) {
			s := held{Network: n, nodes: n.Start(3), user: n.OwnedBy([]string{"n1", "n2", "n3"}, []string{"n1", "n2"})}
			s.device, s.watcher = s.nodes[0].Connect(s.user, "desk"), s.nodes[1].Connect(Bob, "desk")
			s.device.PublishSession(1, presence.Busy, presence.ActInACall)
			s.watcher.Add(s.user)
			s.nodes[2].Connect(Carol, "desk").Add(s.user)
			Wait(10 * time.Second)
			s.device.Speak()
			s.device.SetDeaf(!heard)
			n.Cut(s.nodes)
			Wait(defaultGrace + 2*time.Second)
			s.lose("Publish")
			s.device.Speak() // the partition may have held this up
			s.device.Link.Closed()
			n.Members("n1", "n2", "n3")
			Wait(8 * time.Second)
			if got, _ := s.watcher.Get(s.user); got.Availability != want {
				t.Errorf("heard: %t. The watcher sees %v, want %v", heard, got.Availability, want)
			}
			Wait(defaultGrace)
			s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
		})
	}
}

// With the shortest grace, the only ping that an SDK sends after the other side's grace began may be its very last frame.
func TestShortestGraceIsKeptAfterAPartition(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		s := held{Network: n, nodes: n.Start(3), user: n.OwnedBy([]string{"n1", "n2", "n3"}, []string{"n1", "n2"})}
		p := presence.DefaultPolicy(Home)
		p.Grace = 5 * time.Second
		_, err := s.nodes[1].SetPolicy(t.Context(), p)
		testkit.Must(t, err)
		s.device, s.watcher = s.nodes[0].Connect(s.user, "desk"), s.nodes[1].Connect(Bob, "desk")
		s.device.PublishSession(1, presence.Busy, presence.ActInACall)
		s.watcher.Add(s.user)
		s.nodes[2].Connect(Carol, "desk").Add(s.user)
		for range 2 {
			Wait(5 * time.Second)
			s.device.Speak()
		}
		Wait(200 * time.Millisecond)
		n.Cut(s.nodes)
		Wait(3800 * time.Millisecond) // Cut has waited a second
		s.device.Speak()
		Wait(2 * time.Second)
		s.lose("Publish")
		s.device.Link.Closed()
		n.Members("n1", "n2", "n3")
		Wait(4500 * time.Millisecond)
		s.watcher.NeverSaw(presence.Offline)
		Wait(4 * time.Second)
		s.watcher.Wants(s.user, presence.Offline, presence.ActOffline)
	})
}

func TestSessionWithoutAnEndpointIsRefused(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		w.Connect(Bob, "phone").PublishSession(1, presence.Busy, presence.ActInACall)
		renewal := write.Publish{Device: "phone", Mutations: []presence.Mutation{{Op: presence.Lease, Key: presence.SessionKey("phone")}}}
		for _, p := range []write.Publish{DeviceState(presence.Away, presence.ActAway), renewal} {
			if _, err := w.Publish(t.Context(), Bob, p); !errors.Is(err, messages.ErrBadRequest) {
				t.Errorf("%+v: got %v, want bad_request", p.Mutations[0], err)
			}
		}
	})
}

func TestStoredSessionWithoutAStatementGetsOneGrace(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		node := n.Start(1)[0]
		Wait(time.Hour)
		long := time.Now().Add(-30 * time.Minute)
		version := new(presence.Clock).Next(long)
		session := presence.Session{Availability: presence.Busy, Activity: presence.ActInACall, Leased: true}
		node.Store.Commit(users.Commit{
			User: Alice, Version: version, State: presence.State{Availability: presence.Busy, Activity: presence.ActInACall},
			Elements: []presence.Element{{
				Key: presence.SessionKey("desk"), Stamp: presence.Stamp{Version: version, Node: 1}, Expires: long.UnixMilli(), Value: session,
			}},
		}, func(err error) { testkit.Must(t, err) })
		s := held{Network: n, user: Alice, watcher: node.Connect(Bob, "desk")}
		s.watcher.Add(Alice)
		s.endsAfter(defaultGrace)
	})
}
