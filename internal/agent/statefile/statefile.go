// Package statefile reads and writes the agent's JSON files, which only their owner may read.
//
// A write is atomic and durable: a reader, also one after a crash, finds either the old content or the new.
package statefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// ErrDamaged means that a file does not hold what Write wrote.
var ErrDamaged = errors.New("is damaged")

// Read decodes a file into value. Its errors never quote the file, which may hold a secret.
func Read(path string, value any) error {
	text, err := os.ReadFile(path)
	if err == nil && json.Unmarshal(text, value) != nil {
		return fmt.Errorf("%s %w", path, ErrDamaged)
	}
	return err
}

// Write replaces a file with the encoding of value. The new file has mode 0600.
func Write(path string, value any) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	if err = errors.Join(json.NewEncoder(f).Encode(value), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = dir.Sync(), dir.Close() // Windows cannot sync a folder
	}
	return nil
}
