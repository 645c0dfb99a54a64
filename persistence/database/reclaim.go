package database

import (
	"cmp"
	"errors"
	"time"

	"rollcall/internal/pause"
	"rollcall/persistence/datadir"
)

// LogFlatten is the line that Badger's Flatten logs before each compaction, on its caller's goroutine.
const LogFlatten = "Attempting to compact with %+v\n"

const (
	reclaimRest = time.Minute // pause after a compaction that freed space
	reclaimMost = time.Hour   // longest pause; it doubles each time that little was freed
)

// Reclaim compacts the database while disk space is low, until the store closes. In Badger a deletion frees space only
// in a compaction, and compactions start on their own only after many writes. pad(n) must write n bytes of filler.
func (d *DB) Reclaim(pad func(bytes int64) error) {
	first := cmp.Or(d.cfg.Reclaim, reclaimRest)
	for rest := first; pause.For(d.cfg.Closing, rest) == nil; {
		if !d.cfg.Guard.Low() || !d.compactionFits() {
			rest = first
			continue
		}
		before := d.tableBytes()
		d.compact(func() { d.Flatten(pad) })
		freed := before - d.tableBytes()
		d.cfg.Log.Info("the store was compacted because disk space is low", "before", before, "freed", freed)
		if rest *= 2; freed >= before/100 {
			rest = first
		}
		rest = min(rest, reclaimMost)
	}
}

// compact calls flatten and waits for it, but at most for closeTime once the store has failed.
func (d *DB) compact(flatten func()) {
	ended := make(chan struct{})
	go func() { // after a failure this goroutine may outlive the store
		defer close(ended)
		defer d.cfg.Panics.All("a compaction")
		flatten()
	}()
	select {
	case <-ended:
	case <-d.cfg.Failure.Done():
		select {
		case <-ended:
		case <-time.After(closeTime):
		}
	}
}

// errEnough is the panic value that stops Badger's Flatten between two compactions.
var errEnough = errors.New("the compaction is not needed any more")

// Flatten fills the write-ahead log by calling pad, waits until the log has become a table, and compacts the tables.
func (d *DB) Flatten(pad func(bytes int64) error) {
	if pad(d.cfg.MemTableSize()) != nil {
		return
	}
	for _, logs, err := logFiles(d.dir); err != nil || len(logs) > 1; _, logs, err = logFiles(d.dir) {
		select {
		case <-d.cfg.Closing.Done():
			return
		case <-d.cfg.Failure.Done():
			return
		case <-time.After(10 * time.Millisecond): // Badger is still converting the full log into a table
		}
	}
	d.flattenWhile(func() bool { return d.cfg.Guard.Low() && d.compactionFits() })
}

// flattenWhile compacts the tables into one level, as long as wanted returns true before each compaction.
func (d *DB) flattenWhile(wanted func() bool) { d.flatten(flattenToCompact, wanted) }

// flattenPurpose says why Badger's Flatten is called.
type flattenPurpose uint8

const (
	flattenToCompact flattenPurpose = iota
	flattenToRest
)

func (d *DB) flatten(purpose flattenPurpose, wanted func() bool) {
	d.flattensWaiting.Add(1)
	d.flattening.Lock()
	defer d.flattening.Unlock()
	d.flattensWaiting.Add(-1)
	defer func() {
		v := recover()
		if err, ok := v.(error); v != nil && !(ok && errors.Is(err, errEnough)) {
			panic(v)
		}
	}()
	d.flattenPurpose = purpose
	d.flattenWanted = wanted
	_ = d.Badger.Flatten(1) // if a compaction fails, logger has already failed the store
}

// mayFlatten runs before each compaction of Flatten. If the store is closing or has failed, or another compaction is
// not needed or would not fit on the disk, it stops Flatten by panicking with errEnough.
func (d *DB) mayFlatten() {
	if d.cfg.Closing.Err() != nil || d.cfg.Failure.Err() != nil || !d.flattenWanted() {
		panic(errEnough)
	}
	d.compactions.flattenAllowed.Store(true)
}

func (d *DB) tableBytes() (n int64) {
	for _, l := range d.Badger.Levels() {
		n += l.Size
	}
	return n
}

// compactionFits reports whether the disk has room for a second copy of the tables in level 0 and the base level.
func (d *DB) compactionFits() bool {
	free, _, err := d.cfg.Guard.Statfs(d.cfg.Dir)
	need := datadir.ScarceFree + 3*d.cfg.MemTableSize()
	for _, l := range d.Badger.Levels() {
		if l.Level == 0 || l.IsBaseLevel {
			need += l.Size
		}
	}
	return err == nil && free >= uint64(need)
}
