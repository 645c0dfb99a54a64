package actors

import (
	"errors"
	"testing"
	"time"

	"rollcall/cluster"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// privately runs f on three nodes of this release. set changes the home tenant's rules.
func privately(t *testing.T, f func(t *testing.T, n *network, nodes []*peerNode, set func(optIn, mutual bool))) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.startSpeaking(3, cluster.DirectoryProtocol)
		f(t, n, nodes, func(optIn, mutual bool) {
			t.Helper()
			p := presence.DefaultPolicy(home)
			p.Rules.OptIn, p.Rules.Mutual, p.ChangeInterval = optIn, mutual, 0
			if _, err := nodes[0].SetPolicy(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			wait(100 * time.Millisecond)
		})
	})
}

func agreement() Publish { return put(presence.AgreedKey, presence.Block{}, time.Time{}) }

func cleared(k presence.Key) Publish {
	return Publish{Device: "dev", Received: time.Now(), Mutations: []presence.Mutation{{Op: presence.Clear, Key: k}}}
}

var appearOffline = presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}

// shows checks that d's watch and a read by its user both have the availability, shortly after a change.
func (p *peerNode) shows(d *device, viewer, u presence.UserID, want presence.Availability) {
	p.t.Helper()
	wait(100 * time.Millisecond)
	watched, _ := d.get(u)
	many, err := p.ReadMany(p.t.Context(), viewer, []presence.UserID{u})
	if err != nil {
		p.t.Fatal(err)
	}
	for how, s := range map[string]presence.State{"watches": watched, "reads": p.read(viewer, u).State, "reads many": many[0].State} {
		if s.Availability != want || want == presence.PresenceUnknown && s != (presence.State{}) {
			p.t.Errorf("%s %s %s as %+v, want %s", viewer.MRI, how, u.MRI, s, want)
		}
	}
}

func TestOptInShowsOnlyThoseWhoAgreed(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *network, nodes []*peerNode, set func(optIn, mutual bool)) {
		u, never, app := n.userOn("n2", "pub"), n.userOn("n2", "never"), presence.UserID{Tenant: home, MRI: "28:board"}
		at := nodes[2]
		desk, board, blocked := at.connect(bob, "desk"), at.connect(app, "board"), at.connect(carol, "desk")
		desk.add(u, never)
		board.add(u)
		blocked.add(u)
		nodes[0].publish(u, nodes[0].busy())
		nodes[0].publish(u, note("secret"))
		nodes[0].publish(u, put(presence.BlockKey(carol), presence.Block{}, time.Time{}))
		all := func(want, wantBlocked presence.Availability) {
			t.Helper()
			at.shows(desk, bob, u, want)
			at.shows(board, app, u, want)
			at.shows(blocked, carol, u, wantBlocked)
		}
		all(presence.Busy, presence.Offline)

		set(true, false)
		all(presence.PresenceUnknown, presence.PresenceUnknown)
		at.shows(desk, bob, never, presence.PresenceUnknown)
		_, items, _ := desk.count()
		nodes[0].publish(u, nodes[0].away())
		nodes[0].publish(never, nodes[0].busy())
		wait(time.Second)
		if _, now, _ := desk.count(); now != items || at.read(bob, u).Version != 0 {
			t.Errorf("%d items, or a version, tell of changes of users who have not agreed", now-items)
		}

		nodes[0].publish(u, agreement())
		all(presence.Away, presence.Offline)
		nodes[0].publish(u, cleared(presence.AgreedKey))
		all(presence.PresenceUnknown, presence.PresenceUnknown)
		n.members("n1", "n2-", "n3")
		n.settle()
		all(presence.PresenceUnknown, presence.PresenceUnknown)

		set(false, false)
		all(presence.Away, presence.Offline)
		at.shows(desk, bob, never, presence.Busy)
	})
}

