package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"rollcall/load/identity"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/messages"
	"rollcall/test/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// plain is an identity.People whose tokens are the users' names.
type plain []identity.User

func (p plain) Users() []identity.User { return p }

func (p plain) Token(_ context.Context, user int32) (string, error) { return p[user].MRI, nil }

func play(t *testing.T, n *fakeNode, change func(*scenario.Scenario)) (*report.Outcome, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return New(configFor(t, n, change)).Do(ctx)
}

func configFor(t *testing.T, n *fakeNode, change func(*scenario.Scenario)) Config {
	t.Helper()
	s := scenario.Default()
	s.Name, s.Duration, s.Settle = "test", time.Second, 10*time.Second
	s.Population.Users, s.Population.Team, s.Population.Contacts.Median, s.Population.Contacts.Most = 20, 4, 5, 10
	s.Connect.Over = 50 * time.Millisecond
	s.Activity.Rate, s.Activity.Pause = 80, 0
	if change != nil {
		change(&s)
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	target, err := socket.ParseTarget(n.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	people := scenario.Generate(s.Population, s.Seed)
	var users plain
	for u := range s.Population.Users {
		users = append(users, identity.User{Tenant: "t", MRI: fmt.Sprintf("8:u%d", u)})
	}
	return Config{Scenario: &s, People: people, Identity: users, Targets: []socket.Target{target}}
}

func TestCorrectNodeShowsNoErrors(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) {
		for _, text := range []string{
			"lost == 0", "reordered == 0", "duplicated == 0", "denied == 0", "unanswered == 0", "unsent == 0", "published > 20",
			"delivered > 60", "connected == 20", "resumes == 0", "received.p50 < 10s", "acked.p50 > 0s",
		} {
			x, err := scenario.ParseObjective(text)
			if err != nil {
				t.Fatal(err)
			}
			s.Objectives = append(s.Objectives, x)
		}
	})
	if err != nil || !o.Passed {
		t.Fatalf("%v: %+v", err, o.Verdicts)
	}
	if o.Values["published"] != o.Values["answered"] || o.Latencies["acked"].Count != int64(o.Values["answered"]+o.Values["replaced"]) {
		t.Errorf("values %v", o.Values)
	}
	if o.Latencies["received"].Count != int64(o.Values["delivered"]) {
		t.Errorf("%v of %v deliveries were timed", o.Latencies["received"].Count, o.Values["delivered"])
	}
	if _, measured := o.Values["server.cpu"]; measured {
		t.Error("a node without metrics has figures")
	}
}

// The storm takes half of the devices until shortly before or after the end of settle, or for good.
func TestDevicesThatTheScenarioKeepsAwayAreNotLost(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for away, returns := range map[time.Duration]bool{3490 * time.Millisecond: true, 3600 * time.Millisecond: false, time.Hour: false} {
		t.Run(away.String(), func(t *testing.T) {
			t.Parallel()
			o, err := play(t, newFake(t), func(s *scenario.Scenario) {
				s.Settle, s.Disturb.Storms = 3*time.Second, []scenario.Storm{{At: 500 * time.Millisecond, Share: 0.5, Away: away}}
			})
			testkit.Must(t, err)
			if v := o.Values; v["lost"] != 0 || v["unanswered"] != 0 || (v["connected"] == 30) != returns {
				t.Errorf("%g lost, %g unanswered, %g connections: %+v", v["lost"], v["unanswered"], v["connected"], o.Losses)
			}
		})
	}
}

func TestWatchesOfADeviceThatTheNodeKeepsOutAreLost(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	n.mute = func(i int) bool {
		if i == 21 { // the first publish of the load
			_ = n.Listener.Close()
		}
		return false
	}
	o, err := play(t, n, func(s *scenario.Scenario) {
		s.Settle, s.Disturb.Storms = time.Second, []scenario.Storm{{At: 900 * time.Millisecond, Share: 0.2, Away: 500 * time.Millisecond}}
	})
	testkit.Must(t, err)
	named := 0
	for _, l := range o.Losses {
		if l.Shown == "no connection" && l.Node == n.URL {
			named += l.Count
		}
	}
	if len(o.Losses) != 4 || named < 12 || float64(named) != o.Values["lost"] {
		t.Errorf("%g lost: %+v", o.Values["lost"], o.Losses)
	}
}

