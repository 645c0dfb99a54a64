package run

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/load/report"
	"rollcall/load/target"
	"rollcall/test/testkit"
)

// metered is a run of two nodes that have worked for a day. The second cuts its answers while broken is set.
type metered struct {
	*Run

	mu     sync.Mutex
	sample target.Sample
	broken bool
}

func newMetered(t *testing.T) *metered {
	m, c := &metered{sample: target.Sample{Started: 1e9, CPU: 1000, CPUs: 2, Memory: 100}}, configFor(t, newFake(t), nil)
	for i := range 2 {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			m.mu.Lock()
			defer m.mu.Unlock()
			text := m.sample.Text()
			if i == 1 && m.broken {
				text = text[:len(text)/2]
			}
			_, _ = io.WriteString(w, text)
		}))
		t.Cleanup(node.Close)
		c.Admins = append(c.Admins, node.URL)
	}
	m.Run = New(c)
	m.ctx, m.series.run = context.Background(), m.Run
	return m
}

// work lets each node use five seconds of CPU.
func (m *metered) work(broken bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sample.CPU += 5
	m.broken = broken
}

// load plays ten seconds, with a broken answer at either end if that is asked for.
func (m *metered) load(brokenFirst, brokenLast bool) *report.Outcome {
	m.work(brokenFirst)
	m.startCounting()
	m.work(brokenLast)
	m.series.markEnd()
	m.series.totals.Seconds = 10
	return m.figures(true)
}

// Each load follows a good one, as the steps of a ramp do, whose readings must not stand in for those that fail.
func TestNodesFiguresNeedBothEndsOfTheLoad(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string][2]bool{"first": {true, false}, "last": {false, true}} {
		m := newMetered(t)
		if o := m.load(false, false); o.Values["server.cpu"] != 1 || o.Values["server.memory"] != 200 || len(o.Notes) > 0 {
			t.Errorf("with good readings: %v, %q", o.Values, o.Notes)
		}
		o := m.load(broken[0], broken[1])
		for metric := range o.Values {
			if strings.HasPrefix(metric, "server.") {
				t.Errorf("%s reading fails: %s is %g", name, metric, o.Values[metric])
			}
		}
		if good, bad := o.Members[0], o.Members[1]; good.CPU != 0.5 || bad.Measured || !strings.Contains(bad.Problem, "garbled") {
			t.Errorf("%s reading fails: %+v", name, o.Members)
		}
		if len(o.Notes) != 1 || !strings.Contains(o.Notes[0], "not measured") || m.utilisation(o).metered {
			t.Errorf("%s reading fails: %q", name, o.Notes)
		}
		var text bytes.Buffer
		testkit.Must(t, o.WriteJSON(&text))
		if n := strings.Count(text.String(), `"cpu"`); n != 1 {
			t.Errorf("%s reading fails: the JSON has the CPU of %d members", name, n)
		}
	}
}

func TestWaitForTheFirstReadingIsNoPartOfTheLoad(t *testing.T) {
	t.Parallel()
	m := newMetered(t)
	m.mu.Lock() // the nodes do not answer
	answered := make(chan time.Time, 1)
	time.AfterFunc(200*time.Millisecond, func() {
		answered <- time.Now()
		m.mu.Unlock()
	})
	m.startCounting()
	at, now := <-answered, time.Now()
	if counted := m.recorder.Total(now).Seconds; counted > now.Sub(at).Seconds() {
		t.Errorf("the load has lasted %g s, and began %s ago", counted, now.Sub(at))
	}
}

// The nodes' counters are reported as rates, and their private memory excludes mapped files. A failed reading leaves a gap.
func TestReadingsBecomeRatesOrGaps(t *testing.T) {
	t.Parallel()
	s := series{moments: make([]report.Moment, 1), phase: Load}
	prompt := target.Usage{Sample: target.Sample{CPU: 1, Deliveries: 20}, Seconds: 2}
	late := target.Usage{Sample: target.Sample{CPU: 1, Deliveries: 20}, Seconds: 4}
	s.took([]target.Usage{prompt, late}, target.Usage{Sample: target.Sample{Memory: 200, Taken: 150, Returned: 50}}, nil)
	s.moments = append(s.moments, report.Moment{})
	s.took(nil, target.Usage{}, io.ErrUnexpectedEOF)
	if got, want := s.moments[0].Server, (report.Server{CPU: 0.75, Deliveries: 15, Memory: 200, Private: 100}); got == nil || *got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if gap := s.moments[1]; gap.Server != nil || !gap.Unread || s.latest != nil || s.gaps != 1 || s.peak != 200 {
		t.Errorf("after a failed reading: %+v, live %+v", gap, s.latest)
	}
}

func TestMergeComputesNothingFromWhatAPartLacks(t *testing.T) {
	t.Parallel()
	a, _ := finished(t, 1, 7, 1, time.Millisecond)
	b, _ := finished(t, 2, 7, 1, time.Millisecond)
	a.Values["tester.cpu"], a.Values["delivered.rate"], b.Values["server.cpu"] = 1, 10, 2
	a.Members, b.Members = []report.Member{{Name: "n"}}, []report.Member{{Name: "n", Measured: true, CPU: 2}}
	o, err := Merge([]*report.Outcome{a, b})
	if err != nil || o.Has("tester.cpu") || o.Has("tester.cpu_per_delivery") || !o.Has("server.cpu_per_delivery") || o.Members[0].CPU != 2 {
		t.Errorf("%v, %+v, %v", o.Values, o.Members, err)
	}
	if o, err = merge([]*report.Outcome{a}, b, false); err != nil || o.Has("server.cpu_per_delivery") {
		t.Errorf("without a worker's outcome: %v, %v", o.Values, err)
	}
}