func TestWhoHidesSeesNobody(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *network, nodes []*peerNode, set func(optIn, mutual bool)) {
		u, viewer, at := n.userOn("n1", "pub"), n.userOn("n2", "viewer"), nodes[2]
		nodes[0].publish(u, nodes[0].busy())
		nodes[0].publish(u, agreement())
		d := at.connect(viewer, "desk")
		d.add(u)
		hide := func() { at.publish(viewer, put(presence.PreferredKey, appearOffline, time.Now().Add(10*time.Second))) }
		hide()
		at.shows(d, viewer, u, presence.Busy)
		set(false, true) // reaches the running watch
		at.shows(d, viewer, u, presence.PresenceUnknown)
		_, items, _ := d.count()
		nodes[0].publish(u, nodes[0].away())
		wait(time.Second)
		if _, now, _ := d.count(); now != items {
			t.Errorf("the hiding viewer got %d items", now-items)
		}
		own := at.read(u, viewer).Version
		wait(10 * time.Second) // the choice expires
		at.shows(d, viewer, u, presence.Away)
		nodes[0].publish(u, nodes[0].busy())
		at.shows(d, viewer, u, presence.Busy)
		if now := at.read(u, viewer).Version; now != own {
			t.Error("a new version tells others that the viewer, who has no session, had chosen to appear offline")
		}

		n.members("n1", "n2-", "n3") // the viewer's owner changes
		n.settle()
		hide()
		at.shows(d, viewer, u, presence.PresenceUnknown)
		if _, v := d.get(viewer); v != 0 || d.add(u).Watching != 1 {
			t.Error("the client got its own user, whom it does not watch")
		}

		// The client keeps its versions, and connects elsewhere after the viewer has stopped hiding.
		_, masked := d.get(u)
		d.setDeaf(true)
		at.publish(viewer, cleared(presence.PreferredKey))
		moved := nodes[0].connect(viewer, "desk")
		nodes[0].shows(moved, viewer, u, presence.Busy)
		if _, v := moved.get(u); v <= masked || d.regressions != 0 {
			t.Errorf("version %v follows %v; %d went back", v, masked, d.regressions)
		}
		moved.add(viewer)
		nodes[0].shows(moved, viewer, viewer, presence.Offline)

		set(true, true)
		nodes[0].shows(moved, viewer, u, presence.PresenceUnknown)
		at.publish(viewer, agreement())
		nodes[0].shows(moved, viewer, u, presence.Busy)
		hide()
		nodes[0].shows(moved, viewer, u, presence.PresenceUnknown)
		set(true, false)
		nodes[0].shows(moved, viewer, u, presence.Busy)
	})
}

// Plans and working hours take effect by themselves, also at the user's next owner after a failure.
func TestPlansAndHoursOutliveTheirOwner(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *network, nodes []*peerNode, _ func(optIn, mutual bool)) {
		u, at := n.userOn("n2", "pub"), nodes[2]
		start := time.Now().Truncate(time.Minute).Add(time.Minute).UTC()
		end := start.Add(time.Minute)
		status := presence.Preferred{Availability: presence.DoNotDisturb, Activity: presence.ActDoNotDisturb, ShowEnd: true}
		shift := presence.Shift{Day: start.Weekday(), Start: start.Sub(start.Truncate(24 * time.Hour)), Length: time.Minute}
		at.publish(u, at.busy())
		at.publish(u, put(presence.PlanKey("a"), presence.Plan{Start: start.UnixMilli(), Status: status, Note: "planned"}, end))
		at.publish(u, put(presence.WorkingHoursKey, presence.WorkingHours{Zone: "UTC", Location: time.UTC, Shifts: []presence.Shift{shift}}, time.Time{}))
		d := at.connect(bob, "desk")
		d.add(u)
		wait(time.Second)
		n.kill("n2")
		n.members("n1", "n3")
		check := func(when time.Time, a presence.Availability, note string, outside bool) {
			t.Helper()
			wait(time.Until(when))
			if s, _ := d.get(u); s.Availability != a || s.Note.Content != note || s.OutsideHours != outside {
				t.Errorf("at %v the watcher has %+v", when, s)
			}
		}
		check(start.Add(-time.Second), presence.Busy, "", true)
		check(start.Add(time.Second), presence.DoNotDisturb, "planned", false)
		got, err := at.ReadTimes(t.Context(), bob, []presence.UserID{u})
		if err != nil || time.UnixMilli(got[0].Since).Sub(start).Abs() > time.Second || got[0].FreeAt != end.UnixMilli() {
			t.Errorf("times %+v, %v; want %d and %d", got, err, start.UnixMilli(), end.UnixMilli())
		}
		check(end.Add(time.Second), presence.Busy, "", true)
	})
}

func TestNewSettingsWaitForOlderMembers(t *testing.T) {
	privately(t, func(t *testing.T, n *network, nodes []*peerNode, _ func(optIn, mutual bool)) {
		nodes[1].self.Protocol--
		n.members("n1", "n2", "n3")
		for _, rules := range []presence.Rules{{OptIn: true}, {Mutual: true}} {
			p := presence.DefaultPolicy(home)
			p.Rules.OptIn, p.Rules.Mutual = rules.OptIn, rules.Mutual
			if _, err := nodes[0].SetPolicy(t.Context(), p); !errors.Is(err, messages.ErrOldMember) {
				t.Errorf("%+v: %v", rules, err)
			}
		}
		if _, err := nodes[0].Publish(t.Context(), alice, put(presence.PlanKey("a"), presence.Plan{Note: "x"}, time.Now().Add(time.Hour))); !errors.Is(err, messages.ErrOldMember) {
			t.Errorf("a plan: %v", err)
		}
		nodes[0].publish(alice, cleared(presence.AgreedKey)) // withdrawing is never refused
	})
}
