package explain

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/table/policy"
	"rollcall/presence"
	"rollcall/test/testkit"
)

var (
	inACall = presence.Session{Availability: presence.Busy, Activity: presence.ActInACall, App: true, Device: presence.App}
	pbx     = presence.AppSessionKey("pbx")
)

func calendar(kind presence.EntryKind, in, lasts time.Duration) presence.Calendar {
	start := time.Now().Add(in)
	return presence.Calendar{Entries: []presence.Entry{{Kind: kind, Start: start.UnixMilli(), End: start.Add(lasts).UnixMilli()}}}
}

func TestTimelineGivesTheCauseOfEachChange(t *testing.T) {
	inWorld(t, func(w *world) {
		w.members(w.add())
		w.wantSummary(Question{}, "Shown as Offline because nothing was ever published for this user.")
		phone := w.connect("p1", presence.Mobile)
		w.put(presence.CalendarKey, calendar(presence.Meeting, 11*time.Minute, 2*time.Minute), 0)
		r := w.wantSummary(Question{}, "Shown as Available since 00:00 because the only device, a phone, says Available.")
		if got := line(r.Next); got != "00:05 AvailableIdle fade: phone p1 is idle for 5 minutes" {
			w.t.Error("next:", got)
		}
		wait(10*time.Minute + time.Second)
		away := time.Now()
		w.wantSummary(Question{}, "Shown as Away since 00:10 because the only device, a phone, has been idle for 10 minutes.")
		wait(time.Minute)
		w.put(pbx, inACall, time.Minute)
		w.wantSummary(Question{If: []string{"without pbx"}}, "Would be shown as BusyIdle (InAMeeting) because the calendar has a meeting until 00:13, and no device is in use.")
		if s := w.ask(Question{}).Sources; len(s) != 3 || s[0].Name != "application pbx" || s[1].Node != "n1" || s[1].Reason != "idle for 11 minutes, so Away; ranks below Busy (InACall)" {
			w.t.Errorf("sources: %+v", s)
		}
		wait(2 * time.Minute)
		w.setPolicy(func(p *presence.Policy) { p.Rules.AwayAfter = time.Hour })
		wait(time.Second)
		phone.Closed()
		wait(time.Second)
		if got := line(w.ask(Question{}).Next); got != "00:13 Offline lost: phone p1 does not come back" {
			w.t.Error("next:", got)
		}
		wait(time.Minute)
		w.wantSummary(Question{}, "Shown as Offline since 00:13 because no device or application is signed in: the last one, phone p1, lost its connection.")
		w.wantSummary(Question{At: away}, "At 00:10 shown as Away since 00:10 because the only device, a phone, had been idle for 10 minutes.")
		w.wantTimeline(
			"00:00 Available publish: phone p1 says Available",
			"00:00 Available publish: calendar is set",
			"00:05 AvailableIdle fade: phone p1 is idle for 5 minutes",
			"00:10 Away fade: phone p1 is idle for 10 minutes",
			"00:11 BusyIdle calendar: a meeting begins",
			"00:11 Busy publish: application pbx says Busy (InACall)",
			"00:12 BusyIdle expiry: application pbx expires",
			"00:13 Away calendar: a meeting ends",
			"00:13 Away policy: the tenant's policy changes: awayAfter",
			"00:13 AvailableIdle policy: the tenant's new policy applies; phone p1 is idle for 13 minutes",
			"00:13 Offline lost: phone p1 loses its connection to n1 and does not come back",
		)
	})
}

func TestFirstPolicyIsComparedWithTheDefaultPolicy(t *testing.T) {
	inWorld(t, func(w *world) {
		w.members(w.add())
		w.System.Data.Policies.UseDefaults(policy.Defaults{Policy: presence.Policy{Privacy: true}, Names: []string{"privacyMode"}})
		w.System.Data.Policies.StoreDefaults(w.t.Context())
		wait(time.Minute)
		w.setPolicy(func(p *presence.Policy) { p.Rules.AwayAfter = time.Hour })
		wait(time.Minute)
		w.wantTimeline(
			"00:00 Offline policy: the tenant's policy changes: privacyMode",
			"00:01 Offline policy: the tenant's policy changes: awayAfter",
		)
	})
}

