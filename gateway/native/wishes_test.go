package native_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/actors/actortest"
	"rollcall/actors/online"
	"rollcall/directory"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// wish says hello as an available phone that watches users.
func wish(t *testing.T, n *inprocess.Node, login string, after message, ack uint64, users ...string) *client {
	t.Helper()
	return resume(t, n, map[string]any{
		"token": n.User(t, login), "endpoint": "phone", "device": "Mobile", "session": after.Session, "ack": ack,
		"availability": "Available", "idleMs": 0, "watchList": append([]string{}, users...),
	})
}

func isError(m message) bool { return m.Type == "error" }

// untilPong returns the frames that the node sends before it answers a ping.
func (c *client) untilPong() (frames []message) {
	c.t.Helper()
	c.send(map[string]any{"type": "ping"})
	c.until("pong", func(m message) bool {
		frames = append(frames, m)
		return m.Type == "pong"
	})
	return frames[:len(frames)-1]
}

func TestAHelloPublishesAndWatches(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	alice, bob := inprocess.MRI(t, "alice"), inprocess.MRI(t, "bob")
	first := wish(t, n, "alice", message{}, 0, bob)
	second := wish(t, n, "bob", message{}, 0, alice)
	if item := second.sees(alice, "Available"); item.Device != "Mobile" {
		t.Errorf("got %+v", item)
	}
	first.sees(bob, "Available")
}

func TestAResumedHelloBringsOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	bob, carol, dave := inprocess.MRI(t, "bob"), inprocess.MRI(t, "carol"), "8:orgid:00000000-0000-4000-8000-00000000da7e"
	changing := connect(t, n, "bob", "e")
	phone := wish(t, n, "alice", message{}, 0, bob, carol)
	var seen []string
	collect := func(m message) bool {
		for _, it := range m.Items {
			seen = append(seen, it.User)
		}
		return len(seen) >= 2
	}
	last := phone.until("the first states", collect)
	phone.send(map[string]any{"type": "activity", "asleep": true, "backgroundMs": 60_000})
	phone.closed()
	changing.publish(1, "Busy", "Busy")

	seen = nil
	back := wish(t, n, "alice", phone.welcome, last.Seq, bob, carol, dave)
	back.until("two states", collect)
	for _, m := range back.untilPong() {
		collect(m)
	}
	if slices.Sort(seen); !back.welcome.Resumed || !slices.Equal(seen, []string{dave, bob}) {
		t.Errorf("resumed: %t, got %q", back.welcome.Resumed, seen)
	}
}

func TestAWholeListLeavesOutWhatCannotBeWatched(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	users := []string{"8:orgid:nobody"}
	for i := range presence.MaxTargets - 1 {
		users = append(users, fmt.Sprintf("8:orgid:00000000-0000-4000-8000-%012d", i))
	}
	c := wish(t, n, "alice", message{}, 0, users...)
	if m := c.until("an error", isError); m.Code != "bad_id" || !slices.Equal(m.Users, users[:1]) {
		t.Errorf("got %+v", m)
	}
	c.sees(users[len(users)-1], "Offline")
	if done := c.do(1, map[string]any{"type": "watch", "watchList": users[1:4]}); done.Watching != 3 {
		t.Errorf("got %+v", done)
	}
	if done := c.do(2, map[string]any{"type": "watch", "watchList": []string{}}); done.Watching != 0 {
		t.Errorf("got %+v", done)
	}
}

func TestAClientThatReturnsWithoutPublishingIsTold(t *testing.T) {
	t.Parallel()
	n := startClocked(t, front.Limits{})
	watcher := connect(t, n.Node, "bob", "e")
	watcher.watch(1, inprocess.MRI(t, "alice"))
	first := wish(t, n.Node, "alice", message{}, 0)
	watcher.sees(first.welcome.User, "Available")
	first.send(map[string]any{"type": "activity", "asleep": true, "backgroundMs": 600_000})
	first.closed()

	for _, session := range []string{first.welcome.Session, "ended"} {
		back := resume(t, n.Node, map[string]any{"token": n.User(t, "alice"), "endpoint": "phone", "session": session})
		began := time.Now()
		if m := back.until("an error", isError); m.Code != "no_session" || time.Since(began) > 3*online.AnswerTime {
			t.Errorf("with the session %q it got %+v after %s", session, m, time.Since(began))
		}
	}
}

func TestReportsOfActivityAtAnyRateAreHarmless(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	c := wish(t, n, "alice", message{}, 0)
	for range 500 {
		c.send(map[string]any{"type": "activity", "active": true})
	}
	if got := c.untilPong(); len(got) > 0 {
		t.Errorf("got %+v", got[0])
	}
}

func TestAcknowledgingEachBatchIsNeverRefused(t *testing.T) {
	t.Parallel()
	n := startClocked(t, front.Limits{})
	user := func(i int) string { return fmt.Sprintf("8:orgid:00000000-0000-4000-8000-%012d", i) }
	c := wish(t, n.Node, "alice", message{}, 0)
	n.stop() // no limit refills
	for i := range 45 {
		c.send(map[string]any{"type": "watch", "watchList": []string{user(i)}})
		if m := c.until("a state", func(m message) bool { return isError(m) || len(m.Items) > 0 }); isError(m) {
			t.Fatalf("after %d batches: %+v", i, m)
		}
	}
}

