package target

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"rollcall/test/testkit"
)

// standIn is the environment variable that makes the test binary act as a fake node.
const standIn = "ROLLCALL_TEST_STAND_IN"

func TestMain(m *testing.M) {
	if os.Getenv(standIn) != "" {
		serve()
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

func TestCheckReportsMissingResources(t *testing.T) {
	t.Parallel()
	plenty := Machine{Files: 1 << 20, Available: 64 << 30, Ports: 28_000, Loopback: 250}
	big := Need{Sockets: 20_000, Pairs: 600_000, Users: 10_000, OwnNode: true, Loopback: true, Targets: 1, Sources: 2}
	for name, tt := range map[string]struct {
		change func(*Machine, *Need)
		says   []string
	}{
		"nothing":      {func(*Machine, *Need) {}, nil},
		"descriptors":  {func(m *Machine, n *Need) { m.Files, n.OwnNode = 4096, false }, []string{"need 20100, the limit is 4096", "ulimit -Hn 20100", "--users 1998"}},
		"memory":       {func(m *Machine, _ *Need) { m.Available = 1 << 30 }, []string{"1.6 GiB are needed, 1.0 GiB are available", "--users 57"}},
		"ports":        {func(m *Machine, n *Need) { m.Ports, n.Sources = 5000, 1 }, []string{"each pair has 5000", "--sources 4", "--users 2500"}},
		"remote ports": {func(m *Machine, n *Need) { m.Ports, n.Sources, n.Loopback = 5000, 1, false }, []string{"ip_local_port_range", "--target", "--users 2500"}},
		"all of it": {func(m *Machine, n *Need) { *m = Machine{Files: 100, Available: 1 << 20, Ports: 10} },
			[]string{"file descriptors", "memory", "ports"}},
		"descriptors of a node": {func(m *Machine, _ *Need) { m.Files = 21_000 }, []string{"ulimit -Hn 22528", "--users 9750"}},
		"memory of three nodes": {func(m *Machine, n *Need) { m.Available, n.Nodes = 1<<30, 3 }, []string{"2.1 GiB are needed"}},
		"unknown":               {func(m *Machine, n *Need) { *m = Machine{} }, nil},
	} {
		m, n := plenty, big
		tt.change(&m, &n)
		got := n.Check(m)
		all := strings.Join(got, "\n")
		if (len(got) == 0) != (tt.says == nil) {
			t.Errorf("%s: %s", name, all)
		}
		for _, want := range tt.says {
			if !strings.Contains(all, want) {
				t.Errorf("%s: %s\nwant %q", name, all, want)
			}
		}
	}
	if n := meminfo("MemTotal:       24 kB\nMemAvailable:   1024 kB\n"); n != 1<<20 {
		t.Errorf("MemAvailable is %d", n)
	}
	if m := ThisMachine(); m.Loopback < 1 {
		t.Errorf("this machine: %+v", m)
	}
}

func TestScrape(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer(
		"rollcall_peer_sent_total 0\n", "rollcall_peer_sent_total{to=\"a b\"} 3\nrollcall_peer_sent_total{to=\"c\"} 4\n",
		"rollcall_deliveries_total", "# TYPE rollcall_deliveries_total counter\nrollcall_deliveries_total",
		"rollcall_store_batch_seconds_sum", "# TYPE rollcall_store_batch_seconds histogram\nrollcall_store_batch_seconds_sum",
	).Replace(Sample{CPU: 12.5, Deliveries: 1e3, StoreSeconds: 0.5, StoreBatches: 4}.Text())
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" {
			_, _ = w.Write([]byte(text))
			return
		}
		http.NotFound(w, r)
	}))
	defer s.Close()
	got, err := Scrape(t.Context(), []string{s.URL, s.URL + "/"})
	if err != nil || got != (Sample{CPU: 25, Deliveries: 2000, PeerItems: 14, StoreSeconds: 1, StoreBatches: 8}) {
		t.Errorf("two nodes are %+v, %v", got, err)
	}
	for url, want := range map[string]string{s.URL + "/x": "name the node's admin listener", "http://127.0.0.1:1": "metrics:"} {
		if _, err := Scrape(t.Context(), []string{url}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", url, err)
		}
	}
	text = "nothing 1\n"
	if _, err := Scrape(t.Context(), []string{s.URL}); err == nil || !strings.Contains(err.Error(), "no Rollcall metrics") {
		t.Errorf("metrics of something else: %v", err)
	}
}

func TestPolicyIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/time" && (r.Method != http.MethodPatch || r.URL.RequestURI() != "/admin/v1/policy?set=grace%3D1h&tenant=t1") {
			t.Errorf("%s %s", r.Method, r.URL)
		}
		http.Error(w, "grace is too long", http.StatusBadRequest)
	}))
	defer s.Close()
	err := SetPolicies(t.Context(), s.URL, []string{"t1"}, func(string) string { return "grace=1h" })
	if err == nil || !strings.Contains(err.Error(), "tenant t1") || !strings.Contains(err.Error(), "grace is too long") {
		t.Errorf("refused: %v", err)
	}
}

func TestPortsOfNodesDiffer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for range 20 {
		free, err := freePorts(100)
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(free)
		if n := len(slices.Compact(free)); n != 100 {
			t.Errorf("%d ports for 100", n)
		}
	}
}

func TestStartProgram(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, err := Start(t.Context(), Config{Command: []string{"/bin/false"}, Dir: dir})
	if err == nil || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("false as a node: %v", err)
	}
	if _, err := Start(t.Context(), Config{Command: []string{filepath.Join(dir, "none")}, Dir: dir}); err == nil || !strings.Contains(err.Error(), "starting") {
		t.Errorf("no program: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := Ready(ctx, "http://127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "no node answers at") {
		t.Errorf("nobody there: %v", err)
	}
}
