package report

import (
	"strconv"
	"testing"
)

func TestEveryFigureShowsItsUnit(t *testing.T) {
	for _, f := range Figures {
		text := f.value(19855)
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			t.Errorf("%s of %s is shown as %q, want a unit", f.Metric, f.Scenario, text)
		}
	}
}
