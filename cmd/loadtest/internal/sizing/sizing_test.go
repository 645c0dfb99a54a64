package sizing

import (
	"math"
	"strings"
	"testing"
)

// A cluster in which a publish costs 2 ms, a copy 0.5 ms and a gateway 0.25 ms; a node takes 100 MiB and 3,000
// people 120 MiB. Nine nodes cost 25 % more than that.
var tests = [len(Sizes)]Test{
	{Nodes: 1, Ordinary: 0.002, Saturated: 0.0005, Memory: 220 * mib},
	{Nodes: 3, Ordinary: 0.0035, Saturated: 0.001, Memory: 420 * mib},
	{Nodes: 6, Ordinary: 0.00425, Memory: 720 * mib},
	{Nodes: 9, Ordinary: 0.00625, Memory: 1000 * mib},
}

func TestFitFindsTheTerms(t *testing.T) {
	m := Fit(tests[0], tests[1], tests[2], 0)
	for name, c := range map[string][2]float64{
		"publish": {m.Publish, 0.002}, "copy": {m.Copy, 0.0005}, "gateway": {m.Gateway, 0.00025},
		"node": {m.NodeMemory, 100 * mib}, "people": {m.PersonMemory * People, 120 * mib},
		"more nodes than watchers": {m.PerPublish(100_000), 0.003 + Watchers*0.00025},
	} {
		if math.Abs(c[0]/c[1]-1) > 0.001 {
			t.Errorf("%s: %g, want %g", name, c[0], c[1])
		}
	}
}

func TestTables(t *testing.T) {
	text, err := Tables(tests, 3e-6)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{
		"| 3 | 70 µs (1.8) | fitted | 20 µs (2.0) | 420 MiB | 420 MiB |",
		"| 9 | 125 µs (3.1) | predicts 100 µs, -20 % |  | 1000 MiB | 1020 MiB |",
		"| 10,000 | 33 | 1 | 3 | 2 CPUs, 4 GiB |",
		"| 1,000,000 | 3,333 | 1 | 6 | 8 CPUs, 16 GiB |", // five nodes hold the connections, and one may be lost
		"| 100,000,000 | 333,333 | 63 | 9 | 8 CPUs, 16 GiB |",
	} {
		if !strings.Contains(text, row) {
			t.Errorf("no row %q in\n%s", row, text)
		}
	}
	disturbed := tests
	disturbed[2].Ordinary = 0.003
	if _, err := Tables(disturbed, 3e-6); err == nil {
		t.Error("six nodes that cost less than three gave a model")
	}
}
