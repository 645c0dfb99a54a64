package run

import (
	"errors"
	"testing"
	"time"

	"rollcall/load/report"
)

// looksOf returns one probe every quarter of a second, with the given numbers of disconnected devices.
func looksOf(from time.Time, away ...int) (all []probe) {
	for i, n := range away {
		all = append(all, probe{from.Add(time.Duration(i) * 250 * time.Millisecond), symptoms{away: n}})
	}
	return all
}

// times returns n copies of away.
func times(n, away int) (all []int) {
	for range n {
		all = append(all, away)
	}
	return all
}

func TestDurationOfAFaultsSymptoms(t *testing.T) {
	t.Parallel()
	t0 := time.Now().Truncate(time.Microsecond)
	all := func(parts ...[]int) (list []int) {
		for _, p := range parts {
			list = append(list, p...)
		}
		return list
	}
	for name, tt := range map[string]struct {
		away []int
		end  time.Duration // time of the next fault, or 0
		want report.Felt
	}{
		"not at all":               {times(40, 0), 0, report.Felt{Over: true}},
		"at once":                  {all(times(5, 3), times(40, 0)), 0, report.Felt{Seconds: 1, Over: true, Away: 3}},
		"after a moment":           {all(times(4, 0), []int{7, 9, 1}, times(40, 0)), 0, report.Felt{Seconds: 1.5, Over: true, Away: 9}},
		"twice, as one":            {all(times(4, 2), times(12, 0), times(4, 5), times(40, 0)), 0, report.Felt{Seconds: 4.75, Over: true, Away: 5}},
		"once, and something else": {all(times(4, 2), times(40, 0), times(4, 5)), 0, report.Felt{Seconds: 0.75, Over: true, Away: 2}},
		"to the end":               {times(40, 1), 0, report.Felt{Seconds: 9.75, Away: 1}},
		"to the next fault":        {times(40, 1), 2 * time.Second, report.Felt{Seconds: 2, Away: 1}},
		"well before the next":     {all(times(3, 1), times(3, 0), times(40, 8)), 1250 * time.Millisecond, report.Felt{Seconds: 0.5, Over: true, Away: 1}},
	} {
		f := &faults{probes: looksOf(t0, tt.away...)}
		ends := []time.Time{t0}
		if tt.end > 0 {
			ends = append(ends, t0.Add(tt.end))
		}
		if got := f.felt(t0, ends); got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestRecoveryOfSeveralFaults(t *testing.T) {
	t.Parallel()
	over := report.Felt{Seconds: 2, Over: true}
	o := &report.Outcome{Values: map[string]float64{}, Faults: []report.Fault{
		{At: 1, Back: 5, Felt: over, Return: report.Felt{Seconds: 3, Over: true}},
		{At: 10, Back: 15, Felt: report.Felt{Seconds: 4, Over: false}, Return: over},
		{At: 20, Felt: over, Error: errors.New("it does not start").Error()},
	}}
	recovery(o)
	for name, want := range map[string]float64{
		"faults": 3, "unrecovered": 2, "recovery.fault": 4e9, "recovery.return": 3e9, "recovery.max": 4e9,
	} {
		if o.Values[name] != want {
			t.Errorf("%s is %g, want %g", name, o.Values[name], want)
		}
	}
	none := &report.Outcome{Values: map[string]float64{}}
	if recovery(none); len(none.Values) != 0 {
		t.Errorf("without faults: %v", none.Values)
	}
}

// Growth is measured after the first quarter of the load, and an injected leak is detected.
func TestSeededLeakInARun(t *testing.T) {
	t.Parallel()
	o := &report.Outcome{Load: 600, Values: map[string]float64{}}
	for s := range 600 {
		m := report.Moment{T: float64(s), Phase: Load.String()}
		if s%2 == 0 {
			warming := max(0, 150-float64(s)) * 1e6
			m.Server = &report.Server{Memory: 200e6 - warming, Private: 100e6, Heap: 50e6 + float64(s)*20e3, Goroutines: 900, Descriptors: 500 + float64(s)/60, Store: 1e9}
		}
		o.Series = append(o.Series, m)
	}
	trends(o)
	for name, least := range map[string]float64{"server.heap.growth": 100, "server.descriptors.growth": 8} {
		if o.Values[name] < least {
			t.Errorf("%s is %g", name, o.Values[name])
		}
	}
	for _, name := range []string{"server.memory.growth", "server.private.growth", "server.goroutines.growth", "server.store.growth"} {
		if v, ok := o.Values[name]; !ok || v > 0.01 {
			t.Errorf("%s is %g, %v", name, v, ok)
		}
	}
	if _, ok := o.Values["acked.p99.growth"]; ok {
		t.Error("growth of what was not measured")
	}
	short := &report.Outcome{Load: 30, Values: map[string]float64{}, Series: o.Series}
	if trends(short); len(short.Trends) > 0 {
		t.Error("growth in half a minute")
	}
}
