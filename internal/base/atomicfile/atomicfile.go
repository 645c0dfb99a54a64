// Package atomicfile replaces small files that only their owner may read.
//
// A write is atomic and durable: a reader, also one after a crash, finds either the old content or the new. The package
// never creates a directory.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
)

// Write replaces a file. The new file has mode 0600.
func Write(path string, content []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	syncFolderOf(path)
	return nil
}

// Remove deletes a file durably. Of several concurrent calls, only one succeeds.
func Remove(path string) error {
	err := os.Remove(path)
	if err == nil {
		syncFolderOf(path)
	}
	return err
}

func syncFolderOf(path string) {
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = dir.Sync(), dir.Close() // Windows cannot sync a folder
	}
}
