// Package datadir manages a data directory apart from the database in it: the lock, the identity file, the owner of
// the files, the free space and the speed of the disk. It words the refusals that tell an operator what to do.
//
// It never deletes data and never changes a directory that it refuses. The identity file is replaced atomically.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

const (
	FormatVersion = 4

	IdentityFile = "identity"
	BadgerDir    = "badger"
	BallastFile  = "ballast"
	HalfWritten  = ".new"
)

// HistoryDir is the name of package history's folder.
const HistoryDir = "history"

// CheckDir returns an error if dir is not a directory or holds other files than a store. It takes no lock.
func CheckDir(dir string) error {
	if info, err := os.Stat(dir); errors.Is(err, syscall.ENOTDIR) || err == nil && !info.IsDir() {
		return Refuse(dir, ErrAccess, RemedyDir, "it is not a directory")
	}
	names, _ := Entries(dir) // Open creates a missing directory, and may run as another user
	ours := func(name string) bool { return name == IdentityFile || name == BadgerDir || name == BallastFile }
	if len(names) > 0 && !slices.ContainsFunc(names, ours) {
		return Refuse(dir, ErrForeign, RemedyDir, "it holds %q", names[0])
	}
	return nil
}

// Entries lists the names in dir, except lost+found and an incomplete identity file.
func Entries(dir string) ([]string, error) {
	found, err := os.ReadDir(dir)
	if err != nil {
		return nil, Refuse(dir, ErrAccess, RemedyDir, "%v", err)
	}
	var names []string
	for _, e := range found {
		if n := e.Name(); n != "lost+found" && n != IdentityFile+HalfWritten {
			names = append(names, n)
		}
	}
	return names, nil
}

// Reset renames a store's directory to <dir>.broken-<time> and creates an empty one in its place.
func Reset(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	lock, err := Lock(dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	names, err := Entries(dir)
	if err != nil || len(names) == 0 {
		return err
	}
	if !slices.Contains(names, IdentityFile) && !slices.Contains(names, BadgerDir) {
		return Refuse(dir, ErrForeign, RemedyDir, "it holds %q", names[0])
	}
	aside := dir + ".broken-" + time.Now().UTC().Format("20060102T150405.000Z")
	err = os.Rename(dir, aside)
	if errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EXDEV) {
		return Refuse(dir, ErrAccess, "move its content away by hand", "it is a mount point: %v", err)
	}
	if err != nil {
		return fmt.Errorf("persistence: move %s aside: %w", dir, err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("persistence: make %s anew: %w", dir, err)
	}
	return SyncDir(filepath.Dir(dir))
}

func KeepOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	top, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uid, gid := owner(top)
	if uid == 0 {
		return nil
	}
	give := func(name string, d fs.DirEntry, err error) error {
		if err == nil {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				if has, _ := owner(info); has != uid {
					err = os.Lchown(name, uid, gid)
				}
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // Badger may delete a file during the walk
			return nil
		}
		return err
	}
	for _, ours := range []string{IdentityFile, BadgerDir, BallastFile, HistoryDir} {
		err = errors.Join(err, filepath.WalkDir(filepath.Join(dir, ours), give))
	}
	return err
}

func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("persistence: sync the directory: %w", err)
	}
	return errors.Join(f.Sync(), f.Close())
}

// SyncAll syncs every file and directory under dir.
func SyncAll(dir string) error {
	return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}
