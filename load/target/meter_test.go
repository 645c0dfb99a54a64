package target

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/test/testkit"
)

// fakeNode has run for a day. It answers with its sample, or as spoil says.
type fakeNode struct {
	*httptest.Server

	mu     sync.Mutex
	sample Sample
	spoil  func(w http.ResponseWriter, r *http.Request, text string)
}

func newFakeNode(t *testing.T) *fakeNode {
	n := &fakeNode{sample: Sample{Started: 1e9, CPU: 1000, CPUs: 2, Deliveries: 5000, Memory: 100, Commits: 70, Received: 9}}
	n.Server = httptest.NewServer(n)
	t.Cleanup(n.Close)
	return n
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	n.sample.Allocations++
	text, spoil := n.sample.Text(), n.spoil
	n.mu.Unlock()
	if spoil != nil {
		spoil(w, r, text)
		return
	}
	_, _ = io.WriteString(w, text)
}

func (n *fakeNode) change(edit func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	edit()
}

// work makes the node use a second of CPU for ten deliveries.
func (n *fakeNode) work() {
	n.change(func() { n.sample.CPU, n.sample.Deliveries = n.sample.CPU+1, n.sample.Deliveries+10 })
}

func replacing(pattern, with string) func(http.ResponseWriter, *http.Request, string) {
	return func(w http.ResponseWriter, _ *http.Request, text string) {
		_, _ = io.WriteString(w, regexp.MustCompile(pattern).ReplaceAllString(text, with))
	}
}

// A bad answer gives no figure, and does not change those between the good answers around it.
func TestBadAnswerIsAFailedReading(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		spoil func(http.ResponseWriter, *http.Request, string)
		want  string
	}{
		"connection cut": {func(w http.ResponseWriter, _ *http.Request, text string) {
			w.Header().Set("Content-Length", "99999")
			_, _ = io.WriteString(w, text)
		}, "breaks off"},
		"cut after a line":     {replacing(`(?s)rollcall_publish_commit_seconds_count.*`, ""), "lacks rollcall_publish_commit_seconds_count"},
		"cut within a number":  {replacing(`(?s)(rollcall_deliveries_total 50).*`, "$1"), "garbled"},
		"a counter is missing": {replacing(`process_cpu_seconds_total.*\n`, ""), "lacks process_cpu_seconds_total"},
		"empty":                {replacing(`(?s).*`, ""), "no Rollcall metrics"},
		"a proxy's page":       {replacing(`(?s).+`, "<html>Bad gateway</html>\n"), "garbled"},
		"not a number":         {replacing(`(process_resident_memory_bytes).*`, "$1 NaN"), "garbled"},
		"negative":             {replacing(`(rollcall_sockets).*`, "$1 -1"), "garbled"},
		"twice":                {replacing(`(?s).+`, "$0$0"), "garbled"},
		"oversized":            {replacing(`$`, strings.Repeat("# padding\n", mostMetrics/10)), "larger than 4 MiB"},
		"an older answer":      {replacing(`(process_cpu_seconds_total).*`, "$1 990"), "lower process_cpu_seconds_total"},
		"the same answer":      {replacing(`(go_memstats_mallocs_total).*`, "$1 1"), "repeats"},
		"an older process":     {replacing(`(process_start_time_seconds).*`, "$1 9e8"), "older process"},
		"impossible CPU time":  {replacing(`(process_cpu_seconds_total).*`, "$1 91000"), "more CPU time"},
		"a step of the clock":  {replacing(`(process_start_time_seconds).*`, "$1 1000003600"), "more CPU time"},
		"refused":              {func(w http.ResponseWriter, _ *http.Request, _ string) { w.WriteHeader(http.StatusBadGateway) }, "502"},
		"late":                 {func(_ http.ResponseWriter, r *http.Request, _ string) { <-r.Context().Done() }, "deadline"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode(t)
			m := NewMeter([]string{n.URL}, nil)
			first := m.Read(t.Context(), testkit.MaxWait)[0]
			n.work()
			n.change(func() { n.spoil = tt.spoil })
			within := testkit.MaxWait
			if name == "late" {
				within = 50 * time.Millisecond
			}
			bad := m.Read(t.Context(), within)[0]
			n.work()
			n.change(func() { n.spoil = nil })
			last := m.Read(t.Context(), testkit.MaxWait)[0]
			if u, err := bad.Since(first); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("until the bad answer: %+v, %v, want %q", u, err, tt.want)
			}
			if u, err := last.Since(bad); err == nil {
				t.Errorf("since the bad answer: %+v", u)
			}
			if u, err := last.Since(first); err != nil || u.CPU != 2 || u.Deliveries != 20 || u.Commits != 0 || u.Memory != 100 {
				t.Errorf("around the bad answer: %+v, %v", u, err)
			}
		})
	}
}

