package norace

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Only skips a test in a build with the race detector. It must be the test's first line,
// where tools/norace looks for it.
func Only(t *testing.T) {
	t.Helper()
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("runs without the race detector: make test-norace")
	}
}
