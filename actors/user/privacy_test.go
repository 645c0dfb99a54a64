package user_test

import (
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/write"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// privately runs f on three nodes. set changes the home tenant's rules.
func privately(t *testing.T, f func(t *testing.T, n *Network, nodes []*PeerNode, set func(optIn, mutual bool))) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		f(t, n, nodes, func(optIn, mutual bool) {
			t.Helper()
			p := presence.DefaultPolicy(Home)
			p.Rules.OptIn, p.Rules.Mutual, p.ChangeInterval = optIn, mutual, 0
			if _, err := nodes[0].SetPolicy(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			Wait(100 * time.Millisecond)
		})
	})
}

func agreement() write.Publish { return Put(presence.AgreedKey, presence.Block{}, time.Time{}) }

func cleared(k presence.Key) write.Publish {
	return write.Publish{Device: "dev", Received: time.Now(), Mutations: []presence.Mutation{{Op: presence.Clear, Key: k}}}
}

var appearOffline = presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}

func TestOptInShowsOnlyThoseWhoAgreed(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *Network, nodes []*PeerNode, set func(optIn, mutual bool)) {
		u, never, app := n.UserOn("n2", "pub"), n.UserOn("n2", "never"), presence.UserID{Tenant: Home, MRI: "28:board"}
		at := nodes[2]
		desk, board, blocked := at.Connect(Bob, "desk"), at.Connect(app, "board"), at.Connect(Carol, "desk")
		desk.Add(u, never)
		board.Add(u)
		blocked.Add(u)
		nodes[0].MustPublish(u, nodes[0].Busy())
		nodes[0].MustPublish(u, Note("secret"))
		nodes[0].MustPublish(u, Put(presence.BlockKey(Carol), presence.Block{}, time.Time{}))
		all := func(want, wantBlocked presence.Availability) {
			t.Helper()
			at.Shows(desk, Bob, u, want)
			at.Shows(board, app, u, want)
			at.Shows(blocked, Carol, u, wantBlocked)
		}
		all(presence.Busy, presence.Offline)

		set(true, false)
		all(presence.PresenceUnknown, presence.PresenceUnknown)
		at.Shows(desk, Bob, never, presence.PresenceUnknown)
		_, items, _ := desk.Count()
		nodes[0].MustPublish(u, nodes[0].Away())
		nodes[0].MustPublish(never, nodes[0].Busy())
		Wait(time.Second)
		if _, now, _ := desk.Count(); now != items || at.MustRead(Bob, u).Version != 0 {
			t.Errorf("%d items, or a version, tell of changes of users who have not agreed", now-items)
		}

		nodes[0].MustPublish(u, agreement())
		all(presence.Away, presence.Offline)
		nodes[0].MustPublish(u, cleared(presence.AgreedKey))
		all(presence.PresenceUnknown, presence.PresenceUnknown)
		n.Members("n1", "n2-", "n3")
		n.Settle()
		all(presence.PresenceUnknown, presence.PresenceUnknown)

		set(false, false)
		all(presence.Away, presence.Offline)
		at.Shows(desk, Bob, never, presence.Busy)
	})
}

