// Package norace lets tests skip or shrink work under the race detector, which makes them five to fifty times slower.
// Use it for single-goroutine tests, and for large sizes or extra cases of code that the detector checks anyway.
//
// No test is lost: make test and make check run the marked tests in full in a separate pass. tools/norace finds them by
// their calls to this package, which must be in the Test function itself. Only tests import this package.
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

// Size returns small in a build with the race detector, and full otherwise.
func Size(full, small int) int {
	if detecting() {
		return small
	}
	return full
}

// Cases returns only the last case in a build with the race detector, and all cases otherwise.
func Cases[T any](all ...T) []T {
	return all[Size(0, len(all)-1):]
}