// The node never delivers that one person is busy, which is everybody's only publish.
func TestALostChangeIsNamed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	n.faulty = func(_ int, it *messages.PresenceItem) []*messages.PresenceItem {
		if it.User == "8:u3" && it.Availability != "Available" {
			return nil
		}
		return []*messages.PresenceItem{it}
	}
	cfg := configFor(t, n, func(s *scenario.Scenario) {
		s.Settle, s.Population.Team, s.Population.Contacts.Most = time.Second, 20, 19
		s.Activity = scenario.Activity{Kind: scenario.KindClosed, InFlight: 20, Pause: time.Hour}
	})
	o, err := New(cfg).Do(t.Context())
	testkit.Must(t, err)
	if o.Values["lost"] != 19 || len(o.Losses) != report.NamedLosses {
		t.Fatalf("%g lost: %+v", o.Values["lost"], o.Losses)
	}
	l := o.Losses[0]
	if l.Viewer() != "Desktop of t/8:u0 at "+n.URL || l.Watched != "t/8:u3" || !strings.HasPrefix(l.Shown, "Available/") ||
		!strings.HasPrefix(l.Expected, "Busy/") || l.ShownVersion == "" || l.ShownVersion >= l.ExpectedVersion {
		t.Errorf("got %+v", l)
	}
	var page, text strings.Builder
	testkit.Must(t, errors.Join(o.WriteHTML(&page), o.WriteJSON(&text)))
	if !strings.Contains(page.String(), l.Lack()) || !strings.Contains(text.String(), `"watched": "t/8:u3"`) {
		t.Error("the HTML or the JSON does not name the loss")
	}
}

func TestClosedLoopKeepsItsPause(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) {
		s.Duration = 2 * time.Second
		s.Activity = scenario.Activity{Kind: scenario.KindClosed, InFlight: 4, Pause: 400 * time.Millisecond}
	})
	// 20 people, each at 0, 400, 800 ms and so on.
	most := 20 * (1 + math.Floor(o.Load/0.4))
	if err != nil || o.Values["answered"] < 40 || o.Values["answered"] > most || o.Values["lost"] != 0 {
		t.Errorf("%g answered, at most %g can be, %g lost, %v", o.Values["answered"], most, o.Values["lost"], err)
	}
	if !strings.Contains(strings.Join(o.Notes, " "), "it takes more people") {
		t.Errorf("a loop that waits for its people is taken for a saturated node: %q", o.Notes)
	}
}

func TestMeasuredLoginsAndADay(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) {
		s.Duration = 2 * time.Second
		s.Connect.Over, s.Connect.Measured, s.Activity = 500*time.Millisecond, true, scenario.Activity{Kind: scenario.KindNone}
	})
	if err != nil || o.Values["connected"] != 20 || o.Latencies["ready"].Count != 20 || o.Values["answered"] != 20 || o.Values["lost"] != 0 {
		t.Errorf("logins: %v, %v", o.Values, err)
	}
	n = newFake(t)
	o, err = play(t, n, func(s *scenario.Scenario) {
		s.Duration = 2 * time.Second
		s.Activity = scenario.Activity{Kind: scenario.KindDay, Start: 8 * time.Hour, Speed: 11 * 3600 / 2}
	})
	if err != nil || o.Values["connected"] != 20 || o.Values["lost"] != 0 || o.Values["published"] < 60 {
		t.Errorf("a day: %v, %v", o.Values, err)
	}
	if rate := o.Values["ready.rate"]; rate <= 0 || rate > 200 { // the logins are spread over a few tenths of a second
		t.Errorf("%g logins a second", rate)
	}
}

func TestSlowClientsAreExcludedFromTheFigures(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) { s.Slow = scenario.Slow{Silent: 0.2, Stopped: 0.2} })
	if err != nil || o.Values["lost"] != 0 {
		t.Errorf("lost %g, %v", o.Values["lost"], err)
	}
}