func TestWhoHidesSeesNobody(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *Network, nodes []*PeerNode, set func(optIn, mutual bool)) {
		u, viewer, at := n.UserOn("n1", "pub"), n.UserOn("n2", "viewer"), nodes[2]
		nodes[0].MustPublish(u, nodes[0].Busy())
		nodes[0].MustPublish(u, agreement())
		d := at.Connect(viewer, "desk")
		d.Add(u)
		hide := func() {
			at.MustPublish(viewer, Put(presence.PreferredKey, appearOffline, time.Now().Add(10*time.Second)))
		}
		hide()
		at.Shows(d, viewer, u, presence.Busy)
		set(false, true) // reaches the running watch
		at.Shows(d, viewer, u, presence.PresenceUnknown)
		_, items, _ := d.Count()
		nodes[0].MustPublish(u, nodes[0].Away())
		Wait(time.Second)
		if _, now, _ := d.Count(); now != items {
			t.Errorf("the hiding viewer got %d items", now-items)
		}
		own := at.MustRead(u, viewer).Version
		Wait(10 * time.Second) // the choice expires
		at.Shows(d, viewer, u, presence.Away)
		nodes[0].MustPublish(u, nodes[0].Busy())
		at.Shows(d, viewer, u, presence.Busy)
		if now := at.MustRead(u, viewer).Version; now != own {
			t.Error("a new version tells others that the viewer, who has no session, had chosen to appear offline")
		}

		n.Members("n1", "n2-", "n3") // the viewer's owner changes
		n.Settle()
		hide()
		at.Shows(d, viewer, u, presence.PresenceUnknown)
		if _, v := d.Get(viewer); v != 0 || d.Add(u).Watching != 1 {
			t.Error("the client got its own user, whom it does not watch")
		}

		// The client keeps its versions, and connects elsewhere after the viewer has stopped hiding.
		_, masked := d.Get(u)
		d.SetDeaf(true)
		at.MustPublish(viewer, cleared(presence.PreferredKey))
		moved := nodes[0].Connect(viewer, "desk")
		nodes[0].Shows(moved, viewer, u, presence.Busy)
		if _, v := moved.Get(u); v <= masked || d.Regressions != 0 {
			t.Errorf("version %v follows %v; %d went back", v, masked, d.Regressions)
		}
		moved.Add(viewer)
		nodes[0].Shows(moved, viewer, viewer, presence.Offline)

		set(true, true)
		nodes[0].Shows(moved, viewer, u, presence.PresenceUnknown)
		at.MustPublish(viewer, agreement())
		nodes[0].Shows(moved, viewer, u, presence.Busy)
		hide()
		nodes[0].Shows(moved, viewer, u, presence.PresenceUnknown)
		set(true, false)
		nodes[0].Shows(moved, viewer, u, presence.Busy)
	})
}

// Plans and working hours take effect by themselves, also at the user's next owner after a failure.
func TestPlansAndHoursOutliveTheirOwner(t *testing.T) {
	testkit.Slow(t)
	privately(t, func(t *testing.T, n *Network, nodes []*PeerNode, _ func(optIn, mutual bool)) {
		u, at := n.UserOn("n2", "pub"), nodes[2]
		start := time.Now().Truncate(time.Minute).Add(time.Minute).UTC()
		end := start.Add(time.Minute)
		status := presence.Preferred{Availability: presence.DoNotDisturb, Activity: presence.ActDoNotDisturb, ShowEnd: true}
		shift := presence.Shift{Day: start.Weekday(), Start: start.Sub(start.Truncate(24 * time.Hour)), Length: time.Minute}
		at.MustPublish(u, at.Busy())
		at.MustPublish(u, Put(presence.PlanKey("a"), presence.Plan{Start: start.UnixMilli(), Status: status, Note: "planned"}, end))
		at.MustPublish(u, Put(presence.WorkingHoursKey, presence.WorkingHours{Zone: "UTC", Location: time.UTC, Shifts: []presence.Shift{shift}}, time.Time{}))
		d := at.Connect(Bob, "desk")
		d.Add(u)
		Wait(time.Second)
		n.KillNode("n2")
		n.Members("n1", "n3")
		check := func(when time.Time, a presence.Availability, note string, outside bool) {
			t.Helper()
			Wait(time.Until(when))
			if s, _ := d.Get(u); s.Availability != a || s.Note.Content != note || s.OutsideHours != outside {
				t.Errorf("at %v the watcher has %+v", when, s)
			}
		}
		check(start.Add(-time.Second), presence.Busy, "", true)
		check(start.Add(time.Second), presence.DoNotDisturb, "planned", false)
		got, err := at.ReadWith(t.Context(), Bob, []presence.UserID{u}, write.Extras{Times: true})
		if err != nil || time.UnixMilli(got[0].Since).Sub(start).Abs() > time.Second || got[0].FreeAt != end.UnixMilli() {
			t.Errorf("times %+v, %v; want %d and %d", got, err, start.UnixMilli(), end.UnixMilli())
		}
		check(end.Add(time.Second), presence.Busy, "", true)
	})
}
