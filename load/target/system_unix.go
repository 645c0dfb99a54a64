//go:build unix

package target

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

const (
	sigStop = unix.SIGSTOP
	sigCont = unix.SIGCONT
)

// locked opens the file and locks it. It fails if another process holds the lock.
func locked(name string, flag int) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
