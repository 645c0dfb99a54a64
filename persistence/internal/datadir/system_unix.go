//go:build unix

package datadir

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Statfs returns the free and the total bytes of the file system that holds dir.
func Statfs(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), nil
}

func owner(info fs.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t) // as os.Stat gives it here
	return int(st.Uid), int(st.Gid)
}

// Lock makes a missing directory and holds an exclusive lock on it, which
// ends with the process. It leaves no file behind.
func Lock(dir string) (*os.File, error) {
	if dir == "" {
		return nil, Refuse(dir, ErrAccess, RemedyDir, "no directory is named")
	}
	info, err := os.Stat(dir)
	if errors.Is(err, os.ErrNotExist) {
		if err = os.MkdirAll(dir, 0o700); err == nil {
			info, err = os.Stat(dir)
		}
	}
	if err != nil {
		return nil, Refuse(dir, ErrAccess, RemedyDir, "%v", err)
	}
	if !info.IsDir() {
		return nil, Refuse(dir, ErrAccess, RemedyDir, "it is not a directory")
	}
	if err := unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK); err != nil {
		return nil, Refuse(dir, ErrAccess, remedyOwner, "%v", err)
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, Refuse(dir, ErrAccess, RemedyDir, "%v", err)
	}
	if err := awaitLock(f); err != nil {
		return nil, errors.Join(Refuse(dir, ErrLocked, "stop that process, or "+RemedyDir, "%v", err), f.Close())
	}
	return f, nil
}

// lockWait is how long a taken lock is waited for. A lock outlives its store's close while the process starts another
// program, whose copy of the descriptor ends only with its exec.
const lockWait = time.Second

func awaitLock(f *os.File) error {
	tick := time.NewTicker(lockWait / 50)
	defer tick.Stop()
	for deadline := time.Now().Add(lockWait); ; <-tick.C {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Now().After(deadline) {
			return err
		}
	}
}
