package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/testkit"
	"rollcall/persistence/internal/datadir"
	"rollcall/presence"
)

// Each commit is answered only after the log file that holds it was synced, including the first commit in a new log.
func TestTheLogThatHasTheCommitIsSynced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var synced atomic.Pointer[[]byte]
	logs := map[string]bool{}
	cfg := testConfig(t)
	cfg.faults.Tune = func(o *badger.Options) { o.Logger = nil } // the sync depends on no log line
	cfg.faults.SyncLog = func(f *os.File) error {
		content, err := os.ReadFile(f.Name())
		logs[f.Name()] = true
		synced.Store(&content)
		return errors.Join(err, datadir.SyncData(f))
	}
	s := openStore(t, cfg)
	const size = 400 << 10
	for i := range 5 * imageTable / size / 2 {
		mark := fmt.Sprintf("commit number %d.", i)
		c := commitOf(user(contoso, i), 1, presence.Busy)
		c.State.Location.PlaceID, c.Feed = strings.Repeat("x", size)+mark, nil
		commit(t, s, c)
		if !bytes.Contains(*synced.Load(), []byte(mark)) {
			t.Fatalf("commit %d was answered, and is not in the log that was synced last", i)
		}
	}
	closeStore(t, s)
	if len(logs) < 3 {
		t.Errorf("%d logs were synced, want three or more", len(logs))
	}
}

func TestNoCommitIsAcknowledgedInADeletedLog(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.Fatal = func(error) {}
	s := openStore(t, cfg)
	commit(t, s, commitOf(user(contoso, 1), 1, presence.Away))
	if err := os.Remove(filepath.Join(cfg.Dir, datadir.BadgerDir, "00001.mem")); err != nil {
		t.Fatal(err)
	}
	wantRefusedCommit(t, s)
}

func TestACommitIsNeitherReadNorAnsweredBeforeItsSync(t *testing.T) {
	t.Parallel()
	var hold atomic.Bool
	syncing, outcome := make(chan struct{}), make(chan error, 1)
	cfg := testConfig(t)
	cfg.Fatal = func(error) {}
	cfg.faults.SyncLog = func(f *os.File) error {
		if !hold.Swap(false) {
			return datadir.SyncData(f)
		}
		close(syncing)
		return <-outcome
	}
	s := openStore(t, cfg)
	alice := user(contoso, 1)
	commit(t, s, commitOf(alice, 1, presence.Away))
	hold.Store(true)
	done := make(chan error, 1)
	s.Commit(commitOf(alice, 2, presence.Busy), func(err error) { done <- err })
	receive(t, syncing)
	if got := load(t, s, alice); got.Version != 1 {
		t.Errorf("version %d is read before its sync has ended", got.Version)
	}
	outcome <- errDisk
	if err := receive(t, done); !errors.Is(err, ErrFailed) || !errors.Is(err, errDisk) {
		t.Errorf("a commit whose sync has failed was answered %v", err)
	}
	if s.Writable() {
		t.Error("the store goes on after a failed sync")
	}
}

// The beginning of the feed is written at the first opening, outside the writer.
func TestNewStoreSyncsItsLogUnlessNoSyncIsSet(t *testing.T) {
	t.Parallel()
	for noSync, want := range map[bool]int32{false: 1, true: 0} {
		var syncs atomic.Int32
		cfg := testConfig(t)
		cfg.NoSync = noSync
		cfg.faults.SyncLog = func(f *os.File) error {
			syncs.Add(1)
			return datadir.SyncData(f)
		}
		s := openStore(t, cfg)
		if got := syncs.Load(); got != want {
			t.Errorf("NoSync %v: %d syncs at the opening, want %d", noSync, got, want)
		}
		closeStore(t, s)
	}
}
