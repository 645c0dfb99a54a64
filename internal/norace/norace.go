// Package norace marks what tests do without the race detector, which makes them five to fifty
// times slower: work of one goroutine, where it has nothing to find, and great sizes or further
// cases of code that it sees anyway.
//
// The package never drops a test: make test and make check run the marked ones whole in a pass of
// their own. tools/norace finds them by their calls, which must stand in the Test function itself.
// The package keeps nothing, and only tests import it.
package norace

import (
	"runtime/debug"
	"slices"
	"testing"
)

func detecting() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Only skips a test in a build with the race detector.
func Only(t *testing.T) {
	t.Helper()
	if detecting() {
		t.Skip("runs without the race detector: make test-norace") //nolint:forbidigo // CI runs it in make test-norace
	}
}

// Size is small with the race detector, and full without it.
func Size(full, small int) int {
	if detecting() {
		return small
	}
	return full
}

// Cases are the last one with the race detector, and all without it.
func Cases[T any](all ...T) []T {
	return all[Size(0, len(all)-1):]
}
