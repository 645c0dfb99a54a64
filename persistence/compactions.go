package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
)

// Badger's log lines during a compaction: before it makes a table, with the number
// of its keys, and when it has begun all of them. The compacting goroutine logs
// them, and goes on when the logger returns.
const (
	logTable     = "[%d] LOG Compact. Added %d keys. Skipped %d keys. Iteration took: %v"
	logAllTables = "Discard stats: %v"
)

// tableTime is how long a new table may take to come to the disk.
const tableTime = time.Minute

// compactionGuard keeps compactions from losing tables. Badger makes each new one in a
// goroutine that ends with "defer inflightBuilders.Done(err)", where err is still
// nil: a table that could not be made, because the process had no file left or
// the disk failed, is left out, the compaction counts as a success, and the old
// tables are deleted with all that was in them.
//
// So the witness, to whom Badger's log goes, lets a compaction pass the point
// where it has begun all its tables only when all of them are whole on the disk.
// If one does not come the store has failed, and this compaction never goes on:
// the manifest still names the old tables, and the next start has everything.
//
// A table whose last write alone has failed looks whole: it is in memory. The kernel
// tells of such errors whoever has had a file of that file system open since before.
type compactionGuard struct {
	store *Store
	dir   string
	disk  atomic.Pointer[os.File] // open since before the first compaction
	held  atomic.Int64            // ns for which it has held compactions up
	done  atomic.Int64            // of them

	mu     sync.Mutex
	making []*making

	looking sync.Mutex
	known   map[uint64]bool // tables that were looked at, by id
	newest  uint64          // version in the tables that came from the log
	ready   atomic.Bool     // known has all from before the first compaction
}

// making is a table that a compaction makes.
type making struct {
	keys uint32
	made bool
}

func newCompactionGuard(s *Store) *compactionGuard {
	return &compactionGuard{store: s, dir: filepath.Join(s.cfg.Dir, badgerDir), known: make(map[uint64]bool)}
}

func (w *compactionGuard) hear(format string, args []any) {
	if format != logTable && format != logAllTables { // as the four lines of each commit
		return
	}
	heard := time.Now()
	defer func() { w.held.Add(int64(time.Since(heard))) }()
	switch {
	case format == logTable && len(args) > 1:
		if keys, ok := args[1].(uint64); ok && keys > 0 {
			w.begin(uint32(keys))
		}
	case format == logAllTables:
		w.finish()
		w.done.Add(1)
	}
}

// begin notes a table that is about to be made, when there is a file for it.
func (w *compactionGuard) begin(keys uint32) {
	w.until(w.room)
	w.mu.Lock()
	w.making = append(w.making, &making{keys: keys})
	w.mu.Unlock()
	if w.store.cfg.faults.making != nil {
		w.store.cfg.faults.making()
	}
}

// room looks at the tables that were there before the first compaction, and later
// only whether there is a file.
func (w *compactionGuard) room() error {
	if !w.ready.Load() {
		if err := w.look(); err != nil {
			return err
		}
	}
	f, err := os.Open(w.dir)
	if err != nil || w.disk.CompareAndSwap(nil, f) {
		return err
	}
	return f.Close()
}

// synced tells whether all that was written since the last time is on the disk.
func (w *compactionGuard) synced() error {
	if w.store.cfg.faults.sync != nil {
		return w.store.cfg.faults.sync()
	}
	return syncfs(w.disk.Load())
}

// ofDisk tells an error of the disk from that of a system which cannot be asked, as
// where a container may not.
func ofDisk(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// close is called when no compaction is left.
func (w *compactionGuard) close() {
	if f := w.disk.Swap(nil); f != nil {
		_ = f.Close() // only read
	}
}

// finish returns when every table that was begun before is there.
func (w *compactionGuard) finish() {
	w.mu.Lock()
	begun := slices.Clone(w.making)
	w.mu.Unlock()
	w.until(func() error {
		if err := w.look(); err != nil {
			return err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, m := range begun {
			if !m.made {
				return fmt.Errorf("a table of %d keys was not made", m.keys)
			}
		}
		return nil
	})
	if len(begun) == 0 || w.store.cfg.NoSync {
		return
	}
	if err := w.synced(); ofDisk(err) {
		w.stop(fmt.Errorf("the disk has not taken a table: %w", err))
	}
}

// stop ends the store, and the compaction where it is.
func (w *compactionGuard) stop(why error) {
	_ = w.store.fail(fmt.Errorf("a compaction was stopped: %w", why)) // the error went to Fatal
	select {}
}

// until tries until it succeeds. A machine that stands still does not count.
func (w *compactionGuard) until(try func() error) {
	most := tableTime
	if w.store.cfg.faults.made > 0 {
		most = w.store.cfg.faults.made
	}
	var err error
	for waited, rest := time.Duration(0), time.Millisecond; waited < most; waited += rest {
		if err = try(); err == nil {
			return
		}
		<-time.After(rest)
		rest = min(2*rest, 50*time.Millisecond)
	}
	w.stop(err)
}

// look finds out where the tables that are new in the directory come from.
func (w *compactionGuard) look() error {
	w.looking.Lock()
	defer w.looking.Unlock()
	ids, err := tableFiles(w.dir)
	if err != nil {
		return err
	}
	slices.Sort(ids) // whatever a table was made of is older
	for _, id := range ids {
		if w.known[id] {
			continue
		}
		if err := w.place(id); err != nil {
			return err
		}
	}
	w.ready.Store(true)
	for id := range w.known {
		if _, there := slices.BinarySearch(ids, id); !there {
			delete(w.known, id)
		}
	}
	return nil
}

// place tells a table that came from the log, whose versions are newer than all
// before, from one that a compaction has made of others.
func (w *compactionGuard) place(id uint64) error {
	index, err := tableIndex(table.NewFilename(id, w.dir))
	if errors.Is(err, errUnfinished) || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if w.ready.Load() && index.MaxVersion() <= w.newest {
		w.made(index.KeyCount())
	}
	w.newest = max(w.newest, index.MaxVersion())
	w.known[id] = true
	return nil
}

// made notes that a table with so many keys is there.
func (w *compactionGuard) made(keys uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.making, func(m *making) bool { return m.keys == keys }); i >= 0 {
		w.making[i].made = true
		w.making = slices.Delete(w.making, i, i+1)
	}
}

// errUnfinished is the state of a table that is being written.
var errUnfinished = errors.New("the table is not whole")

// tableIndex reads the last part of a table to be written, its index.
func tableIndex(name string) (*fb.TableIndex, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	// Behind the index are its length, its checksum, and the length of that.
	size, tail := info.Size(), int64(0)
	for range 2 {
		tail += 4
		var length [4]byte
		if size < tail {
			return nil, errUnfinished
		}
		if _, err := f.ReadAt(length[:], size-tail); err != nil {
			return nil, err
		}
		tail += int64(binary.BigEndian.Uint32(length[:]))
	}
	if tail == 8 || tail > size {
		return nil, errUnfinished
	}
	b := make([]byte, tail)
	if _, err := f.ReadAt(b, size-tail); err != nil {
		return nil, err
	}
	index, err := checkIndex(b)
	if err != nil {
		return nil, errUnfinished
	}
	return fb.GetRootAsTableIndex(index, 0), nil
}
