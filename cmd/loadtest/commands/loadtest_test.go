package commands

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"go.uber.org/goleak"

	"rollcall/load/identity"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
	"rollcall/test/testkit"
)

// asProgram is the environment variable that makes the test binary run as the program.
const asProgram = "ROLLCALL_TEST_AS_PROGRAM"

func init() {
	if os.Getenv(asProgram) != "" {
		Main("loadtest")
		os.Exit(0)
	}
}

func TestMain(m *testing.M) {
	// The tests mostly wait, so more of them can run at once than there are cores. The command line overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	if err := os.Setenv(asProgram, "1"); err != nil { // inherited by the child nodes
		panic(err)
	}
	dir, err := os.MkdirTemp("", "loadtest-tests-") // tests that provoke failures leave their logs here
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}
	if err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		if err := os.RemoveAll(dir); err != nil {
			panic(err)
		}
		os.Exit(code)
	}),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),  // the idle connections
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop")) // of http.DefaultClient
}

// loadtest runs a command line in this process and returns its output.
func loadtest(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	err := loadtestTo(t, &out, args...)
	return out.String(), err
}

func loadtestTo(t *testing.T, out io.Writer, args ...string) error {
	t.Helper()
	var c commands
	k, err := kong.New(&c, kong.Exit(func(int) {}))
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := k.Parse(args)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	parsed.BindTo(ctx, (*context.Context)(nil))
	parsed.BindTo(out, (*io.Writer)(nil))
	return parsed.Run()
}

const tiny = `
name: tiny
about: thirty people for three seconds, of whom some flicker
duration: 3s
settle: 10s
population: {users: 30, tenants: 2, foreign: 0.1, team: 4, mobile: 0.5, contacts: {median: 8, sigma: 0.5, most: 20}, hot: {users: 1, watchers: 20}}
connect: {over: 200ms, sse: 0.2}
activity: {kind: rate, rate: 10, pause: 2s, hot_every: 1s}
storms: [{at: 1s, share: 1, away: 200ms, spread: 300ms}]
flicker: {share: 1, every: 2s, away: 200ms}
objectives:
  - lost == 0
  - reordered == 0
  - duplicated == 0
  - denied == 0
  - unanswered == 0
  - unsent == 0
  - snapshots == 0
  - resumes > 20
  - delivered > 50
  - received.p99 < 30s
  - acked.p99 < 30s
  - server.memory < 4GiB
`

func scenarioFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "my.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRunWithAChildNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	base := filepath.Join(t.TempDir(), "out-{scenario}")
	out, err := loadtest(t, "run", scenarioFile(t, tiny), "--report", base, "--seed", "5", "--no-fsync")
	t.Log(out)
	if err != nil {
		t.Fatal(err)
	}
	o, err := report.Read(strings.ReplaceAll(base, "{scenario}", "tiny") + ".json")
	if err != nil {
		t.Fatal(err)
	}
	if !o.Passed || o.Seed != 5 || !o.Environment.OwnNode || o.Population.Users != 30 || len(o.Series) < 4 || o.Source != tiny {
		t.Errorf("outcome %+v", o)
	}
	// The load tester's counts match the node's, except for deliveries before or after the load.
	if o.Values["received.p50"] <= 0 || o.Values["server.cpu_per_delivery"] <= 0 || o.Values["server.cpu_per_login"] <= 0 || o.Values["ready.max"] <= 0 {
		t.Errorf("values %v", o.Values)
	}
	page, err := os.ReadFile(strings.ReplaceAll(base, "{scenario}", "tiny") + ".html")
	if err != nil || !bytes.Contains(page, []byte("12 of 12 objectives hold")) {
		t.Errorf("page of %d bytes: %v", len(page), err)
	}
	text, err := loadtest(t, "compare", strings.ReplaceAll(base, "{scenario}", "tiny")+".json", strings.ReplaceAll(base, "{scenario}", "tiny")+".json")
	if err != nil || !strings.Contains(text, "received.p99") {
		t.Errorf("compare: %v\n%s", err, text)
	}
}

