package run

import (
	"testing"
	"time"

	"rollcall/load/report"
	"rollcall/load/target"
)

// A node's figures need samples from both the start and the end of the load.
func TestServerFiguresNeedAStartAndAnEndSample(t *testing.T) {
	t.Parallel()
	at := func(cpu float64) target.Sample { return target.Sample{CPU: cpu, Memory: 1, Deliveries: 100 * cpu} }
	for name, tt := range map[string]struct {
		from, to target.Sample
		cpu      float64
	}{
		"both": {at(100), at(110), 1}, "no beginning": {target.Sample{}, at(110), 0}, "no end": {at(100), target.Sample{}, 0},
	} {
		r, o := &Run{}, &report.Outcome{Load: 10, Values: map[string]float64{}}
		r.series.from, r.series.to = tt.from, tt.to
		r.server(o)
		if cpu, measured := o.Values["server.cpu"]; cpu != tt.cpu || measured != (tt.cpu > 0) {
			t.Errorf("%s: %g CPUs, %v", name, cpu, measured)
		}
	}
}

// A node's counters are reported as rates, and its private memory excludes mapped files.
func TestServerSamplesBecomeRates(t *testing.T) {
	t.Parallel()
	s := series{moments: make([]report.Moment, 1)}
	began := time.Now()
	s.took(target.Sample{CPU: 1, Deliveries: 10}, 0, began)
	s.took(target.Sample{CPU: 2, Deliveries: 30, Memory: 200, Taken: 150, Returned: 50}, 0.5, began.Add(2*time.Second))
	if want := (report.Server{CPU: 0.5, Deliveries: 10, Memory: 200, Private: 100}); s.latest == nil || *s.latest != want {
		t.Errorf("%+v, want %+v", s.latest, want)
	}
}
