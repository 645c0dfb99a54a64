package actors

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A late attachment or lease from a gateway that the device has left does not move the device back.
func TestLateMessagesOfAnOldGatewayAreIgnored(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n3", "mover")
		nodes[0].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		before := time.Now().UnixMilli()
		wait(time.Second)
		now := nodes[1].connect(u, "phone")
		wait(time.Second)
		tell := func(m any) {
			if err := nodes[0].node.Tell(userAddress(u), m); err != nil {
				t.Fatal(err)
			}
		}
		old := nodes[0].self.Name()
		tell(&messages.Subscribe{Endpoint: "phone", Gateway: old, Attached: before})
		end := Publish{Device: "phone", Mutations: []presence.Mutation{{
			Op: presence.Lease, Key: presence.SessionKey("phone"), Expires: time.Now().Add(time.Second).UnixMilli(),
		}}}
		tell(message(end, write.Origin{Gateway: old}))
		wait(3 * time.Second)
		if now.reason() != 0 {
			t.Errorf("the present connection was closed for %v", now.reason())
		}
		if s := nodes[2].read(bob, u); s.State.Availability != presence.Busy {
			t.Errorf("the late lease counted: %+v", s.State)
		}
	})
}

// A device publishes at its second gateway before the owner learns of the first. The device stays with the second,
// whose renewals count.
func TestLateAttachmentDoesNotTakeAPublishingDevice(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n3", "mover")
		first := time.Now().UnixMilli()
		wait(time.Second)
		second := time.Now().UnixMilli()
		tell := func(m any) {
			if err := nodes[0].node.Tell(userAddress(u), m); err != nil {
				t.Fatal(err)
			}
		}
		renew := func(x presence.Mutation) {
			p := Publish{Device: "phone", Received: time.Now(), Mutations: []presence.Mutation{x}}
			tell(message(p, write.Origin{Gateway: nodes[1].self.Name(), Attached: second}))
		}
		key := presence.SessionKey("phone")
		renew(presence.Mutation{
			Op: presence.Put, Key: key, Expires: time.Now().Add(LeaseTime).UnixMilli(),
			Value: presence.Session{Availability: presence.Busy, Activity: presence.ActInACall, Leased: true},
		})
		wait(time.Second)
		tell(&messages.Subscribe{Endpoint: "phone", Gateway: nodes[0].self.Name(), Attached: first})
		for range 6 {
			wait(PingEvery)
			renew(presence.Mutation{Op: presence.Lease, Key: key, Expires: time.Now().Add(LeaseTime).UnixMilli()})
		}
		if s := nodes[2].read(bob, u); s.State.Availability != presence.Busy {
			t.Errorf("after two minutes of leases the device is %+v", s.State)
		}
		// The gateway with the later connection wins, even if the owner last heard of another.
		tell(&messages.Subscribe{Endpoint: "phone", Gateway: nodes[0].self.Name(), Attached: second + 1})
		second += 2
		for range 6 {
			wait(PingEvery)
			renew(presence.Mutation{Op: presence.Lease, Key: key, Expires: time.Now().Add(LeaseTime).UnixMilli()})
		}
		if s := nodes[2].read(bob, u); s.State.Availability != presence.Busy {
			t.Errorf("with leases of the newest gateway the device is %+v", s.State)
		}
	})
}

