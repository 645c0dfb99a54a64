//go:build !linux

package persistence

import (
	"errors"
	"os"
)

func fallocate(*os.File, int64) error { return errors.ErrUnsupported }

// syncData flushes the drive's cache too: on macOS, Sync uses F_FULLFSYNC.
func syncData(f *os.File) error { return f.Sync() }
