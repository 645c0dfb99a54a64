package run

import (
	"strings"
	"testing"
	"time"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/test/testkit"
)

// finished returns the outcome of a part whose users are all at version 7, and whose devices have the given version of
// the other part's users. between counts the watches across parts.
func finished(t *testing.T, number int, version uint64, deliveries int, took time.Duration) (o *report.Outcome, between int) {
	t.Helper()
	c := configFor(t, newFake(t), func(s *scenario.Scenario) { s.Objectives = objectives(t, "lost == 0") })
	c.People = c.People.Split(scenario.Part{Number: number, Of: 2})
	r := New(c)
	for d := range r.clients {
		device := &r.clients[d]
		device.stage = ready
		r.ledger.Begin(device.user, measure.Publish{})
		r.ledger.Answered(device.user, 7)
		r.recorder.Add(measure.Connected, 1)
		r.recorder.Add(measure.Published, 1)
		for i, u := range device.list() {
			if device.versions()[i] = 7; !c.People.Plays(u) {
				device.versions()[i] = version
				between++
			}
		}
	}
	for range deliveries {
		r.recorder.Record(measure.Received, 0, took)
	}
	o = r.figures(true)
	r.complete(o, nil)
	o.Series = []report.Moment{{T: 1.002, Seconds: 1, Connected: 10, Histograms: o.Part.Histograms}}
	return o, between
}

func TestMerge(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, _ := finished(t, 1, 7, 995, time.Millisecond)
	b, behind := finished(t, 2, 6, 5, 2*time.Millisecond)
	o, err := Merge([]*report.Outcome{b, a})
	if err != nil {
		t.Fatal(err)
	}
	want := measure.Quantiles{Count: 1000, Mean: 1.005e6, P50: 1e6, P90: 1e6, P99: 1e6, P999: 2e6, Max: 2e6}
	if o.Latencies["received"] != want || len(o.Series) != 1 || o.Series[0].Latencies["received"] != want || o.Series[0].Connected != 20 {
		t.Errorf("%+v, by the second %+v", o.Latencies, o.Series)
	}
	if !a.Passed || !b.Passed || o.Result != report.Broken || o.Values["lost"] != float64(behind) || o.Population.Devices != 20 {
		t.Errorf("%s with %g of %d lost between the parts", o.Result, o.Values["lost"], behind)
	}
	if len(o.Losses) != report.NamedLosses || o.Losses[0].ShownVersion != versionText(6) || o.Losses[0].ExpectedVersion != versionText(7) ||
		!strings.HasPrefix(o.Losses[0].Watched, "t/8:u") {
		t.Errorf("the losses are named as %+v", o.Losses)
	}
	b.Invalid = []string{"It was late."}
	if o, _ := Merge([]*report.Outcome{a, b}); o.Result != report.Invalid {
		t.Errorf("with an invalid part: %s", o.Result)
	}
	changed := func(change func(*report.Outcome)) *report.Outcome {
		x, _ := finished(t, 2, 7, 1, time.Millisecond)
		change(x)
		return x
	}
	for want, parts := range map[string][]*report.Outcome{
		"part 2/2 is missing": {a}, "part 1/2 is there twice": {a, b, a}, "is not a part": {o, a},
		"different tests":      {a, changed(func(x *report.Outcome) { x.Seed++ })},
		"did not run together": {a, changed(func(x *report.Outcome) { x.Part.StartAt = time.Now() })},
		"views are damaged":    {a, changed(func(x *report.Outcome) { x.Part.Ending = []byte{1} })},
		"it is damaged":        {a, changed(func(x *report.Outcome) { x.Part.Histograms["acked"] = []byte{255, 255, 127, 1} })},
	} {
		if _, err := Merge(parts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