func TestOneBadAnswerIsAskedAgain(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t)
	n.change(func() {
		n.spoil = func(http.ResponseWriter, *http.Request, string) { n.change(func() { n.spoil = nil }) }
	})
	if r := NewMeter([]string{n.URL}, nil).Read(t.Context(), testkit.MaxWait)[0]; r.Err != nil {
		t.Error(r.Err)
	}
}

func TestOnlyMembersOfAClusterNeedTheCountersOfPeers(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t)
	n.change(func() { n.spoil = replacing(`rollcall_peer.*\n`, "") })
	alone, member := NewMeter([]string{n.URL}, nil), NewMeter([]string{n.URL, n.URL}, nil)
	if a, m := alone.Read(t.Context(), testkit.MaxWait)[0], member.Read(t.Context(), testkit.MaxWait)[0]; a.Err != nil || m.Err == nil {
		t.Errorf("alone: %v; in a cluster: %v", a.Err, m.Err)
	}
}

func TestANodeWithoutResidentMemoryHasItsOtherFigures(t *testing.T) {
	t.Parallel()
	s, err := parseMetrics([]byte(strings.Replace(Sample{CPU: 7}.Text(), "process_resident_memory_bytes 0\n", "", 1)), true)
	if err != nil || s.CPU != 7 {
		t.Errorf("got %+v, %v", s, err)
	}
}

// The new process has used more CPU than the old one, so only its start shows the restart.
func TestRestartIsCarriedOverOnlyForOwnNodes(t *testing.T) {
	t.Parallel()
	n, store := newFakeNode(t), t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(store, "x"), make([]byte, 100_000), 0o600))
	n.change(func() { n.sample.CPU = 1 })
	own, running := NewMeter([]string{n.URL}, []string{store}), NewMeter([]string{n.URL}, nil)
	read := func(m *Meter) Reading { return m.Read(t.Context(), testkit.MaxWait)[0] }
	ownFirst, runningFirst := read(own), read(running)
	n.work()
	read(own)

	n.Close()
	if u, err := read(own).Since(ownFirst); err != nil || u.CPU != 1 || u.Memory != 0 {
		t.Errorf("an own node that is down: %+v, %v", u, err)
	}
	if read(running).Err == nil {
		t.Error("a running node that does not answer has figures")
	}

	n.change(func() { n.sample = Sample{Started: 1e9 + 60, CPU: 3, CPUs: 2, Deliveries: 6000, Memory: 50} })
	l, err := net.Listen("tcp", n.Listener.Addr().String())
	testkit.Must(t, err)
	again := &httptest.Server{Listener: l, Config: &http.Server{Handler: n, ReadHeaderTimeout: time.Minute}}
	again.Start()
	defer again.Close()
	u, err := read(own).Since(ownFirst)
	if err != nil || u.CPU != 4 || u.Deliveries != 6010 || u.Memory != 50 || u.Restarts != 1 || u.Store < 100_000 || u.Store > 110_000 {
		t.Errorf("an own node: %+v, %v", u, err)
	}
	if u, err := read(running).Since(runningFirst); !errors.Is(err, errRestarted) {
		t.Errorf("a running node: %+v, %v", u, err)
	}
}

func TestOverlappingReadingsAreBothGood(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t)
	m := NewMeter([]string{n.URL}, nil)
	first, inner := m.Read(t.Context(), testkit.MaxWait)[0], make(chan Reading, 1)
	n.change(func() {
		n.spoil = func(w http.ResponseWriter, r *http.Request, text string) {
			n.change(func() { n.spoil = nil })
			n.work()
			inner <- m.Read(r.Context(), testkit.MaxWait)[0]
			_, _ = io.WriteString(w, text)
		}
	})
	outer := m.Read(t.Context(), testkit.MaxWait)[0]
	for i, r := range []Reading{outer, <-inner} {
		if u, err := r.Since(first); err != nil || u.CPU != float64(i) {
			t.Errorf("reading %d: %g s of CPU, %v", i, u.CPU, err)
		}
	}
}

func FuzzMetrics(f *testing.F) {
	f.Add([]byte(Sample{CPU: 1}.Text()))
	f.Add([]byte("# TYPE rollcall_store_batch_seconds histogram\nrollcall_store_batch_seconds_sum 1\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := parseMetrics(text, true); err == nil && !(s.CPU >= 0 && s.Memory >= 0) || err != nil && s != (Sample{}) {
			t.Errorf("%+v, %v", s, err)
		}
	})
}
