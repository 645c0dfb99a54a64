// Package skip ends tests that this machine cannot run, for example because it lacks root.
// It never lets such a test pass in CI. Only tests import it.
package skip

import (
	"fmt"
	"os"
	"strconv"
	"testing"
)

// OutsideCI skips the test, or fails it if the environment has CI=true. The message says what the
// machine lacks. Like t.Skipf, OutsideCI does not return.
func OutsideCI(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if InCI() {
		t.Fatalf("this test must run in CI: %s", reason)
	}
	t.Skip(reason) //nolint:forbidigo // not in CI
}

// InCI reports whether the environment has CI=true.
func InCI() bool {
	ci, _ := strconv.ParseBool(os.Getenv("CI")) // an unset or invalid value gives false
	return ci
}
