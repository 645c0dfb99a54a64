package target

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// The next test removes a killed test's directory, but not one that is in use or was kept for its log.
func TestScratchOfDeadTestsIsRemoved(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var all []*Scratch
	for range 3 {
		s, err := NewScratch()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	dead, kept, used := all[0], all[1], all[2]
	if err := os.WriteFile(filepath.Join(kept.Dir, "log"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(dead.lock.Close(), kept.Close(true)); err != nil { // exiting would release the lock too
		t.Fatal(err)
	}
	next, err := NewScratch()
	if err != nil {
		t.Fatal(err)
	}
	for s, there := range map[*Scratch]bool{dead: false, kept: true, used: true, next: true} {
		if _, err := os.Stat(s.Dir); errors.Is(err, fs.ErrNotExist) == there {
			t.Errorf("%s: %v, want it there: %v", s.Dir, err, there)
		}
	}
	if err := errors.Join(used.Close(false), next.Close(false)); err != nil {
		t.Error(err)
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) != 1 {
		t.Errorf("%d directories are left, want the one that was kept", len(left))
	}
}
