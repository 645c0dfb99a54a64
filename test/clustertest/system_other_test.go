//go:build !linux

package clustertest

import (
	"errors"
	"os"
	"syscall"
)

// Only Linux has these calls. Elsewhere the tests that need them are left out.

func enterNamespace(*os.File) error { return errors.ErrUnsupported }

func detach(string) error { return errors.ErrUnsupported }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func freeBytes(string) (int64, error) { return 0, errors.ErrUnsupported }

func openTap(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func bytesAcked(syscall.RawConn) (uint64, error) { return 0, errors.ErrUnsupported }

// stayOn leaves the choice of the CPU to the system.
func stayOn(int) {}
