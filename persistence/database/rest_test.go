package database

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"rollcall/test/testkit"
)

func compactorsRun() bool {
	stacks := make([]byte, 1<<20)
	return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "startCompact")
}

func TestCompactorsRestUntilALevelIsDue(t *testing.T) {
	d := testDB(t, t.TempDir(), func(o *badger.Options) { o.NumLevelZeroTables = 1 })
	var closing context.CancelFunc
	d.cfg.Closing, closing = context.WithCancel(t.Context())
	var resting sync.WaitGroup
	defer func() {
		closing()
		resting.Wait()
		testkit.Must(t, d.Close())
	}()
	if !compactorsRun() {
		t.Fatal("the test does not recognize the compactors")
	}
	resting.Go(d.RestCompactors)
	testkit.Eventually(t, "the compactors rest", func() bool { return !compactorsRun() })

	for i := range 60 { // more than a memtable holds
		testkit.Must(t, d.Set(badger.NewEntry(fmt.Append(nil, "key", i), make([]byte, 100<<10))))
	}
	testkit.Eventually(t, "the table is compacted", func() bool {
		tables := d.Badger.Tables()
		return len(tables) > 0 && tables[0].Level > 0
	})
	testkit.Must(t, d.cfg.Failure.Err())
}

func TestAFlattenEndsTheRest(t *testing.T) {
	d := testDB(t, t.TempDir(), nil)
	var closing context.CancelFunc
	d.cfg.Closing, closing = context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer func() {
		closing()
		running.Wait()
		testkit.Must(t, d.Close())
	}()
	running.Go(d.RestCompactors)
	testkit.Eventually(t, "the compactors rest", func() bool { return !compactorsRun() })

	running.Go(func() { d.flattenWhile(func() bool { return true }) })
	testkit.Eventually(t, "the compactors run again", compactorsRun)
}
