package measure

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rollcall/load/scenario"
)

var t0 = time.Unix(1_800_000_000, 0)

func at(ms int) time.Time { return t0.Add(time.Duration(ms) * time.Millisecond) }

func due(ms int, s scenario.State) Publish { return Publish{Due: at(ms), State: s} }

func TestLatencyRunsFromWhenThePublishWasDue(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	if send, _ := l.Begin(0, due(0, scenario.Busy)); !send {
		t.Fatal("the first is not sent")
	}
	if send, dropped := l.Begin(0, due(100, scenario.Away)); send || dropped {
		t.Fatal("the second does not wait for the first")
	}
	was, next, ok := l.Answered(0, 10)
	if !ok || !was.Due.Equal(at(0)) || next == nil || !next.Due.Equal(at(100)) || next.State != scenario.Away {
		t.Fatalf("answered %+v, next %+v", was, next)
	}
	// A watcher has the change before the publisher has the answer.
	if s := l.Delivered(0, 10, 20, []byte("Away")); !s.Due.Equal(at(100)) || s.Skipped != 0 {
		t.Errorf("sight %+v, want the publish under way", s)
	}
	if was, next, _ = l.Answered(0, 20); !was.Due.Equal(at(100)) || next != nil {
		t.Errorf("answered %+v, next %+v", was, next)
	}
	// A late watcher gets only the second: one is skipped.
	if s := l.Delivered(0, 5, 20, []byte("Away")); !s.Due.Equal(at(100)) || s.Skipped != 1 {
		t.Errorf("sight %+v, want the second and one skipped", s)
	}
	if _, _, ok := l.Answered(0, 30); ok {
		t.Error("an answer to nothing counts")
	}
}

func TestChangesWithoutAPublishHaveNoDueTime(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	l.Begin(0, due(0, scenario.Busy))
	l.Answered(0, 10)
	if s := l.Delivered(0, 10, 15, []byte("Offline")); !s.Due.IsZero() {
		t.Errorf("a lost device's change is taken for a publish: %+v", s)
	}
	l.Begin(0, due(50, scenario.Available))
	if s := l.Delivered(0, 15, 17, []byte("AvailableIdle")); !s.Due.IsZero() {
		t.Errorf("a fade is taken for the publish under way: %+v", s)
	}
	if l.Newest(0) != 17 {
		t.Errorf("newest is %d, want 17", l.Newest(0))
	}
}

func TestBehind(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	for i := range 3 {
		l.Begin(0, due(100*i, scenario.State(i)))
		l.Answered(0, uint64(10*(i+1)))
	}
	for has, want := range map[uint64]time.Duration{30: 0, 20: 300 * time.Millisecond, 10: 400 * time.Millisecond, 0: 500 * time.Millisecond} {
		if got := l.Behind(0, has, t0.Add(-time.Second), at(500)); got != want {
			t.Errorf("with version %d it is %s behind, want %s", has, got, want)
		}
	}
	if got := l.Behind(0, 0, at(150), at(500)); got != 300*time.Millisecond {
		t.Errorf("connected at 150 ms it is %s behind, want only what came later", got)
	}
}

func TestWaitingPublishesCollapseToTheNewest(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	l.Begin(0, due(0, scenario.Busy))
	l.Begin(0, due(10, scenario.Away))
	l.Begin(0, Publish{Due: at(20), State: scenario.InACall, ClosedLoop: true})
	l.Begin(0, due(30, scenario.Presenting))
	if n := len(l.Unanswered()); n != 4 {
		t.Errorf("%d unanswered, want 4", n)
	}
	_, next, _ := l.Answered(0, 1)
	if want := (Publish{Due: at(10), State: scenario.Presenting, ClosedLoop: true, Replaced: 2}); next == nil || *next != want {
		t.Fatalf("next is %+v, want %+v", next, want)
	}
	l.Begin(0, due(40, scenario.Available))
	if !l.Collapse(0) || l.Collapse(0) {
		t.Error("Collapse must succeed exactly once")
	}
	was, next, _ := l.Answered(0, 2)
	if !was.Due.Equal(at(10)) || was.State != scenario.Available || was.Replaced != 3 || next != nil {
		t.Errorf("answered %+v, next %+v", was, next)
	}
}