func TestRunWithoutANodeCanBeCancelled(t *testing.T) {
	t.Parallel()
	s := scenario.Default()
	people := scenario.Generate(s.Population, 1)
	users := make(plain, s.Population.Users)
	target, _ := socket.ParseTarget("http://127.0.0.1:1", nil)
	r := New(Config{Scenario: &s, People: people, Identity: users, Targets: []socket.Target{target}})
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	go func() {
		cancel(cmp.Or(testkit.Poll(testkit.MaxWait, func() error {
			if r.recorder.Codes()["connection_refused"] == 0 {
				return errors.New("no connection was refused")
			}
			return nil
		}), errors.New("enough")))
	}()
	if _, err := r.Do(ctx); err == nil || !strings.Contains(err.Error(), "enough") {
		t.Errorf("%v, codes %v", err, r.recorder.Codes())
	}
}

// The node still has watch lists of the same length from another test with the same users.
func TestListsOfAnotherTestAreReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	n.kept = make([]string, 19)
	o, err := play(t, n, func(s *scenario.Scenario) { s.Population.Team, s.Population.Contacts.Most = 20, 19 })
	if err != nil || o.Values["connected"] != 20 || o.Values["lost"] != 0 {
		t.Errorf("%v: %v", err, o.Values)
	}
}

// A change that never arrives is recorded with the time waited for it, so that a dying node does not look fast.
func TestMissingChangesCountInTheLatencies(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	n.mute = func(i int) bool {
		if i == 30 {
			_ = n.Listener.Close() // no device can reconnect
			for p := range n.peers {
				_ = p.ws.CloseNow()
			}
		}
		return i >= 30
	}
	o, err := play(t, n, func(s *scenario.Scenario) { s.Settle = time.Second })
	v := o.Values
	if err != nil || v["unanswered"] == 0 || v["acked.max"] < 1e9 || v["resumed.max"] < 1e9 {
		t.Errorf("%v: %g without an answer, acked in %g ns at most, resumed in %g", err, v["unanswered"], v["acked.max"], v["resumed.max"])
	}
	if acked, back := o.Latencies["acked"].Count, o.Latencies["resumed"].Count; float64(acked) < v["answered"]+v["unanswered"] || float64(acked) > v["answered"]+v["unanswered"]+v["replaced"] || back != 20 {
		t.Errorf("%d publishes and %d returns were timed: %v", acked, back, v)
	}
}

// A publish that a watcher has not received stays in flight.
func TestClosedLoopWaitsForWatchers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := newFake(t)
	const swallowed = 6
	n.faulty = func(i int, it *messages.PresenceItem) []*messages.PresenceItem {
		if it.Version > 300 && i%5 == 0 { // each such publish is the last of its user
			return nil
		}
		return []*messages.PresenceItem{it}
	}
	o, err := play(t, n, func(s *scenario.Scenario) {
		s.Settle = time.Second
		s.Activity = scenario.Activity{Kind: scenario.KindClosed, InFlight: swallowed, Until: scenario.UntilReceived}
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := o.Values["answered"]; got < swallowed || got > 40 {
		t.Errorf("%g publishes were answered with %d in flight that never arrive", got, swallowed)
	}
}

// Measurements from the warm-up are discarded.
func TestWarmupDoesNotCount(t *testing.T) {
	testkit.Slow(t)
	n := newFake(t)
	o, err := play(t, n, func(s *scenario.Scenario) { s.Duration, s.Warmup = 6*time.Second, 2*time.Second })
	if err != nil {
		t.Fatal(err)
	}
	var all int64
	for _, m := range o.Series {
		all += m.Counts["published"]
	}
	logins := int64(o.Population.Users) // each publishes once before the load
	if counted := int64(o.Values["published"]); counted == 0 || counted >= all-logins || o.Values["lost"] != 0 {
		t.Errorf("%d of %d publishes count, %g lost", counted, all, o.Values["lost"])
	}
}
