package target

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

// A restarted node's counters begin at zero, and the meter adds its earlier counts. While it is down, its memory counts
// as zero.
func TestMeterKeepsCountsAcrossARestart(t *testing.T) {
	t.Parallel()
	var cpu, deliveries atomic.Int64
	var down atomic.Bool
	node := func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = fmt.Fprintf(w, "process_cpu_seconds_total %d\nrollcall_deliveries_total %d\nprocess_resident_memory_bytes 100\n"+
			"go_memstats_sys_bytes 300\ngo_memstats_heap_released_bytes 200\n",
			cpu.Load(), deliveries.Load())
	}
	mortal := httptest.NewServer(http.HandlerFunc(node))
	defer mortal.Close()
	steady := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, "process_cpu_seconds_total 1\nrollcall_deliveries_total 1000\nprocess_resident_memory_bytes 1\n"+
			"go_memstats_sys_bytes 3\ngo_memstats_heap_released_bytes 2\n")
	}))
	defer steady.Close()
	store := t.TempDir()
	if err := os.WriteFile(filepath.Join(store, "x"), make([]byte, 100_000), 0o600); err != nil {
		t.Fatal(err)
	}
	m := NewMeter([]string{mortal.URL, steady.URL}, []string{store, filepath.Join(store, "none")})
	for i, step := range []struct {
		cpu, deliveries int64
		down            bool
		want            Sample
	}{
		{10, 50, false, Sample{CPU: 11, Deliveries: 1050, Memory: 101, Taken: 303, Returned: 202}},
		{20, 60, false, Sample{CPU: 21, Deliveries: 1060, Memory: 101, Taken: 303, Returned: 202}},
		{20, 60, true, Sample{CPU: 21, Deliveries: 1060, Memory: 1, Taken: 3, Returned: 2}},
		{3, 5, false, Sample{CPU: 24, Deliveries: 1065, Memory: 101, Taken: 303, Returned: 202}},
		{4, 5, false, Sample{CPU: 25, Deliveries: 1065, Memory: 101, Taken: 303, Returned: 202}},
		{1, 0, false, Sample{CPU: 26, Deliveries: 1065, Memory: 101, Taken: 303, Returned: 202}},
	} {
		cpu.Store(step.cpu)
		deliveries.Store(step.deliveries)
		down.Store(step.down)
		got, err := m.Read(t.Context())
		if got.Store < 100_000 || got.Store > 110_000 {
			t.Errorf("step %d: the store has %g bytes", i, got.Store)
		}
		got.Store = 0
		if got != step.want || (err != nil) != step.down {
			t.Errorf("step %d: %+v, %v, want %+v", i, got, err, step.want)
		}
	}
}

func TestOutOfOrderScrapeIsNotARestart(t *testing.T) {
	t.Parallel()
	var cpu atomic.Int64
	var m *Meter
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		used := cpu.Add(10)
		if used == 10 {
			if _, err := m.Read(r.Context()); err != nil {
				t.Error(err)
			}
		}
		_, _ = fmt.Fprintf(w, "process_cpu_seconds_total %d\n", used)
	}))
	m = NewMeter([]string{"http://" + node.Listener.Addr().String()}, nil)
	node.Start()
	defer node.Close()
	for _, want := range []float64{20, 30} {
		if got, err := m.Read(t.Context()); err != nil || got.CPU != want {
			t.Errorf("%g s of CPU, %v, want %g", got.CPU, err, want)
		}
	}
}

// The first node uses half a CPU and the second a quarter, whenever they answer.
func TestCPUOfNodesThatAnswerLateOrNotAtAll(t *testing.T) {
	t.Parallel()
	m, began := NewMeter(make([]string, 2), nil), time.Now()
	for i, step := range []struct {
		at   [2]float64 // seconds; negative: no answer
		want float64
	}{
		{[2]float64{2, 2}, 0},
		{[2]float64{4, 7.5}, 0.75},
		{[2]float64{8, 8}, 0.75},
		{[2]float64{10, -1}, 0.5},
		{[2]float64{12, 12}, 0.5},
		{[2]float64{14, 14}, 0.75},
	} {
		fresh, errs, answered := make([]Sample, 2), make([]error, 2), make([]time.Time, 2)
		for n, at := range step.at {
			fresh[n].CPU, answered[n] = at/float64(2+2*n), began.Add(time.Duration(at*float64(time.Second)))
			if at < 0 {
				errs[n] = errors.New("connection refused")
			}
		}
		if m.add(fresh, errs, answered, m.reads.Load()); m.CPU() != step.want {
			t.Errorf("step %d: %g CPUs, want %g", i, m.CPU(), step.want)
		}
	}
}
