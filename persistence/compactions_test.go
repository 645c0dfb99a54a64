package persistence

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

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
	t.Parallel()
	cfg := testConfig(t)
	cfg.NoSync = true
	cfg.Fatal = func(error) {}
	s := openStore(t, cfg)
	storeUsers(t, s, filesGroup)
	closeStore(t, s)
	cfg.faults.options = func(o *badger.Options) { o.NumLevelZeroTables = 1 }
	s = openStore(t, cfg)
	eventually(t, "the first level is compacted", func() bool { return s.db.Levels()[0].NumTables == 0 })
	closeStore(t, s)

	cfg.faults.options = filterLog(func(format string) bool { return format != logFlatten })
	s = openStore(t, cfg)
	s.flatten()
	if err := s.failure(); !errors.Is(err, errBadgerChanged) {
		t.Errorf("the store's failure is %v, want %v", err, errBadgerChanged)
	}
	wantRefusedCommit(t, s)
}

// A compaction that fails before it changes the manifest must not hold up the next one, or the store's end.
func TestFailedCompactionLetsTheNextOneBegin(t *testing.T) {
	cfg := testConfig(t)
	cfg.NoSync = true
	cfg.Fatal = func(error) {}
	s := openStore(t, cfg)
	storeUsers(t, s, filesGroup)
	closeStore(t, s)

	dir, away := s.badgerDir(), filepath.Join(cfg.Dir, "away")
	opened, moved := make(chan struct{}), make(chan error, 1)
	var tables atomic.Int32
	cfg.faults.options = func(o *badger.Options) {
		o.NumLevelZeroTables = 1
		filterLog(func(format string) bool {
			if format == logTable && tables.Add(1) == 1 {
				<-opened
				moved <- os.Rename(dir, away) // Badger fails to sync the directory
			}
			return true
		})(o)
	}
	s = openStore(t, cfg)
	close(opened)
	if err := receive(t, moved); err != nil {
		t.Fatal(err)
	}
	receive(t, s.broken)
	eventually(t, "no compaction is active", func() bool { return activeCompaction.Load() == nil })
	if err := os.Rename(away, dir); err != nil {
		t.Fatal(err)
	}
}

// The log is the only copy of its commits until the name of its table is on the disk.
func TestLogStaysUntilTheNameOfItsTableIsSynced(t *testing.T) {
	var failing atomic.Bool // and so no parallel test: the error would reach stores with a table of the same id
	cfg := testConfig(t)
	cfg.Fatal = func(error) {}
	cfg.faults.syncDir = func(dir string) error {
		if failing.Load() {
			return errDisk
		}
		return syncDir(dir)
	}
	s := openStore(t, cfg)
	commit(t, s, commitOf(user(contoso, 1), 1, presence.Busy))
	failing.Store(true)
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }() // moves the log into a table
	select {
	case <-s.broken:
	case err := <-closed:
		t.Fatalf("the store was closed with %v, and its directory was not synced", err)
	case <-time.After(maxWait):
		t.Fatal("the store neither fails nor closes")
	}
	if !there(s.log.name(1)) {
		t.Error("the log was deleted")
	}
	failing.Store(false)
	if err := receive(t, closed); !errors.Is(err, ErrFailed) {
		t.Errorf("the store was closed with %v, want %v", err, ErrFailed)
	}
}

// A program may have a Badger database of its own beside a store.
func TestOtherDatabaseCompactsBesideAStore(t *testing.T) {
	openStore(t, testConfig(t))
	options := badger.DefaultOptions(t.TempDir()).WithLogger(nil).WithMemTableSize(8 << 20).WithValueLogFileSize(1 << 20)
	db, err := badger.Open(options.WithCompactL0OnClose(true))
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(txn *badger.Txn) error { return txn.Set([]byte("key"), []byte("value")) })
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = badger.Open(options); err != nil {
		t.Fatal(err)
	}
	if tables := db.Tables(); len(tables) != 1 || tables[0].Level == 0 {
		t.Errorf("the tables were not compacted: %+v", tables)
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
}
