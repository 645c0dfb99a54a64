package target

import (
	"errors"
	"os"
	"syscall"
)

// Windows has no such signals: sending them fails.
const (
	sigStop = syscall.Signal(-1)
	sigCont = syscall.Signal(-1)
)

// locked always fails. A Scratch holds stores, and the store does not run on Windows.
func locked(string, int) (*os.File, error) {
	return nil, errors.New("no node runs on Windows: name running nodes with --target, and take a scenario without virtual users")
}