// An endpoint whose client has left unnoticed repeats its session. That restores an ended session, but never replaces a
// live one.
func TestRepeatedSessionDoesNotReplaceALiveOne(t *testing.T) {
	w := start(t)
	d := w.connect(alice, "phone")
	d.publishSession(1, presence.Busy, presence.ActInACall)
	said := func(a presence.Availability, act presence.Activity) {
		p := Publish{Device: "phone", Received: w.clock.now(), Mutations: []presence.Mutation{{
			Op: presence.Put, Key: presence.SessionKey("phone"), Expires: w.clock.now().Add(LeaseTime).UnixMilli(),
			Value: presence.Session{Availability: a, Activity: act, Leased: true},
		}}}
		got, err := env.Ask[*messages.Published](t.Context(), w.env, userAddress(alice), message(p, write.Origin{Again: true}))
		if err != nil || got.Error.Err() != nil {
			t.Fatal(err, got.GetError())
		}
	}
	said(presence.BeRightBack, presence.ActBeRightBack)
	if got := w.read(alice, alice).State.Availability; got != presence.Busy {
		t.Errorf("it is %v", got)
	}
	end := Publish{Device: "phone", Received: w.clock.now(), Mutations: []presence.Mutation{{Op: presence.Clear, Key: presence.SessionKey("phone")}}}
	if _, err := env.Ask[*messages.Published](t.Context(), w.env, userAddress(alice), message(end, write.Origin{})); err != nil {
		t.Fatal(err)
	}
	said(presence.BeRightBack, presence.ActBeRightBack)
	if got := w.read(alice, alice).State.Availability; got != presence.BeRightBack {
		t.Errorf("after its end it is %v", got)
	}
}

// While a link between two nodes flaps, each serves the other's users, and a renewal reaches only one of them. The
// other must not end the session.
func TestFlappingConnectionEndsNoLivingSession(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n2", "still")
		nodes[0].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		var watchers []*device
		for _, p := range nodes {
			d := p.connect(bob, "desk-"+p.id)
			d.add(u)
			watchers = append(watchers, d)
		}
		wait(time.Second)
		for _, d := range watchers {
			d.forget()
		}
		for range 60 {
			for _, is := range []bool{true, false} {
				for _, id := range []string{"n1", "n3"} {
					n.nodes[id].Cluster().Suspect("n2", is)
					nodes[1].Cluster().Suspect(id, is)
				}
				wait(time.Second)
			}
		}
		wait(2 * time.Minute)
		for _, d := range watchers {
			d.neverSaw(presence.Offline)
			d.wants(u, presence.Busy, presence.ActInACall)
		}
	})
}

// calling starts three nodes: a user of the second is in a call, with a phone at the
// first, and d watches them at the second.
func (n *network) calling() (nodes []*peerNode, u presence.UserID, d *device) {
	nodes = n.start(3)
	u = n.userOn("n2", "caller")
	nodes[0].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
	d = nodes[1].connect(bob, "desk")
	d.add(u)
	wait(time.Second)
	return nodes, u, d
}

// A device whose gateway has died goes offline after the grace period, even if the owner stalls repeatedly.
func TestStallsDoNotExtendSessionsOfADeadGateway(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes, u, d := n.calling()
		n.kill("n1")
		n.members("n2", "n3")
		for range 4 {
			wait(4 * time.Second)
			nodes[1].env.Stalls.Total.Add(1)
			nodes[1].read(bob, u)
		}
		wait(2 * time.Second)
		d.wants(u, presence.Offline, presence.ActOffline)
	})
}

// Renewals sent while the owner was stalled may be lost. A device whose gateway is alive therefore gets a whole new
// lease.
func TestStallExtendsLeasesOfConnectedDevices(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes, u, d := n.calling()
		d.forget()
		lost := 0
		n.losing(func(_, _ string, e *messages.Envelope) bool {
			renews := slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool {
				var p messages.Publish
				return r.Type == "rollcall.v1.Publish" && proto.Unmarshal(r.Body, &p) == nil &&
					!slices.ContainsFunc(p.Mutations, func(m *messages.Mutation) bool { return presence.Op(m.Op) != presence.Lease })
			})
			if renews {
				lost++
			}
			return renews
		})
		wait(LeaseTime - 5*time.Second)
		nodes[1].env.Stalls.Total.Add(1)
		nodes[1].read(bob, u)
		wait(PingEvery + 6*time.Second) // the lease from before the stall has expired
		n.losing(nil)
		wait(2 * LeaseTime)
		if lost == 0 {
			t.Fatal("nothing was renewed")
		}
		d.neverSaw(presence.Offline)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}

// An owner that hung handles an old publish long after other nodes took over. The device's newer state stays, whether
// the owner learns of it by replication or by reading.
func TestHungOwnerDoesNotApplyAnOutdatedPublish(t *testing.T) {
	testkit.Slow(t)
	t.Run("is told", func(t *testing.T) { hangs(t, false) })
	t.Run("asks", func(t *testing.T) { hangs(t, true) })
}

