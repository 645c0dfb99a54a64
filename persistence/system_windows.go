package persistence

import (
	"errors"
	"io/fs"
	"os"
)

// lockDir refuses, and so no store opens: its durability rests on directories that
// can be locked, synced and renamed while they are open.
func lockDir(dir string) (*os.File, error) {
	return nil, refuse(dir, ErrAccess, "run nodes on Linux, or in WSL", "Windows has the client commands and the load tester only")
}

func statfs(string) (free, total uint64, err error) { return 0, 0, errors.ErrUnsupported }

func access(string) error { return errors.ErrUnsupported }

func owner(fs.FileInfo) (uid, gid int) { return 0, 0 }