// A running node is tested with each source of tokens, and with an objective that cannot be met.
func TestUnlimitedPolicyLiftsTheQuotas(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const text = `
name: unlimited
duration: 2s
population: {users: 2, team: 2, contacts: {median: 1, most: 1}}
connect: {over: 0s}
activity: {kind: closed, in_flight: 2, pause: 150ms}
policy: {unlimited: true}
`
	out, err := loadtest(t, "run", scenarioFile(t, text), "--report", filepath.Join(t.TempDir(), "out"), "--no-fsync")
	if !strings.Contains(out, " denied 0 ") { // on a busy machine the run may be invalid, which does not matter here
		t.Errorf("%v\n%s", err, out)
	}
}

func TestRunAgainstATarget(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	file := scenarioFile(t, strings.Split(tiny, "storms:")[0]+"objectives: [lost == 0, received.max < 1us]\n")
	keyFile := filepath.Join(t.TempDir(), "key")
	issuer, err := identity.LoadKey(keyFile, true)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := identity.ServeKey("127.0.0.1:0", issuer)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := keys.Close(); err != nil {
			t.Error(err)
		}
	}()
	n, err := target.Start(t.Context(), target.Config{
		Command: []string{os.Args[0]}, Dir: t.TempDir(), Issuer: keys.URL, Audience: identity.Audience, Sockets: 1000, NoFsync: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	}()
	out, err := loadtest(t, "run", file, "--target", n.Nodes[0].URL, "--issuer", keys.URL, "--issuer-key", keyFile, "--report=", "--duration", "1s")
	if !errors.Is(err, errFailed) || !strings.Contains(out, "✗ received.max < 1us") || !strings.Contains(out, "✓ lost == 0") {
		t.Errorf("with the issuer: %v\n%s", err, out)
	}
	if _, err = loadtest(t, "run", file, "--target", n.Nodes[0].URL); err == nil || !strings.Contains(err.Error(), "--users 4") {
		t.Errorf("as a development node: %v", err)
	}
	if _, err = loadtest(t, "run", file, "--target", n.Nodes[0].URL, "--admin", n.Nodes[0].URL, "--users", "4"); err == nil || !strings.Contains(err.Error(), "--admin") {
		t.Errorf("wrong admin: %v", err)
	}
}

func TestErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	bad := scenarioFile(t, "name: x\nusers: 3\n")
	for args, want := range map[string]string{
		"run nothing":                           "there are smoke, steady",
		"run " + bad:                            "my.yaml:2: users: unknown field",
		"run none.yaml":                         "none.yaml",
		"run steady --users 1":                  "at least 2 people",
		"smoke --duration 1s --users 1000000":   "cannot hold",
		"smoke --users 2000000000":              "at most 10000000",
		"smoke --users=-5":                      "at least 2 people",
		"smoke --duration=-5s":                  "duration: -5s, want 1s to 24h",
		"show nothing":                          "there are smoke",
		"run smoke --target 127.0.0.1:1":        "not a node's URL",
		"run smoke --target http://127.0.0.1:1": "no node answers",
		"run smoke --node /nonexistent":         "--node",
		"compare loadtest_test.go main.go":      "not the JSON of a load test",
		"compare none.json none.json":           "none.json",
	} {
		_, err := loadtest(t, strings.Fields(args)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestListAndShow(t *testing.T) {
	t.Parallel()
	out, err := loadtest(t, "list")
	if err != nil || strings.Count(out, "\n") != len(scenario.Shipped()) || !strings.Contains(out, "login-storm       30s  3,000 people") {
		t.Errorf("list: %v\n%s", err, out)
	}
	out, err = loadtest(t, "show", "smoke")
	if err != nil || !strings.Contains(out, "name: smoke") {
		t.Errorf("show: %v\n%s", err, out)
	}
}

// An interrupted process still writes its report, and the exit code reflects the result.
func TestExitCodes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	run := func(args ...string) *exec.Cmd {
		c := exec.CommandContext(t.Context(), os.Args[0], args...)
		c.Dir = t.TempDir()
		return c
	}
	code := func(err error) int {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			return exit.ExitCode()
		}
		return 0
	}
	file := scenarioFile(t, strings.Replace(tiny, "duration: 3s", "duration: 60s", 1))
	c := run("run", file, "--no-fsync", "--plain")
	var out, problems bytes.Buffer
	c.Stderr = &problems
	pipe, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	told := false
	buf := make([]byte, 4096)
	for {
		n, err := pipe.Read(buf)
		out.Write(buf[:n])
		if !told && strings.Contains(out.String(), "load        0:0") {
			told = true
			if err := c.Process.Signal(syscall.SIGINT); err != nil {
				t.Fatal(err)
			}
		}
		if err != nil {
			break
		}
	}
	if got := code(c.Wait()); got != exitError || !strings.Contains(out.String(), "published") || !strings.Contains(out.String(), "tiny.json") {
		t.Errorf("interrupted: exit code %d\n%s%s", got, &out, &problems)
	}
	if err := run("run", "nothing").Run(); code(err) != exitError {
		t.Errorf("no such scenario: %v", err)
	}
	if err := run("list").Run(); err != nil {
		t.Errorf("list: %v", err)
	}
}

