package database

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
	"go.uber.org/goleak"

	"rollcall/persistence/datadir"
	"rollcall/test/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testDB opens the database in dir, creating it if needed. tune may be nil.
func testDB(t *testing.T, dir string, tune func(*badger.Options)) *DB {
	t.Helper()
	cfg := Config{Dir: dir, NoSync: true, Log: slog.New(slog.DiscardHandler), Failure: datadir.NewFailure(func(error) {})}
	cfg.MemTable, cfg.Tune = 4<<20, tune
	d, err := Open(cfg, datadir.Identity{Format: datadir.FormatVersion, Node: 1, State: datadir.StateMaking})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// debugHook calls a function before it passes on each of Badger's debug lines.
type debugHook struct {
	badger.Logger
	before func(format string)
}

func (h debugHook) Debugf(format string, args ...any) {
	h.before(format)
	h.Logger.Debugf(format, args...)
}

// A compaction that fails before it changes the manifest must not block the next compaction, or Close.
func TestFailedCompactionLetsTheNextOneBegin(t *testing.T) {
	data := t.TempDir()
	if err := testDB(t, data, nil).Close(); err != nil { // leaves one table
		t.Fatal(err)
	}
	dir, away := filepath.Join(data, datadir.BadgerDir), filepath.Join(data, "away")
	opened, moved := make(chan struct{}), make(chan error, 1)
	var once sync.Once
	d := testDB(t, data, func(o *badger.Options) {
		o.NumLevelZeroTables = 1
		o.Logger = debugHook{o.Logger, func(format string) {
			if format == LogTable {
				once.Do(func() {
					<-opened
					moved <- os.Rename(dir, away) // makes Badger fail to sync the directory
				})
			}
		}}
	})
	close(opened)
	testkit.Eventually(t, "the store has failed and no compaction is active", func() bool {
		return d.cfg.Failure.Err() != nil && activeCompaction.Load() == nil
	})
	if err := errors.Join(<-moved, os.Rename(away, dir)); err != nil {
		t.Fatal(err)
	}
	_ = d.Close() // the store has failed
}

// After a crash, Badger deletes a log without commits before it creates the next one.
func TestCrashWhileBadgerOpensIsNoDamage(t *testing.T) {
	for name, tc := range map[string]struct {
		commit bool
		want   error
	}{"a log without commits": {false, nil}, "a log with a commit": {true, datadir.ErrDamaged}} {
		t.Run(name, func(t *testing.T) {
			data, crashed, crashedAgain := t.TempDir(), t.TempDir(), t.TempDir()
			first := testDB(t, data, nil)
			testkit.Must(t, first.Close())
			running, err := Open(first.cfg, first.id)
			testkit.Must(t, err)
			if tc.commit {
				testkit.Must(t, running.Badger.Update(func(txn *badger.Txn) error { return txn.Set([]byte("key"), nil) }))
			}
			testkit.Must(t, os.CopyFS(crashed, os.DirFS(data)))
			cfg, id := running.cfg, running.id
			testkit.Must(t, running.Close())

			cfg.Dir = crashed
			cfg.Tune = func(*badger.Options) { testkit.Must(t, os.CopyFS(crashedAgain, os.DirFS(crashed))) }
			again, err := Open(cfg, id)
			testkit.Must(t, err)
			testkit.Must(t, again.Close())

			_, logs, err := logFiles(filepath.Join(crashedAgain, datadir.BadgerDir))
			testkit.Must(t, err)
			testkit.Must(t, os.Remove(logs[0]))
			cfg.Dir = crashedAgain
			id, err = datadir.Identify(crashedAgain, time.Now(), nil)
			testkit.Must(t, err)
			if err := Examine(cfg, id); !errors.Is(err, tc.want) {
				t.Errorf("without the log: got %v, want %v", err, tc.want)
			}
		})
	}
}

// A program may use a Badger database of its own in the same process as a store.
func TestManifestHookIgnoresOtherDatabases(t *testing.T) {
	own := testDB(t, t.TempDir(), nil)
	defer func() { _ = own.Close() }() // it only has to be open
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

// Parsing any bytes as a log must stay within their bounds.
func FuzzLog(f *testing.F) {
	f.Add(make([]byte, 40), 0)
	f.Add(append(make([]byte, logHeader), 0x40, 0, 9, 1, 0, 'k', 0, 0, 0, 0, 0, 0, 0, 1, 'v'), 3)
	f.Fuzz(func(t *testing.T, b []byte, n int) {
		if len(b) < logHeader {
			return
		}
		end, at, version := walkLog(b, func(logRecord) {})
		if end > at || at > len(b) || end < logHeader {
			t.Fatalf("ends at %d, %d of %d", end, at, len(b))
		}
		if ends, first := laterEnds(b, at); ends > 0 && (first < at || first >= len(b)) {
			t.Fatalf("a later end at %d", first)
		}
		flippedEnd(b[at:], version)
	})
}