// randomSteps are things that happen to the user.
func randomSteps(w *world, random *rand.Rand) []func() {
	some := func() time.Duration { return time.Duration(1+random.IntN(30)) * time.Second }
	link := w.connect("d", presence.Desktop)
	return []func(){
		func() { link = w.connect("d", presence.Desktop) },
		func() { link = w.connect("d", presence.Desktop) },
		func() { link.Closed() },
		func() { _ = link.Active(0) }, // it may be closed
		func() { w.put(pbx, inACall, some()) },
		func() { w.put(presence.CallKey("c"), presence.Call{Parties: 3}, some()) },
		func() {
			w.put(presence.PreferredKey, presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}, some())
		},
		func() { w.put(presence.CalendarKey, calendar(presence.EntryKind(1+random.IntN(3)), some(), some()), 0) },
		func() { w.put(presence.BlockKey(outsider), presence.Block{}, 0) },
		func() { w.put(presence.BlockKey(outsider), nil, 0) },
		func() {
			w.setPolicy(func(p *presence.Policy) {
				p.Privacy, p.Rules.IdleAfter = random.IntN(4) == 0, some()
				p.Rules.AwayAfter = p.Rules.IdleAfter + some()
			})
		},
	}
}

func TestEveryPastMomentIsExplainedAsItWasRead(t *testing.T) {
	testkit.Slow(t)
	inWorld(t, func(w *world) {
		w.members(w.add())
		random := rand.New(rand.NewPCG(1, 2))
		steps, read := randomSteps(w, random), map[time.Time][2]string{}
		seenBy := func(viewer presence.UserID) string {
			s, err := w.Read(w.t.Context(), viewer, user)
			w.must(err)
			return stateText(s.State.Availability, s.State.Activity)
		}
		for range 80 {
			steps[random.IntN(len(steps))]()
			wait(time.Duration(random.IntN(15))*time.Second + 700*time.Millisecond)
			read[time.Now()] = [2]string{seenBy(user), seenBy(outsider)}
			wait(300 * time.Millisecond)
		}
		e, err := w.Data.History.Evidence(w.t.Context(), user, outsider)
		w.must(err)
		for at, want := range read {
			r, err := build(Question{At: at, Viewer: outsider}, e)
			w.must(err)
			own, theirs := r.Presence, r.Viewer.Presence
			if got := [2]string{StatusText(own.Availability, own.Activity), StatusText(theirs.Availability, theirs.Activity)}; got != want || r.Stale {
				w.t.Errorf("%v: read as %q, explained as %q: %s %q", at, want, got, r.Summary, r.Warnings)
			}
		}
	})
}

func TestTenantSetsTheRetention(t *testing.T) {
	inWorld(t, func(w *world) {
		w.members(w.add())
		w.put(pbx, inACall, time.Hour)
		w.put(presence.NoteKey, presence.Note{Content: "dentist"}, 0)
		w.setPolicy(func(p *presence.Policy) { p.History = 0 })
		before, _ := w.log.Read(user)
		wait(time.Second)
		w.put(pbx, nil, 0)
		unrecorded := time.Now()
		w.wantTimeline()
		if after, _ := w.log.Read(user); len(after) == 0 || !bytes.Equal(before, after) || bytes.Contains(after, []byte("dentist")) {
			w.t.Errorf("recorded: %q, before: %q", after, before)
		}
		w.setPolicy(func(p *presence.Policy) { p.History = time.Minute })
		wait(time.Second)
		w.put(pbx, inACall, time.Hour)
		if r, err := w.try(Question{At: unrecorded}); !errors.Is(err, messages.ErrBadRequest) {
			w.t.Errorf("a time without a history is answered from an earlier record: %+v, %v", r, err)
		}
		wait(2 * time.Minute)
		w.wantTimeline("00:01 Busy start: the history begins")
		if _, err := w.try(Question{At: unrecorded}); !errors.Is(err, messages.ErrBadRequest) {
			w.t.Errorf("before the retention: %v", err)
		}
	})
}

