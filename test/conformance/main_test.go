package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"rollcall/test/testkit"
)

var nodeProgram = flag.String("node", "", "the program to run instead of bin/node")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func build(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

func goDriver(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gosdk")
	build(t, "go", "build", "-o", path, "./drivers/gosdk")
	return path
}

func TestGoSDK(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t) // the driver and the nodes are built without the detector
	t.Parallel()
	testkit.Must(t, run(t.Context(), []string{"-node", *nodeProgram, "-need", "quiet,rooms", "--", goDriver(t)}, t.Output()))
}

func TestDriverThatDoesNotSpeakTheLines(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for want, script := range map[string]string{
		`seen:     "hello"`:            `echo hello; cat >/dev/null`,
		"it has exited: exit status 3": `exit 3`,
		"as -need demands":             `echo '{"can":["quiet"]}'; cat >/dev/null`,
	} {
		var out strings.Builder
		err := run(t.Context(), []string{"-node", *nodeProgram, "-run", "^rooms$", "-need", "rooms", "--", "sh", "-c", script}, &out)
		const repeat = `go run ./test/conformance -v -run '^rooms$' -- sh -c '`
		if !errors.Is(err, errBroken) || !strings.Contains(out.String(), want) || !strings.Contains(out.String(), repeat) {
			t.Errorf("%s: got %v, want a failure with %q and the command that repeats it:\n%s", script, err, want, &out)
		}
	}
}

func TestMistakesOnTheCommandLineAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"":                  "name the command",
		"-run nothing go":   `no story matches "nothing"`,
		"-run ( go":         "-run: error parsing regexp",
		"-need groups go":   `"groups" is none of quiet, rooms`,
		"-- ./no-such-file": "no-such-file",
	} {
		err := run(t.Context(), strings.Fields(args), t.Output())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", args, err, want)
		}
	}
}

func TestListNamesTheChosenStories(t *testing.T) {
	var out strings.Builder
	testkit.Must(t, run(t.Context(), []string{"-list", "-run", "^sign-out"}, &out))
	if got := out.String(); strings.Count(got, "\n") != 3 || !strings.Contains(got, "sign-out-offline") {
		t.Errorf("got:\n%s", got)
	}
}

func TestFailuresQuoteTheRules(t *testing.T) {
	page, err := os.ReadFile("../../docs/ten-rules.md")
	testkit.Must(t, err)
	for r := ruleHello; r <= ruleSignOut; r++ {
		if want := fmt.Sprintf("\n%d. **%s", r, ruleTexts[r]); !strings.Contains(strings.ReplaceAll(string(page), "`", ""), want) {
			t.Errorf("docs/ten-rules.md lacks %q", want)
		}
	}
}