func TestPostponeMovesOnlyForward(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	l.Begin(0, due(100, scenario.Busy))
	l.Postpone(0, at(50))
	if p, _ := l.Open(0); !p.Due.Equal(at(100)) {
		t.Errorf("due at %s", p.Due.Sub(t0))
	}
	l.Postpone(0, at(150))
	if p, _ := l.Open(0); !p.Due.Equal(at(150)) {
		t.Errorf("due at %s", p.Due.Sub(t0))
	}
	l.Begin(0, due(160, scenario.Away))
	l.Postpone(0, at(170))
	if _, next, _ := l.Answered(0, 1); !next.Due.Equal(at(170)) {
		t.Errorf("the one that waits is due at %s", next.Due.Sub(t0))
	}
}

// In any order of responses and deliveries, the newest version only rises, and a delivery's due time is never after its
// version was answered.
func TestLedgerInvariants(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		l := NewLedger(1, t0)
		now, version, newest := 0, uint64(0), uint64(0)
		answered := 0
		dues := map[uint64]time.Time{}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now++
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0:
				l.Begin(0, due(now, scenario.Busy))
			case 1:
				version += 2
				if was, _, ok := l.Answered(0, version); ok {
					dues[version], newest = was.Due, max(newest, version)
					answered++
				} else {
					version -= 2
				}
			default:
				v := rapid.Uint64Range(1, version+1).Draw(t, "version")
				s := l.Delivered(0, v-1, v, []byte("Offline"))
				newest = max(newest, v)
				if answered >= keptAnswers && v < version-2*(keptAnswers-1) { // no longer in the ledger, but still counted as late
					if want := dues[version-2*(keptAnswers-1)]; !s.Due.Equal(want) {
						t.Fatalf("version %d is dated %s, want that of the oldest, %s", v, s.Due.Sub(t0), want.Sub(t0))
					}
				} else if want := dues[v]; !s.Due.IsZero() && !s.Due.Equal(want) {
					t.Fatalf("version %d is dated %s, want %s", v, s.Due.Sub(t0), want.Sub(t0))
				}
			}
			if l.Newest(0) != newest {
				t.Fatalf("newest %d, want %d", l.Newest(0), newest)
			}
		}
	})
}

func TestRecorder(t *testing.T) {
	t.Parallel()
	r := NewRecorder(t0)
	for i := 1; i <= 1000; i++ {
		r.Record(Received, int32(i), time.Duration(i)*time.Millisecond)
	}
	r.Add(Delivered, 1000)
	r.Record(Ready, 0, time.Second)
	r.Deny(Denied, "publish_rate")
	p := r.Tick(at(2000))
	q := p.Quant["received"]
	if p.Seconds != 2 || p.Counts["delivered"] != 1000 || q.Count != 1000 || math.Abs(q.P50-500e6) > 1e6 || math.Abs(q.P99-990e6) > 2e6 || math.Abs(q.Max-1e9) > 2e6 {
		t.Errorf("interval of %g s, %d delivered, %+v", p.Seconds, p.Counts["delivered"], q)
	}
	r.Restart(at(2000))
	r.Record(Received, 1, 5*time.Millisecond)
	r.Add(Delivered, 1)
	if p := r.Tick(at(3000)); p.Counts["delivered"] != 1 || p.Quant["received"].Count != 1 {
		t.Errorf("second interval %+v", p)
	}
	total := r.Total(at(4000))
	if total.Seconds != 2 || total.Counts["delivered"] != 1 || total.Quant["received"].Count != 1 {
		t.Errorf("the run-up counts: %+v", total)
	}
	if total.Quant["ready"].Count != 1 || total.Counts["denied"] != 1 || r.Codes()["publish_rate"] != 1 {
		t.Errorf("connecting does not count: %+v", total)
	}
}

