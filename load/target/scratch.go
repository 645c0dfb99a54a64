package target

import (
	"errors"
	"os"
	"path/filepath"
)

// Scratch is a temporary directory for a test's nodes. It is locked while the test runs, so that the next test can
// recognise and remove a directory left by a crash.
type Scratch struct {
	Dir  string
	lock *os.File
}

const (
	scratchName = "rollcall-loadtest-"
	lockName    = "running"
)

// NewScratch removes abandoned scratch directories and creates a new one in os.TempDir.
func NewScratch() (*Scratch, error) {
	left, err := filepath.Glob(filepath.Join(os.TempDir(), scratchName+"*", lockName))
	if err != nil {
		return nil, err
	}
	for _, name := range left {
		if lock, err := locked(name, 0); err == nil {
			_ = os.RemoveAll(filepath.Dir(name)) // on failure, the next test tries again
			_ = lock.Close()
		}
	}
	s := &Scratch{}
	if s.Dir, err = os.MkdirTemp("", scratchName); err != nil {
		return nil, err
	}
	name := filepath.Join(s.Dir, lockName)
	if s.lock, err = locked(name+".new", os.O_CREATE); err == nil {
		err = os.Rename(name+".new", name) // so that other tests never see the file unlocked
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.Dir))
	}
	return s, nil
}

// Close removes the directory. If keep is true, it leaves the contents, and later tests will not remove them.
func (s *Scratch) Close(keep bool) error {
	remove := s.Dir
	if keep {
		remove = filepath.Join(s.Dir, lockName)
	}
	err := errors.Join(os.RemoveAll(remove), s.lock.Close())
	_ = os.Remove(s.Dir) // succeeds only if the directory is empty
	return err
}
