package skip_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rollcall/internal/skip"
)

func TestOutsideCI(t *testing.T) {
	const child = "ROLLCALL_TEST_SKIP_CHILD"
	if os.Getenv(child) != "" {
		skip.OutsideCI(t, "needs %s", "root")
		panic("OutsideCI returned")
	}
	for ci, want := range map[string]string{"true": "FAIL", "1": "FAIL", "false": "SKIP", "": "SKIP"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestOutsideCI$")
		cmd.Env = append(os.Environ(), child+"=1", "CI="+ci)
		out, err := cmd.CombinedOutput()
		if text := string(out); (err != nil) != (want == "FAIL") || !strings.Contains(text, "--- "+want) || !strings.Contains(text, "needs root") {
			t.Errorf("CI=%s: got %v and\n%swant %s with the reason", ci, err, out, want)
		}
	}
}
