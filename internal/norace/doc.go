// Package norace marks what tests do without the race detector, which makes them five to fifty
// times slower: work of one goroutine, where it has nothing to find, and great sizes or further
// cases of code that it sees anyway.
//
// The package never drops a test: make test and make check run the marked ones whole in a pass of
// their own. tools/norace finds them by their calls, which must stand in the Test function itself.
// The package keeps nothing, and only tests import it.
package norace