func TestBarsCountEverySample(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := histogram()
		n := rapid.IntRange(1, 200).Draw(t, "n")
		for range n {
			_ = h.RecordValue(rapid.Int64Range(0, longest).Draw(t, "us"))
		}
		sum, last := int64(0), 0.0
		for _, b := range bars(h) {
			if b.To <= last || b.Count < 1 {
				t.Fatalf("bar %+v after %g", b, last)
			}
			sum, last = sum+b.Count, b.To
		}
		if sum != int64(n) || last < float64(h.Max())*1000/1.01 {
			t.Fatalf("%d of %d in the bars, up to %g of %d us", sum, n, last, h.Max())
		}
	})
}

func TestMetricNamesMatchObjectives(t *testing.T) {
	t.Parallel()
	for _, l := range All() {
		if l.String() == "" {
			t.Errorf("histogram %d has no name", l)
		}
	}
	seen := map[string]bool{}
	for c := range counters {
		if name := c.String(); name == "" || seen[name] {
			t.Errorf("counter %d is called %q", c, name)
		}
		seen[c.String()] = true
	}
}

func TestShowsNewestNeedsTheLastAnswerAndTheState(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	away, busy := StateOf([]byte("Away"), []byte("Away")), StateOf([]byte("Busy"), []byte("Busy"))
	l.Begin(0, due(0, scenario.Busy))
	l.Answered(0, 20)
	l.Observe(0, 31, away)
	l.Observe(0, 32, busy)
	l.Note(0, 32)
	behind := func(version uint64, s State) bool {
		l.EndLoad()
		truth := l.Truth(0)
		return truth.Behind(version, s)
	}
	if behind(20, busy) || !behind(10, busy) || !behind(31, away) {
		t.Error("only the watcher with the answered version and the newest state is up to date")
	}
	if l.Note(0, 40); !behind(20, busy) {
		t.Error("the state of the newest version is unknown")
	}
}

func TestOnlyAStateThatAWatcherHasGotCanBeContradicted(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	away, busy := StateOf("Away", "Away"), StateOf("Busy", "Busy")
	contradicts := func(version uint64, s State) bool {
		truth := l.Truth(0)
		return truth.Contradicts(version, s)
	}
	l.Begin(0, due(0, scenario.Busy))
	l.Answered(0, 20)
	if contradicts(20, away) {
		t.Error("another source may have decided the state of an answer")
	}
	l.Observe(0, 20, busy)
	if !contradicts(20, away) || contradicts(20, busy) || contradicts(21, away) {
		t.Error("only another state under the watcher's version is wrong")
	}
}

func TestOnlyAnsweredPublishesAreOwedAfterTheLoad(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	busy := StateOf("Busy", "Busy")
	l.Begin(0, due(0, scenario.Busy))
	l.Answered(0, 20)
	l.EndLoad()
	l.Observe(0, 30, offline)
	l.Note(0, 30)
	if truth := l.Truth(0); truth.Behind(20, busy) || !truth.Behind(10, offline) {
		t.Errorf("the end of a session after the load is owed, or the publish before it is not: %+v", truth)
	}
	l.Begin(0, due(0, scenario.Away))
	l.Answered(0, 40)
	if truth := l.Truth(0); !truth.Behind(30, offline) {
		t.Errorf("a publish after the load is not owed: %+v", truth)
	}
}

func TestAVersionWithoutAVisibleChangeIsNotRequired(t *testing.T) {
	t.Parallel()
	l := NewLedger(1, t0)
	see := func(version uint64, availability, activity string) {
		l.Observe(0, version, StateOf([]byte(availability), []byte(activity)))
		l.Note(0, version)
	}
	upToDate := func(lacking, current uint64) {
		t.Helper()
		if got := l.users[0].required(); got <= lacking || got > current {
			t.Errorf("version %d is required, want one above %d and at most %d", got, lacking, current)
		}
	}
	see(10, "Available", "Available")
	see(20, "Busy", "Busy")
	see(30, "Busy", "Busy")
	l.Begin(0, due(0, scenario.Busy))
	l.Answered(0, 40)
	upToDate(10, 20)
	if l.Behind(0, 20, at(-1), at(500)) != 0 || l.Lacking(0, 20, t0) != nil || l.Lacking(0, 10, t0) == nil {
		t.Error("only the watcher that shows another state is behind")
	}
	see(25, "Offline", "Offline")
	upToDate(25, 30)
	see(40, "Busy", "InACall")
	upToDate(30, 40)
}
