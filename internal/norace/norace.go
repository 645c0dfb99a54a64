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
