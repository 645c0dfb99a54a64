package badgerdb

import (
	"cmp"
	"errors"
	"time"

	"rollcall/internal/pause"
	"rollcall/persistence/internal/datadir"
)

// LogFlatten is what Badger says in Flatten before each compaction, from the
// goroutine that called it.
const LogFlatten = "Attempting to compact with %+v\n"

const (
	reclaimRest = time.Minute // between two compactions that free something
	reclaimMost = time.Hour   // and when there is little to be freed
)

// Reclaim gives the disk back what was deleted, while its space is low. To Badger
// a deletion is one entry more; the space comes back when a compaction meets both,
// and those begin by themselves only where much is written.
func (d *DB) Reclaim(pad func(bytes int64) error) {
	first := cmp.Or(d.cfg.Reclaim, reclaimRest)
	for rest := first; pause.For(d.cfg.Closing, rest) == nil; {
		if !d.cfg.Guard.Low() || !d.compactionFits() {
			rest = first
			continue
		}
		before := d.tableBytes()
		d.compact(pad)
		freed := before - d.tableBytes()
		d.cfg.Log.Info("the store was compacted, for space is low", "before", before, "freed", freed)
		if rest *= 2; freed >= before/100 {
			rest = first
		}
		rest = min(rest, reclaimMost)
	}
}

// compact moves the log into tables and those together. It ends early when the
// store closes, has failed, or there is space again.
func (d *DB) compact(pad func(bytes int64) error) {
	ended := make(chan struct{})
	go func() { // with the store; after a failure perhaps with the process
		defer close(ended)
		defer d.cfg.Panics.All("a compaction")
		d.Flatten(pad)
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

// errEnough ends a Flatten between two compactions.
var errEnough = errors.New("the compaction is not needed any more")

// Flatten has pad fill the write-ahead log, waits until the log has become a table, and then compacts the tables.
func (d *DB) Flatten(pad func(bytes int64) error) {
	defer func() {
		v := recover()
		if err, ok := v.(error); v != nil && !(ok && errors.Is(err, errEnough)) {
			panic(v)
		}
	}()
	if pad(d.cfg.MemTableSize()) != nil {
		return
	}
	for _, logs, err := logFiles(d.dir); err != nil || len(logs) > 1; _, logs, err = logFiles(d.dir) {
		select {
		case <-d.cfg.Closing.Done():
			return
		case <-d.cfg.Failure.Done():
			return
		case <-time.After(10 * time.Millisecond): // the full log is on its way into a table
		}
	}
	_ = d.Badger.Flatten(1) // a failed compaction has ended the store
}

// mayFlatten is asked before each compaction of Flatten.
func (d *DB) mayFlatten() {
	if d.cfg.Closing.Err() != nil || d.cfg.Failure.Err() != nil || !d.cfg.Guard.Low() || !d.compactionFits() {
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

// compactionFits tells whether the disk can take new tables beside the old ones:
// those of the first level and all of the next below it that has any.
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
