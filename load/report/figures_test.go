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

func TestReplacePart(t *testing.T) {
	for document, want := range map[string]string{
		"a\n<!-- x:begin (make x writes this part) -->\nold\n<!-- x:end -->\nb": "a\n<!-- x:begin (make x writes this part) -->\n\nnew\n\n<!-- x:end -->\nb",
		"<!-- x:begin -->\r\n<!--x:end-->":                                      "<!-- x:begin -->\r\n\r\nnew\r\n\r\n<!--x:end-->",
		"<!-- x:end -->\n<!-- x:begin -->\n":                                    "",
		"<!-- x:begin -->\n<!-- x:end -->\n<!-- x:end -->\n":                    "",
		"<!-- x-y:begin -->\n<!-- x-y:end -->\n":                                "",
	} {
		if got, err := ReplacePart(document, "x", "new\n"); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v", document, got, err)
		}
	}
}
