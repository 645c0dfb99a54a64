package report

import (
	"errors"
	"strings"
	"testing"
)

func tested(name string, seed uint64, acked float64) *Outcome {
	return &Outcome{
		Scenario: name, Seed: seed, Population: Population{Users: 20, Pairs: 60},
		Values:   map[string]float64{"acked.p50": acked, "acked.p99": 3 * acked, "lost": 0},
		Verdicts: []Verdict{{Held: acked < 3e6}, {Held: true}},
	}
}

func TestTableHasMedians(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	err := Table(&b, []*Outcome{tested("steady", 1, 2e6), tested("storm", 1, 1e6), tested("steady", 1, 9e6), tested("steady", 1, 1e6)})
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	if len(lines) != 4 || !strings.HasPrefix(lines[2], "| steady | 20 (0) | 60 | 3, 5 of 6 |") || !strings.HasPrefix(lines[3], "| storm |") {
		t.Fatalf("the table is\n%s", b.String())
	}
	if !strings.Contains(lines[2], "| 2 ms / 6 ms |") {
		t.Errorf("the middle of 2, 9 and 1 ms is not in %s", lines[2])
	}
	if strings.Count(lines[0], "|") != strings.Count(lines[2], "|") || strings.Count(lines[1], "|") != strings.Count(lines[2], "|") {
		t.Errorf("columns differ:\n%s", b.String())
	}
}

func TestTableRefusesUnlikeTests(t *testing.T) {
	t.Parallel()
	if err := Table(&strings.Builder{}, []*Outcome{tested("steady", 1, 2e6), tested("steady", 2, 2e6)}); err == nil {
		t.Error("two seeds make one row")
	}
}

func TestNarrowMissesAreShownWithEnoughDigits(t *testing.T) {
	t.Parallel()
	o := &Outcome{
		Values:   map[string]float64{"delivered.rate": 39_996},
		Verdicts: []Verdict{{Objective: "ready.worst_share >= 0.70", Value: 0.6951, Measured: true}},
	}
	var page, junit, figures strings.Builder
	if err := errors.Join(o.WriteHTML(&page), o.WriteJUnit(&junit), WriteFigures(&figures, Measured{"fanout": {o}}, nil)); err != nil {
		t.Fatal(err)
	}
	for want, text := range map[string]string{
		"<td>0.695</td>": page.String(), "does not hold: 0.695": junit.String(), "(0.695)": o.Missed()[0], "| 39.996 k/s |": figures.String(),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in %.300s", want, text)
		}
	}
}