// pair starts two nodes, and has the one asked that does not own the user.
func (w *world) pair() (owner, other *node) {
	owner, other = w.add(), w.add()
	w.members(owner, other)
	if m, _ := w.Table().Owner(user.Shard()); m.ID != owner.self.ID {
		owner, other = other, owner
	}
	w.node = other
	return owner, other
}

func TestHistoryOutlivesEveryNode(t *testing.T) {
	testkit.Slow(t)
	inWorld(t, func(w *world) {
		owner, other := w.pair()
		w.put(pbx, inACall, time.Hour)
		owner.stop()
		const summary = "Shown as Busy (InACall) since 00:00 because the only session, application pbx, says Busy (InACall)."
		if r := w.wantSummary(Question{}, summary); !r.Stale || !strings.Contains(strings.Join(r.Warnings, ""), owner.self.ID) {
			w.t.Errorf("without the owner: %+v", r)
		}
		heir := w.add()
		w.members(other, heir)
		other.stop()
		w.members(heir)
		w.wantSummary(Question{}, summary)
		w.wantTimeline("00:00 Busy publish: application pbx says Busy (InACall)")
	})
}

func TestReturningReplicaDoesNotUndoAnErasure(t *testing.T) {
	testkit.Slow(t)
	inWorld(t, func(w *world) {
		away, other := w.pair()
		link := w.connect("p1", presence.Mobile)
		_, err := link.WatchWait(w.t.Context(), endpoint.WatchChange{Add: []presence.UserID{bob}})
		w.must(err)
		link.Closed()
		_, err = w.Subscribe(w.t.Context(), user, presence.Element{
			Key: presence.SubscriptionKey("s"), Expires: time.Now().Add(time.Hour).UnixMilli(),
			Value: presence.Watch{Targets: []presence.UserID{bob}, Subscription: &presence.Subscription{}},
		})
		w.must(err)
		w.put(pbx, inACall, time.Hour)
		w.put(presence.BlockKey(bob), presence.Block{}, 0)
		other.stop()
		w.members(away)
		w.put(presence.NoteKey, presence.Note{Content: "on one copy only"}, 0)
		away.stop()
		w.boot(other)
		w.members(other)
		if e, err := w.Erase(w.t.Context(), user); err != nil || !e.Found {
			w.t.Fatalf("%+v, %v", e, err)
		}
		w.boot(away)
		w.members(w.nodes...)
		r := w.ask(Question{})
		if len(r.Sources) > 0 || r.Presence.LastActive != "" || slices.ContainsFunc(r.History.Entries, func(c Change) bool { return c.Kind != "erase" }) {
			w.t.Errorf("after the erasure: %+v", r)
		}
		for _, n := range w.nodes {
			stored, _, _ := n.disk.Copy(user)
			records, _ := n.log.Read(user)
			left := slices.ContainsFunc(stored.Elements, func(e presence.Element) bool { return e.Value != nil })
			if left || stored.State.Public() != (presence.State{}).Seen(presence.Hidden) || bytes.Contains(records, []byte("pbx")) {
				w.t.Errorf("%s keeps %+v and %q", n.self.ID, stored, records)
			}
		}
		w.put(pbx, inACall, time.Hour)
		if r := w.ask(Question{Viewer: bob}); r.Viewer.Presence.Availability != "Busy" {
			w.t.Errorf("the user is back: %s", r.Summary)
		}
	})
}

func TestOnlyAnIdleDeviceIsUsedAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.add()
		w.members(n)
		w.connect("tab", presence.Web)
		wait(time.Minute)
		n.stop()
		w.boot(n)
		n.Cluster().SetMembers([]topology.Member{n.self})
		wait(time.Second)
		w.connect("tab", presence.Web)
		wait(6 * time.Minute)
		w.connect("tab", presence.Web)
		wait(time.Second)
		w.wantTimeline(
			"00:00 Available publish: browser tab says Available",
			"00:01 Available publish: browser tab says Available",
			"00:06 AvailableIdle fade: browser tab is idle for 5 minutes",
			"00:07 Available publish: browser tab is used again",
		)
	})
}
