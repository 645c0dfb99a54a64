package persistence

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/testkit"
	"rollcall/persistence/internal/datadir"
	"rollcall/presence"
)

// A store that an error has ended opens again with everything that was
// acknowledged, whether Badger could move its log into tables or not.
func TestFailedStoreOpensAgainWithEverything(t *testing.T) {
	t.Parallel()
	const before = 99
	cfg := testConfig(t)
	cfg.Fatal = func(error) {}
	broken := cfg
	n := 0
	broken.faults.Commit = func(txn *badger.Txn) error {
		if n++; n > before {
			return errDisk
		}
		return txn.Commit()
	}
	s := openStore(t, broken)
	for i := range before {
		commit(t, s, commitOf(user(contoso, i), presence.Version(i+1), presence.Busy))
	}
	err := await(t, func(done func(error)) {
		s.Commit(commitOf(user(contoso, before), before+1, presence.Busy), done)
	})
	if !errors.Is(err, ErrFailed) {
		t.Fatalf("the commit was answered %v, want ErrFailed", err)
	}
	if err := s.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("closed with %v, want ErrFailed", err)
	}
	s = openStore(t, cfg)
	for i := range before {
		if got := load(t, s, user(contoso, i)); got.Version != presence.Version(i+1) {
			t.Fatalf("user %d has version %d", i, got.Version)
		}
	}
}

// After a failure, the first release closed Badger, which removes the log, but kept the directory marked as open. Such
// a directory must open, whereas one that is in use and has lost its log must not.
func TestMissingLogIsDamageOnlyInADirectoryInUse(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	s := openStore(t, cfg)
	commit(t, s, commitOf(user(contoso, 1), 1, presence.Busy))
	lost := copyDir(t, cfg.Dir)
	closeStore(t, s)
	edit(t, filepath.Join(cfg.Dir, datadir.IdentityFile), rewritten(func(id *datadir.Identity) { id.State = datadir.StateFirst }))
	if err := os.Truncate(imageFile(t, cfg.Dir, "badger/*.vlog"), 1<<20); err != nil { // Badger cuts it last
		t.Fatal(err)
	}
	if s = openStore(t, cfg); !load(t, s, user(contoso, 1)).Found {
		t.Error("the commit is lost")
	}
	if err := os.Remove(imageFile(t, lost, "badger/*.mem")); err != nil {
		t.Fatal(err)
	}
	cfg.Dir = lost
	if _, err := Open(cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("without its log it answered %v, want ErrDamaged", err)
	}
}

// limitFiles allows the process only more further open files, until the test ends or raise is called.
func limitFiles(t *testing.T, more uint64) (raise func()) {
	t.Helper()
	var was syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(os.DevNull) // gets the lowest number that is free
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // only its number counts
	raise = func() {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(raise)
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: uint64(f.Fd()) + more, Max: was.Max}); err != nil {
		t.Fatal(err)
	}
	return raise
}

// If Open runs out of file descriptors at any step, it must not report the store as damaged.
func TestFileLimitIsNotReportedAsDamage(t *testing.T) {
	testkit.Slow(t)
	dir := copyDir(t, crashedImage(t))
	before := contents(t, dir)
	for more := uint64(2); ; more++ {
		raise := limitFiles(t, more)
		s, err := Open(imageConfig(dir))
		raise()
		if err == nil {
			t.Logf("it opens with %d files", more)
			closeStore(t, s)
			return
		}
		if !errors.Is(err, ErrAccess) || !strings.Contains(err.Error(), "LimitNOFILE") || strings.Contains(err.Error(), "--reset-data") {
			t.Fatalf("with %d files: %v", more, err)
		}
		if more < 3 && !same(before, contents(t, dir)) {
			t.Fatalf("with %d files the directory was changed", more)
		}
	}
}