// A publish that reaches the owner after its device has moved to another gateway is refused.
func TestLatePublishOfAnOldGatewayIsRefused(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n3", "mover")
		late := sessionFrom(nodes[0], time.Now(), presence.Busy)
		wait(time.Second)
		phone := nodes[1].connect(u, "phone")
		wait(time.Millisecond)
		phone.publishSession(1, presence.Away, presence.ActAway)
		for _, owner := range []string{"the owner", "its successor"} {
			a, err := env.Ask[*messages.Published](t.Context(), nodes[0].env, userAddress(u), late)
			if err != nil || a.GetError().Err() == nil {
				t.Errorf("%s has taken it: %v, %v", owner, a, err)
			}
			if s := nodes[1].read(bob, u); s.State.Availability != presence.Away {
				t.Errorf("the device said last that it is away; %s reads %v", owner, s.State.Availability)
			}
			n.kill("n3")
			n.members("n1", "n2")
			wait(time.Second)
		}
	})
}

// A gateway that hung reads a publish from a connection that the device has since abandoned. The publish gets a late
// stamp, but must not replace the device's newer state.
func TestPublishOnAnAbandonedConnectionIsRefused(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n3", "mover")
		left := time.Now()
		wait(time.Minute)
		phone := nodes[1].connect(u, "phone")
		phone.publishSession(1, presence.Away, presence.ActAway)
		wait(time.Second)
		a, err := env.Ask[*messages.Published](t.Context(), nodes[0].env, userAddress(u), sessionFrom(nodes[0], left, presence.Busy))
		if err != nil || a.GetError().Err() == nil {
			t.Errorf("it was taken: %v, %v", a, err)
		}
		if s := nodes[1].read(bob, u); s.State.Availability != presence.Away {
			t.Errorf("the device said last that it is away; read is %v", s.State.Availability)
		}
	})
}

// A connected device's session survives in its gateway, even if both nodes that stored it die at once.
func TestSessionSurvivesTheLossOfBothReplicas(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n2", "pub")
		phone := nodes[2].connect(u, "phone")
		phone.publishSession(1, presence.Busy, presence.ActInACall)
		d := nodes[2].connect(bob, "desk")
		d.add(u)
		wait(time.Second)
		n.losing(func(_, to string, e *messages.Envelope) bool {
			return to == "n3" && len(e.Routed) == 1 && e.Routed[0].Type == "rollcall.v1.Deltas"
		})
		phone.publishSession(2, presence.Away, presence.ActAway)
		wait(100 * time.Millisecond)
		d.wants(u, presence.Away, presence.ActAway)
		n.kill("n2")
		n.kill("n1")
		n.members("n3")
		wait(3 * time.Second)
		if s := nodes[2].read(bob, u); s.State.Availability != presence.Away {
			t.Errorf("the device said last that it is away; read is %v under %v", s.State.Availability, s.Version)
		}
		d.wants(u, presence.Away, presence.ActAway)
	})
}

// sessionFrom returns the message with which a gateway publishes the state of the user's phone.
func sessionFrom(at *peerNode, attached time.Time, a presence.Availability) *write.Message {
	act := map[presence.Availability]presence.Activity{
		presence.Available: presence.ActAvailable, presence.Busy: presence.ActInACall, presence.Away: presence.ActAway,
	}
	said := presence.Session{Availability: a, Activity: act[a], Leased: true}
	p := put(presence.SessionKey("phone"), said, time.Now().Add(time.Minute))
	p.Device, p.Received = "phone", time.Now()
	out := write.Outgoing{Publish: p, Origin: write.Origin{Gateway: at.self.Name(), Attached: attached.UnixMilli(), ID: uint64(p.Received.UnixMicro())}}
	return out.Message(write.FromStamp(at.writes.Own().Stamp)).(*write.Message)
}

