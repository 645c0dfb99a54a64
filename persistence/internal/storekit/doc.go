// Package storekit opens real stores for the tests of the store's packages, fills them, and damages them. Only tests
// import it. Tests of the layers above use package storetest.
package storekit

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

// Main runs the tests of a package, and fails if they leave a goroutine behind.
func Main(m *testing.M) {
	debug.SetGCPercent(400) // each store allocates memtables of megabytes, which would start a collection every time
	goleak.VerifyTestMain(m)
}
