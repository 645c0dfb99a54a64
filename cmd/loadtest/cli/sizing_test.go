package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rollcall/load/report"
	"rollcall/load/scenario"
)

// If all reports exist, the command runs no test and fits the model to their medians.
func TestSizingFromKeptReports(t *testing.T) {
	dir := t.TempDir()
	keep := func(name string, perDelivery, lost float64) {
		o := report.Outcome{Format: report.Format, Scenario: name, Population: report.Population{Devices: 10_000}, Values: map[string]float64{
			"server.cpu": 0.03, "server.cpu_per_delivery": perDelivery * 1000, "server.memory": 1 << 30, "lost": lost,
		}}
		var b bytes.Buffer
		if err := o.WriteJSON(&b); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name+".json"), b.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	keep("idle", 0, 0)
	for name, micros := range map[string]float64{
		"ordinary-1": 40, "ordinary-3": 72, "ordinary-6": 87, "ordinary-9": 110, "saturated-1": 10, "saturated-3": 20,
	} {
		for run, factor := range []float64{3, 0.5, 1} {
			keep(fmt.Sprintf("%s.%d", name, run+1), micros*factor, 0)
		}
	}
	var out strings.Builder
	command := sizingFlags{Runs: 3, Reports: dir}
	if err := command.Run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| 3 | 72 µs (1.8) | fitted | 20 µs (2.0) |", "predicts 102 µs, -7 %", "| 12.0 µs a second |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	for _, name := range []string{"ordinary-9.yaml", "saturated-3.yaml"} {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		if _, err := scenario.Parse(name, text); err != nil {
			t.Error(err)
		}
	}
	keep("ordinary-6.2", 85, 1)
	if err := command.Run(t.Context(), &out); err == nil || !strings.Contains(err.Error(), "ordinary-6.2.json") {
		t.Errorf("a test that lost a change: %v", err)
	}
}
