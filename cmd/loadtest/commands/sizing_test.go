package commands

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/sizing"
	"rollcall/test/testkit"
)

// If all reports exist, the command plays no test.
func TestSizingFromKeptReports(t *testing.T) {
	dir := t.TempDir()
	office, err := scenario.Load("office")
	testkit.Must(t, err)
	keep := func(people int, pace, cpu float64, source string) {
		o := report.Outcome{Format: report.Format, Source: source, Members: []report.Member{{Measured: true, CPU: cpu, Memory: float64(people) * 30e3}}}
		var b bytes.Buffer
		testkit.Must(t, o.WriteJSON(&b))
		test := sizing.Test{Shape: sizing.Shape{Stores: 1}, People: people, Pace: pace}
		testkit.Must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("office-%s.1.json", test.Name())), b.Bytes(), 0o600))
	}
	keep(125, 0, 0.0115, office.Source)
	keep(500, 0, 0.019, office.Source)
	keep(500, 1, 0.024, office.Source)
	keep(500, 4, 0.039, office.Source)
	keep(2000, 1, 0.05, office.Source)
	command := sizingFlags{Scenario: "office", People: []int{2000}, Users: 500, Nodes: 1, Check: true, Runs: 1, Reports: dir}
	var out strings.Builder
	testkit.Must(t, command.Run(t.Context(), &out))
	prediction, verdict, _ := strings.Cut(out.String(), "**Checked**")
	if !strings.Contains(prediction, "| 2,000 | 0.06 CPUs") || !strings.Contains(verdict, "off by +28 %") {
		t.Errorf("got\n%s", &out)
	}

	// A report has the scenario as plain text, however its file was saved.
	file := filepath.Join(dir, "mine.yaml")
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(office.Source, "\n", "\r\n"))
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(file, []byte(saved), 0o600))
	reported := report.Outcome{Source: strings.ReplaceAll(office.Source, "\n", "\r\n")}
	makePlain(&reported)
	keep(125, 0, 0.0115, reported.Source)
	keep(500, 0, 0.019, reported.Source)
	keep(500, 1, 0.024, reported.Source)
	keep(500, 4, 0.039, reported.Source)
	command.Scenario, command.Check = file, false
	testkit.Must(t, command.Run(t.Context(), &out))

	keep(500, 0, 0.019, "name: office")
	if err := command.Run(t.Context(), &out); err == nil || !strings.Contains(err.Error(), "another version of the scenario") {
		t.Errorf("a report of another scenario: %v", err)
	}
}

func TestSizingNamesMistakes(t *testing.T) {
	for args, want := range map[string]string{
		"--people 600,000":                     "without commas",
		"--users 100":                          "--users 100",
		"--nodes 10":                           "--nodes 10",
		"--into sizing_test.go":                "--into: sizing_test.go",
		"chaos":                                "leave out faults",
		"--people 9000000 --check --users 500": "cannot hold 9000000 people of the scenario: use --people",
	} {
		if out, err := loadtest(t, append([]string{"sizing"}, strings.Fields(args)...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q\n%s", args, err, want, out)
		}
	}
}

func TestSizingFindsTheLargestTestThatFits(t *testing.T) {
	idle, err := scenario.Load("idle")
	testkit.Must(t, err)
	z := &sizer{scenario: idle}
	with := func(people int) sizing.Test {
		return sizing.Test{Shape: sizing.Shape{Stores: 1}, People: people, Pace: 1}
	}
	if got := z.largest(1250, with); got != with(1200) {
		t.Errorf("of 1,250 people, %d are played", got.People)
	}
	tooMany := func(people int) sizing.Test { return with(people + people/1000*100_000_000) }
	if got := z.largest(5000, tooMany); got != with(900) {
		t.Errorf("if 1,000 people do not fit, %d are played", got.People)
	}
}

func TestGatewaysBesideStoringNodes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	base := filepath.Join(t.TempDir(), "out")
	out, err := loadtest(t, "run", "--report", base, scenarioFile(t, `
name: pool
duration: 2s
population: {users: 40}
connect: {over: 200ms}
activity: {rate: 10}
target: {nodes: 3, gateways: 2}
objectives: [lost == 0, delivered > 50]
`))
	if err != nil {
		t.Fatal(err, out)
	}
	o, err := report.Read(base + ".json")
	testkit.Must(t, err)
	if m := o.Members; len(m) != 3 || m[0].Sockets != 20 || m[1].Sockets != 20 || m[2].Sockets != 0 || m[2].Watched != 0 {
		t.Errorf("got %+v", m)
	}
	for _, metric := range []string{"server.written", "tester.read", "tester.written"} {
		if runtime.GOOS == "linux" && o.Values[metric] == 0 {
			t.Errorf("%s was not measured", metric)
		}
	}
}
