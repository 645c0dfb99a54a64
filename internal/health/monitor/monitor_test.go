package monitor

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/internal/health"
)

func config(r *prometheus.Registry, roster string) Config {
	return Config{
		Metrics: r, Traffic: r, RosterFile: roster, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Draining: func() bool { return false }, Issuers: func() []health.Issuer { return nil },
	}
}

func TestLatencyIsThatOfTheLastMinute(t *testing.T) {
	r := prometheus.NewRegistry()
	deliveries := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "rollcall_publish_delivery_seconds", Buckets: []float64{.01, .5, 1}})
	r.MustRegister(deliveries)
	m := New(config(r, ""))
	expect := func(want health.Latency) {
		t.Helper()
		if got := m.Figures(nil).Latency; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	m.Sample(nil)
	expect(health.Latency{})
	for range 100 {
		deliveries.Observe(30)
	}
	for range time.Minute / SampleEvery {
		m.Sample(nil)
	}
	expect(health.Latency{Count: 100, P50MS: 1000, P95MS: 1000, P99MS: 1000})
	m.Sample(nil)
	for range 98 {
		deliveries.Observe(.001)
	}
	deliveries.Observe(.6)
	deliveries.Observe(.6)
	expect(health.Latency{Count: 100, P50MS: 5.1, P95MS: 9.69, P99MS: 750})
}

func TestRosterOutlivesTheProcess(t *testing.T) {
	c := config(prometheus.NewRegistry(), filepath.Join(t.TempDir(), "roster"))
	both := []health.Member{{ID: "a", State: health.Alive}, {ID: "b", State: health.Alive}}
	New(c).Sample(both)
	if absent := New(c).Figures(both[:1]).Absent; len(absent) != 1 || absent[0].ID != "b" {
		t.Errorf("after a restart %v is absent, want b", absent)
	}
	New(c).Forget("b")
	if absent := New(c).Figures(both[:1]).Absent; len(absent) > 0 {
		t.Errorf("%v is absent after it was forgotten", absent)
	}
	if err := os.WriteFile(c.RosterFile, []byte(`{"members":[{"id":"b"}],"began":7}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if absent := New(c).Figures(both[:1]).Absent; len(absent) > 0 {
		t.Errorf("a damaged file gives %v", absent)
	}
}
