package report

import (
	"strings"
	"testing"
)

func TestSweepShowsEachSize(t *testing.T) {
	s := Sweep{Of: "connections", Sizes: []int{10, 200}, Outcomes: []*Outcome{{Values: map[string]float64{"received.p50": 3e6}}, {}}}
	if want := "p50 | " + duration(3e6) + " | not measured |"; !strings.Contains(s.Table(), want) {
		t.Errorf("no %q in\n%s", want, s.Table())
	}
	var b strings.Builder
	err := WriteSweeps(&b, s)
	if html := b.String(); err != nil || strings.Count(html, "<path") != 1 || !strings.Contains(html, ">"+number(200)+"<") || strings.Contains(html, "{{") {
		t.Errorf("%v\n%s", err, html)
	}
}
