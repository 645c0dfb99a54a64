package persistence

import (
	"bytes"
	"errors"
	"path/filepath"
	"time"
)

// logFlatten is what Badger says in Flatten before each compaction, from the
// goroutine that called it.
const logFlatten = "Attempting to compact with %+v\n"

const (
	reclaimRest = time.Minute // between two compactions that free something
	reclaimMost = time.Hour   // and when there is little to be freed
)

// reclaim gives the disk back what was deleted, while its space is low. To Badger
// a deletion is one entry more; the space comes back when a compaction meets both,
// and those begin by themselves only where much is written.
func (s *Store) reclaim() {
	first := reclaimRest
	if s.cfg.faults.giving > 0 {
		first = s.cfg.faults.giving
	}
	for rest := first; ; {
		next := time.NewTimer(rest)
		select {
		case <-next.C:
		case <-s.stop:
			next.Stop()
			return
		}
		if !s.guard.low.Load() || !s.compactionFits() {
			rest = first
			continue
		}
		before := s.tableBytes()
		s.compact()
		freed := before - s.tableBytes()
		s.cfg.Log.Info("the store was compacted, for space is low", "before", before, "freed", freed)
		if rest *= 2; freed >= before/100 {
			rest = first
		}
		rest = min(rest, reclaimMost)
	}
}

// compact moves the log into tables and those together. It ends early when the
// store closes, has failed, or there is space again.
func (s *Store) compact() {
	ended := make(chan struct{})
	go func() { // with the store; after a failure perhaps with the process
		defer close(ended)
		defer s.panics.All("a compaction")
		s.flatten()
	}()
	select {
	case <-ended:
	case <-s.broken:
		select {
		case <-ended:
		case <-time.After(closeTime):
		}
	}
}

// errEnough ends a Flatten between two compactions.
var errEnough = errors.New("the compaction is not needed any more")

func (s *Store) flatten() {
	defer func() {
		v := recover()
		if err, ok := v.(error); v != nil && !(ok && errors.Is(err, errEnough)) {
			panic(v)
		}
	}()
	padded := make(chan error, 1)
	parts := int(s.cfg.memTable()/padSize) + 1
	s.writer.add(&write{step: padWrite(parts), done: func(err error) { padded <- err }})
	if <-padded != nil {
		return
	}
	for _, logs, err := logFiles(s.badgerDir()); err != nil || len(logs) > 1; _, logs, err = logFiles(s.badgerDir()) {
		select {
		case <-s.stop:
			return
		case <-s.broken:
			return
		case <-time.After(10 * time.Millisecond): // the full log is on its way into a table
		}
	}
	_ = s.db.Flatten(1) // a failed compaction has ended the store
}

func (s *Store) badgerDir() string { return filepath.Join(s.cfg.Dir, badgerDir) }

// mayFlatten is asked before each compaction of Flatten.
func (s *Store) mayFlatten() {
	if s.stopped() || s.failure() != nil || !s.guard.low.Load() || !s.compactionFits() {
		panic(errEnough)
	}
	s.compactions.flattenAllowed.Store(true)
}

func (s *Store) tableBytes() (n int64) {
	for _, l := range s.db.Levels() {
		n += l.Size
	}
	return n
}

// compactionFits tells whether the disk can take new tables beside the old ones:
// those of the first level and all of the next below it that has any.
func (s *Store) compactionFits() bool {
	free, _, err := s.cfg.faults.statfs(s.cfg.Dir)
	need := scarceFree + 3*s.cfg.memTable()
	for _, l := range s.db.Levels() {
		if l.Level == 0 || l.IsBaseLevel {
			need += l.Size
		}
	}
	return err == nil && free >= uint64(need)
}

// padWrite fills Badger's log, which moves into a table only when it is full, by
// writing one value again and again, and removes that.
type padWrite int

const padSize = 256 << 10

func (p padWrite) apply(b *batch, part int) (int, error) {
	if err := b.room(b.page.Room); err != nil { // each has a transaction of its own
		return part, err
	}
	if part == int(p) {
		return 0, b.txn.Delete(padKey())
	}
	b.page.Used += b.page.Room
	value := append(make([]byte, sumSize, sumSize+padSize), bytes.Repeat([]byte{'.'}, padSize)...)
	if err := b.txn.Set(padKey(), seal(padKey(), value)); err != nil {
		return part, err
	}
	return part + 1, errFull
}

func padKey() []byte { return append([]byte{byte(kindMeta)}, "pad"...) }
