package measure

import (
	"math"
	"math/rand/v2"
	"testing"
)

// seconds returns a series of n samples, one per second.
func seconds(n int, of func(s float64) float64) (at, values []float64) {
	for s := range n {
		at, values = append(at, float64(s)), append(values, of(float64(s)))
	}
	return at, values
}

func TestFitTrendFindsALine(t *testing.T) {
	t.Parallel()
	at, v := seconds(600, func(s float64) float64 { return 100 + s/36 })
	trend, ok := FitTrend(at, v)
	// A rise of 100 per hour, relative to a level of 108.3 at the middle.
	if !ok || math.Abs(trend.PerHour()-92.3) > 0.5 || math.Abs(trend.Growth()-92.3) > 1 || math.Abs(trend.Slope-1.0/36) > 1e-4 {
		t.Errorf("%+v %v: %g an hour, growth %g", trend, ok, trend.PerHour(), trend.Growth())
	}
}

// A leak is found in realistic noise (a sawtooth of garbage collections with random steps), and noise alone is not
// reported as one.
func TestSeededLeaks(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		leak  float64 // percent an hour
		hours float64
		found bool
	}{
		"none in 6 min":       {0, 0.1, false},
		"none in 2 h":         {0, 2, false},
		"5 % an hour in 2 h":  {5, 2, true},
		"1 % an hour in 8 h":  {1, 8, true},
		"100 % an hour in 6'": {100, 0.1, true},
	} {
		wrong := 0
		for seed := range uint64(20) {
			r := rand.New(rand.NewPCG(seed, 1))
			level := 0.0
			at, v := seconds(int(tt.hours*3600), func(s float64) float64 {
				if level += 0.4; level > 30*(0.8+0.4*r.Float64()) {
					level = 0
				}
				return (200+level)*(1+tt.leak/100*s/3600) + r.NormFloat64()
			})
			trend, ok := FitTrend(at, v)
			if !ok || (trend.Growth() > tt.leak/4+1) != tt.found && tt.leak != 1 || tt.leak == 1 && trend.Growth() < 0.25 {
				wrong++
				t.Logf("%s, seed %d: %+v, slope %.1f, growth %.1f %%/h", name, seed, trend, trend.PerHour(), trend.Growth())
			}
		}
		if wrong > 2 {
			t.Errorf("%s: judged wrong %d of 20 times", name, wrong)
		}
	}
}

func TestFitTrendNeedsEnoughValues(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 5} {
		at, v := seconds(n, func(float64) float64 { return 1 })
		if trend, ok := FitTrend(at, v); ok {
			t.Errorf("%d values make %+v", n, trend)
		}
	}
	if _, ok := FitTrend(make([]float64, 100), make([]float64, 100)); ok {
		t.Error("a line through one moment")
	}
	at, v := seconds(100, func(float64) float64 { return 0 })
	if trend, ok := FitTrend(at, v); !ok || trend.Growth() != 0 || trend.PerHour() != 0 {
		t.Errorf("nothing grows by %+v", trend)
	}
}
