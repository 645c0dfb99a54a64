// Package norace marks tests that run without the race detector: those of one goroutine,
// where it has nothing to find, and those of great sizes, whose code smaller tests run with
// it. It makes both ten to fifty times slower.
//
// The package never drops a test: make test and make check run the marked ones in a pass of
// their own, tools/norace. It keeps nothing, and only tests import it.
package norace
