package headroom

import "testing"

func TestHeadroomGrowsAtOnceAndShrinksAfterCalm(t *testing.T) {
	var r rule
	step := func(rate float64, percent int, release bool) {
		t.Helper()
		if p, rel := r.next(rate); p != percent || rel != release {
			t.Fatalf("sample %d, %.0f bytes/s: %d %% and release %t, want %d %% and %t", r.count, rate, p, rel, percent, release)
		}
	}
	step(0, least, false)
	step(busyRate*0.4, 40, false)
	step(100*busyRate, most, false)
	for range samples - 1 {
		step(0, most, false)
	}
	step(0, least, true)
	step(0, least, false)
}