// loaded is a writer that creates a file when the load begins.
type loaded struct {
	bytes.Buffer
	file string
	at   time.Time
	err  error
}

func (l *loaded) Write(b []byte) (int, error) {
	if l.at.IsZero() && bytes.HasPrefix(b, []byte("load ")) {
		l.at, l.err = time.Now(), os.WriteFile(l.file, nil, 0o600)
	}
	return l.Buffer.Write(b)
}

// When a node dies, the test ends and reports the reason and the measurements so far.
func TestRunEndsWhenANodeDies(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	script, out := filepath.Join(dir, "node"), &loaded{file: filepath.Join(dir, "loaded")}
	text := "#!/bin/sh\n" + os.Args[0] + " \"$@\" &\nuntil [ -e " + out.file + " ]; do sleep 0.1; done\nkill -9 $!; exit 7\n"
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil { //nolint:gosec // a program is executable
		t.Fatal(err)
	}
	file := scenarioFile(t, strings.Replace(tiny, "duration: 3s", "duration: 60s", 1))
	err := loadtestTo(t, out, "run", file, "--node", script, "--data", filepath.Join(dir, "data"), "--report=", "--plain")
	if err == nil || !strings.Contains(err.Error(), "exit status 7") || !strings.Contains(err.Error(), "node1.log") {
		t.Errorf("ended with %v", err)
	}
	if took := time.Since(out.at); !strings.Contains(out.String(), "? lost == 0") || took > 40*time.Second || out.err != nil {
		t.Errorf("%s after the load began, %v:\n%s", took, out.err, out)
	}
}

func TestSmallOfficeHasRightCountsAndWindows(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	out, err := loadtest(t, "run", "--no-fsync", "--report=", scenarioFile(t, `
name: small-office
duration: 7s
settle: 30s
population: {users: 60, team: 3, pages: 0.5, mobile: 0.3, contacts: {median: 5, sigma: 0, most: 5}}
clients: {json: 0.5, pings: true, tls: true, unstored_lists: true}
target: {default_limits: true}
connect: {over: 500ms}
activity: {kind: rate, rate: 10}
objectives: [lost == 0, reordered == 0, denied == 0, unanswered == 0, delivered > 200]
`))
	if err != nil {
		t.Fatal(err, out)
	}
}

func TestSmallRoomsHaveRightViews(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	out, err := loadtest(t, "run", "--no-fsync", "--report=", scenarioFile(t, `
name: small-rooms
duration: 3s
settle: 30s
population: {users: 80, tenants: 2, team: 1, contacts: {median: 0}}
rooms: {share: 0.8, size: 6, typing: 24, moves: 8, followed: true}
clients: {json: 0.5}
connect: {over: 200ms}
activity: {kind: rate, rate: 10}
storms: [{at: 1s, share: 0.5, away: 200ms, spread: 300ms}]
objectives: [lost == 0, false_departures == 0, denied == 0, disconnected == 0, resumes > 10, rooms.p50 > 0s]
`))
	if err != nil {
		t.Fatal(err, out)
	}
}