// neverAcknowledges connects a client whose first states fill its window.
func neverAcknowledges(t *testing.T, n *inprocess.Node) *client {
	t.Helper()
	var users []string
	for i := range 600 {
		users = append(users, fmt.Sprintf("8:orgid:00000000-0000-4000-8000-%012d", i))
	}
	return wish(t, n, "alice", message{}, 0, users...)
}

// The acknowledgements of a correct client may wait in the socket when the node goes on.
func TestANodeThatWasPausedBlamesNoClient(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	c := neverAcknowledges(t, n)
	pause := time.AfterFunc(4*time.Second, func() {
		stalls := &actortest.EnvOf(n.Front.Actors).Stalls
		stalls.Detector.Beat(-time.Hour)
		stalls.Count()
	})
	defer pause.Stop()
	began := time.Now()
	for time.Since(began) < 5*time.Second {
		if m := c.next(); isError(m) {
			t.Fatalf("after %s, got %+v", time.Since(began), m)
		}
	}
	// The error would follow the batch that was just sent again.
	c.send(map[string]any{"type": "ping"})
	if m := c.until("a pong", func(m message) bool { return m.Type == "pong" || isError(m) }); isError(m) {
		t.Errorf("after %s, got %+v", time.Since(began), m)
	}
}

func TestAClientThatNeverAcknowledgesIsTold(t *testing.T) {
	t.Parallel()
	c := neverAcknowledges(t, inprocess.Start(t, inprocess.Options{}))
	for began := time.Now(); time.Since(began) < maxWait; {
		if m := c.next(); isError(m) {
			// The first batches are sent again after a second, which a correct client on a slow network may need.
			if !strings.Contains(m.Message, `"type":"ack"`) || time.Since(began) < 4*time.Second {
				t.Errorf("after %s, got %+v", time.Since(began), m)
			}
			return
		}
	}
	t.Error("no error came")
}

// withAddress starts a node whose directory has bob@example.com.
func withAddress(t *testing.T) (*inprocess.Node, presence.UserID) {
	t.Helper()
	n := inprocess.Start(t, inprocess.Options{})
	bob := presence.UserID{Tenant: devissuer.HomeTenant, MRI: inprocess.MRI(t, "bob")}
	_, err := n.Front.Directory.Apply(t.Context(), bob.Tenant, directory.Change{People: []directory.Person{{User: bob, Mail: "bob@example.com", Source: directory.CSV}}})
	testkit.Must(t, err)
	return n, bob
}

func TestAUserWhoIsCalledOtherwiseComesAgain(t *testing.T) {
	t.Parallel()
	n, bob := withAddress(t)
	c := wish(t, n, "alice", message{}, 0, bob.MRI)
	c.sees(bob.MRI, "Offline")
	for _, step := range []struct{ text, name string }{{"bob@example.com", "bob@example.com"}, {bob.MRI, ""}} {
		c.send(map[string]any{"type": "watch", "watchList": []string{step.text}})
		if m := c.until("another item", func(m message) bool { return len(m.Items) > 0 }); m.Items[0].UserName != step.name {
			t.Errorf("watched as %s, got %+v", step.text, m.Items)
		}
	}
}

func TestNamesOutlastAResume(t *testing.T) {
	t.Parallel()
	n, bob := withAddress(t)
	first := connect(t, n, "alice", "e")
	first.watch(1, "bob@example.com")
	last := first.until("the first state", func(m message) bool { return len(m.Items) > 0 })

	second := resume(t, n, map[string]any{"token": n.User(t, "alice"), "endpoint": "e", "session": first.welcome.Session, "ack": last.Seq})
	connect(t, n, "bob", "e").publish(1, "Busy", "Busy")
	if item := second.sees(bob.MRI, "Busy"); item.UserName != "bob@example.com" {
		t.Errorf("got %+v", item)
	}
}

func TestAFullListIsReportedWithoutAnID(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	policy := presence.DefaultPolicy(devissuer.HomeTenant)
	policy.Quotas.WatchesPerEndpoint = 1
	_, err := n.Front.Actors.SetPolicy(t.Context(), policy)
	testkit.Must(t, err)
	c := wish(t, n, "alice", message{}, 0, inprocess.MRI(t, "bob"), inprocess.MRI(t, "carol"))
	if m := c.until("an error", isError); m.Code != "subscription_limit" || len(m.Users) != 1 {
		t.Errorf("got %+v", m)
	}
}

func TestAWriteThatIsDatedByTheWelcomeFollowsTheHello(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	phone := wish(t, n, "alice", message{}, 0)
	phone.do(1, map[string]any{"type": "activity", "asleep": true, "backgroundMs": 60_000, "sentAt": phone.welcome.Time})
	if got := availabilityOf(t, n, inprocess.MRI(t, "alice")); got != presence.Away {
		t.Errorf("got %v", got)
	}
}