func hangs(t *testing.T, asks bool) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.userOn("n2", "pub")
		began := time.Now()
		say := func(at *peerNode, m *write.Message) error {
			a, err := env.Ask[*messages.Published](t.Context(), at.env, userAddress(u), m)
			if err == nil {
				err = a.GetError().Err()
			}
			return err
		}
		if err := say(nodes[0], sessionFrom(nodes[0], began, presence.Available)); err != nil {
			t.Fatal(err)
		}
		wait(time.Second)
		n.losing(func(from, to string, _ *messages.Envelope) bool { return from == "n2" || to == "n2" })
		for _, p := range []*peerNode{nodes[0], nodes[2]} {
			p.Cluster().Suspect("n2", true)
		}
		second := sessionFrom(nodes[0], began, presence.Busy)
		if err := say(nodes[0], second); err != nil {
			t.Fatal(err)
		}
		wait(100 * time.Millisecond)
		if err := say(nodes[0], sessionFrom(nodes[0], began, presence.Away)); err != nil {
			t.Fatal(err)
		}
		wait(100 * time.Millisecond)
		if asks { // as after a stop
			n.losing(nil)
			nodes[1].replicator.MarkAllOutOfSync()
			nodes[1].env.Stalls.Total.Add(1)
		}
		if say(nodes[1], second) == nil {
			t.Error("it was acknowledged")
		}
		n.losing(nil)
		for _, p := range []*peerNode{nodes[0], nodes[2]} {
			p.Cluster().Suspect("n2", false)
		}
		wait(10 * time.Second)
		n.settle()
		for _, p := range nodes {
			if s := p.read(bob, u); s.State.Availability != presence.Away {
				t.Errorf("the device said last that it is away; %s reads %v", p.id, s.State.Availability)
			}
		}
	})
}

// onlyGhostEnds kills the owner of two users and then calls meanwhile. The ghost, whose device was
// connected to the dead node, must be offline by then. The other user must never go offline.
func onlyGhostEnds(t *testing.T, meanwhile func(*network)) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		ghost, living := n.userOn("n1", "ghost"), n.userOn("n1", "living")
		nodes[0].connect(ghost, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		nodes[2].connect(living, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		d := nodes[1].connect(bob, "desk")
		d.add(ghost, living)
		wait(time.Second)
		n.kill("n1")
		n.members("n2", "n3")
		meanwhile(n)
		d.wants(ghost, presence.Offline, presence.ActOffline)
		d.forget()
		wait(2 * LeaseTime)
		d.neverSaw(presence.Offline)
		d.wants(living, presence.Busy, presence.ActInACall)
	})
}

// A lease stored by a dead owner can last for most of a minute. A device of the dead node still goes offline after the
// grace period, even if its user is loaded only after the death.
func TestSessionOfADeadNodeEndsWhenLoadedAfterTheDeath(t *testing.T) {
	testkit.Slow(t)
	onlyGhostEnds(t, func(n *network) {
		wait(18 * time.Second)
	})
}

// A node that returns within the grace of its former devices does not start that grace again.
func TestSessionOfADeadNodeEndsThoughTheNodeReturns(t *testing.T) {
	testkit.Slow(t)
	onlyGhostEnds(t, func(n *network) {
		wait(5 * time.Second)
		n.restart("n1", 0)
		n.members("n1", "n2", "n3")
		wait(13 * time.Second)
	})
}

// The dead owner's last write of a session can arrive after the user was loaded, by a repair or
// from a stand-in. Its whole lease does not count either.
func TestSessionOfADeadNodeEndsWhenItIsReplicatedLate(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		ghost := n.ownedBy([]string{"n2", "n3", "n1"}, []string{"n3", "n2"})
		nodes[0].connect(ghost, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		d := nodes[1].connect(bob, "desk")
		d.add(ghost)
		wait(time.Second)
		n.kill("n1")
		n.members("n2", "n3")
		wait(time.Second)
		late, err := nodes[1].replicator.LocalCopy(ghost)
		if err != nil {
			t.Fatal(err)
		}
		for i := range late.Elements {
			late.Elements[i].Stamp.Version++
		}
		nodes[1].owner.Merged(late)
		wait(17 * time.Second)
		d.wants(ghost, presence.Offline, presence.ActOffline)
	})
}
