package persistence

import (
	"testing"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
)

// spoil changes the store behind its back.
func (s *Store) spoil(change func(*badger.Txn) error) error {
	err := s.db.Badger.Update(change)
	s.db.Publish()
	return err
}

// A commit is on its way to a slow disk: reads show what was there before it, and
// do not wait.
func TestReadsDoNotWaitForTheCommitUnderWay(t *testing.T) {
	t.Parallel()
	stored, release := make(chan struct{}), make(chan struct{})
	cfg := testConfig(t)
	first := true
	cfg.faults.Commit = func(txn *badger.Txn) error {
		err := txn.Commit()
		if !first {
			stored <- struct{}{}
			<-release
		}
		first = false
		return err
	}
	s := openStore(t, cfg)
	alice := user(contoso, 1)
	commit(t, s, commitOf(alice, 1, presence.Away))
	done := make(chan error, 1)
	s.Commit(commitOf(alice, 2, presence.Busy), func(err error) { done <- err })
	receive(t, stored)
	if got := load(t, s, alice); got.Version != 1 {
		t.Errorf("version %d is read before its commit has ended", got.Version)
	}
	close(release)
	if err := receive(t, done); err != nil {
		t.Fatal(err)
	}
	if got := load(t, s, alice); got.Version != 2 {
		t.Errorf("version %d is read after the commit of version 2", got.Version)
	}
}
