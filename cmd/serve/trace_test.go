package serve

import (
	"math"
	"testing"
)

func TestCollectorAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"":                               "",
		" HTTP://localhost:4318/ ":       "http://localhost:4318/v1/traces",
		"https://example.com/otlp/spans": "https://example.com/otlp/spans",
	} {
		if got, err := (TraceFlags{OTLPEndpoint: given}).collector(); got != want || err != nil {
			t.Errorf("%q: %q, %v", given, got, err)
		}
	}
	for _, f := range []TraceFlags{
		{OTLPEndpoint: "localhost:4317"}, {OTLPEndpoint: "http://"}, {OTLPEndpoint: "http://a:secret@localhost"},
		{TraceRatio: 10}, {TraceRatio: math.NaN()},
	} {
		if _, err := f.collector(); err == nil {
			t.Errorf("%+v is taken", f)
		}
	}
}
