package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rollcall/internal/testkit"
	"rollcall/load/report"
)

const shaken = `
name: shaken
duration: 18s
settle: 20s
target: {nodes: 3}
population: {users: 40, tenants: 2, team: 4, mobile: 0.3, contacts: {median: 8, sigma: 0.5, most: 20}}
connect: {over: 200ms, token: 1m, sse: 0.2}
activity: {kind: rate, rate: 12, pause: 2s}
faults:
  - {at: 1s, kind: kill, node: 1, for: 1s}
  - {at: 4s, kind: pause, node: 2, for: 1s}
  - {at: 7s, kind: restart, node: 3}
objectives: [lost == 0, reordered == 0, duplicated == 0, unanswered == 0, moves > 0, faults == 3]
`

// Nodes of our own are killed, paused and restarted while people are connected.
func TestFaults(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	file := scenarioFile(t, shaken)
	base := filepath.Join(t.TempDir(), "out")
	out, err := loadtest(t, "run", file, "--report", base, "--no-fsync", "--force")
	t.Log(out)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out, "kill node 1 for 1s") {
		t.Error("the faults are not told")
	}
	o, err := report.Read(base + ".json")
	if err != nil || len(o.Faults) != 3 || len(o.Environment.Targets) != 3 {
		t.Fatalf("%+v, %v", o, err)
	}
	// On a busy machine, clients of node 3 reach node 1 before it is ready again. They are told to try later.
	temporary := o.Codes["overloaded"] + o.Codes["going_away"] + o.Codes["moved"] + o.Codes["outcome_unknown"]
	if denied := int64(o.Values["denied"]); denied > temporary {
		t.Errorf("%d requests were denied, some of them permanently: %v", denied, o.Codes)
	}
	for i, f := range o.Faults {
		if f.Error != "" || f.Back <= f.At || f.At < 1 || f.At > 10 {
			t.Errorf("fault %d: %+v", i, f)
		}
	}
	page, err := os.ReadFile(base + ".html")
	if err != nil || !bytes.Contains(page, []byte(`<rect class="fault"`)) || !bytes.Contains(page, []byte("restart node 3")) {
		t.Errorf("page of %d bytes: %v", len(page), err)
	}
}

// The load tester injects faults only into nodes that it has started.
func TestFaultsAreRefusedWithTarget(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"chaos", scenarioFile(t, shaken)} {
		_, err := loadtest(t, "run", name, "--target", "http://127.0.0.1:1")
		if err == nil || !strings.Contains(err.Error(), "leave out --target") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
