package persistence

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
)

// While very many users with full calendars wait for the disk, somebody else's change
// is in the next transaction, and one more of theirs is refused if it would take long.
func TestNobodyWaitsForFullCalendars(t *testing.T) {
	t.Parallel()
	const people = 60
	var slow atomic.Bool
	turns := make(chan struct{})
	cfg := testConfig(t)
	cfg.faults.largeWait = time.Nanosecond
	cfg.NoSync = true
	cfg.faults.Commit = func(txn *badger.Txn) error {
		if slow.Load() {
			<-turns
		}
		return txn.Commit()
	}
	s := openStore(t, cfg)
	for n := range people {
		commit(t, s, largeUser(n, 60<<10))
	}
	slow.Store(true)
	var waiting atomic.Int64
	change := func(n int) <-chan error {
		done := make(chan error, 1)
		waiting.Add(1)
		c := commitOf(user(contoso, n), versionAt(noon)+1, presence.Busy)
		s.Commit(c, func(err error) {
			waiting.Add(-1)
			done <- err
		})
		return done
	}
	change(0)
	turns <- struct{}{} // the writer has taken it
	for n := range people {
		change(n)
	}
	other := change(people)
	for range 2 { // what was taken before it came, and its own
		turns <- struct{}{}
	}
	if err := receive(t, other); err != nil || waiting.Load() < people/2 {
		t.Errorf("it was stored with %d others still waiting: %v", waiting.Load(), err)
	}
	if !s.Backlogged(user(contoso, 0)) || s.Backlogged(user(contoso, people)) {
		t.Error("who has a full calendar is to be refused, and nobody else")
	}
	slow.Store(false)
	close(turns)
}
