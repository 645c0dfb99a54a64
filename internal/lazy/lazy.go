// Package lazy puts off work that a package would otherwise do when the program starts, for every command.
// It starts no goroutine, and its results are safe for concurrent use.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles pattern at its first call, and panics like regexp.MustCompile.
func Regexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
