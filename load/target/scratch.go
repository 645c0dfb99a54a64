package target

import (
	"errors"
	"os"
	"path/filepath"
)

// Scratch is a temporary directory for the nodes of a test. It is locked while the
// test lives; one whose test has died without removing it is removed by the next.
type Scratch struct {
	Dir  string
	lock *os.File
}

const (
	scratchName = "rollcall-loadtest-"
	lockName    = "running"
)

// NewScratch makes a directory, below that for temporary files.
func NewScratch() (*Scratch, error) {
	left, err := filepath.Glob(filepath.Join(os.TempDir(), scratchName+"*", lockName))
	if err != nil {
		return nil, err
	}
	for _, name := range left {
		if lock, err := locked(name, 0); err == nil {
			_ = os.RemoveAll(filepath.Dir(name)) // the next test tries again
			_ = lock.Close()                     // nobody else can want it
		}
	}
	s := &Scratch{}
	if s.Dir, err = os.MkdirTemp("", scratchName); err != nil {
		return nil, err
	}
	name := filepath.Join(s.Dir, lockName)
	if s.lock, err = locked(name+".new", os.O_CREATE); err == nil {
		err = os.Rename(name+".new", name) // others see it locked, or not at all
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.Dir))
	}
	return s, nil
}

// Close removes the directory, or with keep leaves what is in it for good.
func (s *Scratch) Close(keep bool) error {
	remove := s.Dir
	if keep {
		remove = filepath.Join(s.Dir, lockName)
	}
	err := errors.Join(os.RemoveAll(remove), s.lock.Close())
	_ = os.Remove(s.Dir) // where there is nothing to keep
	return err
}
