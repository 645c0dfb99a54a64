package commands

import (
	"bytes"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/run"
)

func progress(phase run.Phase, elapsed time.Duration) run.Progress {
	p := run.Progress{Phase: phase, Elapsed: elapsed, Length: 10 * time.Second, Connected: 9, Devices: 12, Behind: 4}
	p.Seconds = 1
	p.Counts = map[string]int64{"published": 50, "delivered": 1700, "denied": 2}
	p.Latencies = map[string]measure.Quantiles{"received": {P50: 1.5e6, P99: 2.5e7, P999: 3e7, Max: 1.2e9}}
	p.Server = &report.Server{CPU: 0.25, Memory: 64 << 20}
	return p
}

func TestLines(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	tell := plainLines(&b)
	for s := range 5 {
		tell(progress(run.Load, time.Duration(s)*time.Second))
	}
	tell(progress(run.Quiet, 100*time.Millisecond))
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	if len(lines) != 4 {
		t.Fatalf("%d lines:\n%s", len(lines), &b)
	}
	if want := "load        0:00  9/12 connected  50 published/s  1700 delivered/s  received 1.50 ms/25.0 ms  2 problems  node 0.25 CPU 64 MiB"; lines[0] != want {
		t.Errorf("got  %s\nwant %s", lines[0], want)
	}
	if !strings.Contains(lines[3], "4 pairs not there yet") {
		t.Errorf("quiet: %s", lines[3])
	}
}

func TestTable(t *testing.T) {
	t.Parallel()
	stops := 0
	var m tea.Model = table{title: "Rollcall load test  smoke", interrupt: func() { stops++ }, width: plainWidth}
	m.View() // must not panic before the first progress report
	for _, p := range []run.Progress{progress(run.Connecting, time.Second), progress(run.Load, time.Second), progress(run.Load, 5*time.Second)} {
		m, _ = m.Update(p)
	}
	text := m.View().Content
	faulty := progress(run.Load, 5*time.Second)
	faulty.Faults = []string{"kill node 1 for 3s"}
	if full, _ := m.Update(faulty); strings.Count(full.View().Content, "\n") >= 24 {
		t.Errorf("the first lines are cut off in a terminal of 24:\n%s", full.View().Content)
	}
	for _, want := range []string{"load        ███████████████░░░", "0:05 of about 0:10", "9 of 12 devices", "delivered           1700         3400", "1.20 s", "denied 6\n", "0.25 CPU  64 MiB", "q stops"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	m, _ = m.Update(tea.WindowSizeMsg{Width: 30, Height: 10})
	for _, l := range strings.Split(m.View().Content, "\n") {
		if len([]rune(l)) > 30 {
			t.Errorf("line of %d: %s", len([]rune(l)), l)
		}
	}
	m, cmd := m.Update(tea.KeyPressMsg{Code: 'q', Text: "q"})
	if stops != 1 || cmd != nil || !strings.Contains(m.View().Content, "stopping") {
		t.Errorf("q: %d stops\n%s", stops, m.View().Content)
	}
	if _, cmd = m.Update(tea.KeyPressMsg{Code: 'c', Mod: tea.ModCtrl}); cmd == nil || stops != 1 {
		t.Error("who insists does not get the terminal back")
	}
	if _, cmd = m.Update(over{}); cmd == nil {
		t.Error("the end does not end it")
	}
}

func TestVerdict(t *testing.T) {
	t.Parallel()
	o := &report.Outcome{
		Scenario: "smoke", Seed: 3, Load: 10, Notes: []string{"careful"},
		Values: map[string]float64{"received.p50": 1.5e6, "received.p99": 2.5e7, "lost": 0, "server.memory": 2 << 30, "published.rate": 50, "server.cpu": 0.456},
		Verdicts: []report.Verdict{
			{Objective: "lost == 0", Measured: true, Held: true}, {Objective: "received.p99 <= 5ms", Value: 2.5e7, Measured: true}, {Objective: "acked.p99 <= 5ms"},
		},
	}
	var b bytes.Buffer
	printVerdict(&b, o)
	for _, want := range []string{
		"smoke, seed 3", "received      p50 1.50 ms   p99 25.0 ms", "memory 2048 MiB", "rate 50/s", "cpu 0.46",
		"✓ lost == 0", "✗ received.p99 <= 5ms          25.0 ms", "✗ acked.p99 <= 5ms             not measured", "careful",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, &b)
		}
	}
	b.Reset()
	if err := printComparison(&b, o, o); err != nil || !strings.Contains(b.String(), "received.p99") || strings.Contains(b.String(), "careful:") {
		t.Errorf("compare: %v\n%s", err, &b)
	}
	other := &report.Outcome{Scenario: "steady", Values: map[string]float64{"received.p50": 9e6, "lost": 5}}
	b.Reset()
	if err := printComparison(&b, o, other); err != nil || strings.Contains(b.String(), "worse") || !strings.Contains(b.String(), "careful: the scenario differs") {
		t.Errorf("two scenarios are judged: %v\n%s", err, &b)
	}
}

func TestLineCoversTheTimeSinceThePreviousOne(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	tell, r := plainLines(&b), measure.NewRecorder(time.Time{})
	for s, took := range []time.Duration{time.Millisecond, 3 * time.Second, time.Millisecond, 5 * time.Second} {
		r.Record(measure.Acked, 0, took)
		p, point := progress(run.Load, time.Duration(s)*time.Second), r.Tick(time.Time{})
		p.Latencies, p.Histograms, p.Last = point.Quant, point.Histograms, s == 3
		tell(p)
	}
	if !strings.Contains(b.String(), "1700 delivered/s  acked 1.00 ms/3.00 s  4 problems") || !strings.Contains(b.String(), "/5.00 s") {
		t.Error(b.String())
	}
}

func TestVerdictShowsANarrowMissWithEnoughDigits(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	printVerdict(&b, &report.Outcome{Verdicts: []report.Verdict{{Objective: "ready.worst_share >= 0.70", Value: 0.6951, Measured: true}}})
	if !strings.Contains(b.String(), " 0.695\n") {
		t.Errorf("no 0.695 in\n%s", &b)
	}
}

func TestLinesGoOnAfterALongImport(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	tell := plainLines(&b)
	tell(progress(run.Connecting, time.Minute))
	tell(progress(run.Connecting, time.Second))
	if !strings.Contains(b.String(), "connecting  0:01") {
		t.Error(b.String())
	}
}
