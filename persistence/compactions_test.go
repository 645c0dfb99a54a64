package persistence

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/testkit"
	"rollcall/persistence/internal/badgerdb"
	"rollcall/persistence/internal/datadir"
	"rollcall/presence"
)

// filteredLog passes the info and debug lines for which pass returns true.
type filteredLog struct {
	badger.Logger
	pass func(format string) bool
}

func filterLog(pass func(format string) bool) func(*badger.Options) {
	return func(o *badger.Options) { o.Logger = filteredLog{Logger: o.Logger, pass: pass} }
}

func (l filteredLog) Infof(format string, args ...any) {
	if l.pass(format) {
		l.Logger.Infof(format, args...)
	}
}

func (l filteredLog) Debugf(format string, args ...any) {
	if l.pass(format) {
		l.Logger.Debugf(format, args...)
	}
}

func wantRefusedCommit(t *testing.T, s *Store) {
	t.Helper()
	err := await(t, func(done func(error)) { s.Commit(commitOf(user(contoso, 1), 1<<40, presence.Busy), done) })
	if !errors.Is(err, ErrFailed) {
		t.Fatalf("a commit was answered with %v, want %v", err, ErrFailed)
	}
}

// Without its log line nothing could stop Flatten from filling the disk.
func TestFlattenWithoutItsLogLineFailsTheStore(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cfg := testConfig(t)
	cfg.NoSync = true
	cfg.Fatal = func(error) {}
	s := openStore(t, cfg)
	storeUsers(t, s, filesGroup)
	closeStore(t, s)
	cfg.faults.Tune = func(o *badger.Options) { o.NumLevelZeroTables = 1 }
	s = openStore(t, cfg)
	testkit.Eventually(t, "the first level is compacted", func() bool { return s.db.Badger.Levels()[0].NumTables == 0 })
	closeStore(t, s)

	cfg.faults.Tune = filterLog(func(format string) bool { return format != badgerdb.LogFlatten })
	s = openStore(t, cfg)
	s.db.Flatten(s.writer.Pad)
	if err := s.failure.Err(); !errors.Is(err, badgerdb.ErrChanged) {
		t.Errorf("the store's failure is %v, want %v", err, badgerdb.ErrChanged)
	}
	wantRefusedCommit(t, s)
}

// The write-ahead log is the only durable copy of its commits until the directory entry of its table is synced.
func TestLogStaysUntilTheNameOfItsTableIsSynced(t *testing.T) {
	testkit.Slow(t)
	var failing atomic.Bool // and so no parallel test: the error would reach stores with a table of the same id
	cfg := testConfig(t)
	cfg.Fatal = func(error) {}
	cfg.faults.SyncDir = func(dir string) error {
		if failing.Load() {
			return errDisk
		}
		return datadir.SyncDir(dir)
	}
	s := openStore(t, cfg)
	commit(t, s, commitOf(user(contoso, 1), 1, presence.Busy))
	failing.Store(true)
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }() // moves the log into a table
	select {
	case <-s.failure.Done():
	case err := <-closed:
		t.Fatalf("the store was closed with %v, and its directory was not synced", err)
	case <-time.After(maxWait):
		t.Fatal("the store neither fails nor closes")
	}
	if !there(filepath.Join(cfg.Dir, datadir.BadgerDir, "00001.mem")) {
		t.Error("the log was deleted")
	}
	failing.Store(false)
	if err := receive(t, closed); !errors.Is(err, ErrFailed) {
		t.Errorf("the store was closed with %v, want %v", err, ErrFailed)
	}
}
