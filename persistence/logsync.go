package persistence

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
)

// logNewLog is Badger's line when it leaves a full log for a new one, ahead of the transaction that goes there.
const logNewLog = "Flushing memtable, mt.size=%d size of flushChan: %d\n"

// syncsLog says that the store forces Badger's log to the disk by itself. Badger would first sync its value log,
// which is always empty here, and so have the disk flush its cache twice for each commit. Only Linux promises that
// the sync of a file covers what was written to a mapping of it.
const syncsLog = runtime.GOOS == "linux"

// logSync forces the log that has the last transaction to the disk. One goroutine at a time commits and syncs.
type logSync struct {
	dir      string
	file     *os.File             // nil before the first sync
	syncFile func(*os.File) error // replaced by tests
	replaced atomic.Bool          // Badger has begun another log
}

func (l *logSync) init(cfg *Config) {
	l.dir, l.syncFile = filepath.Join(cfg.Dir, badgerDir), syncData
	if cfg.faults.syncLog != nil {
		l.syncFile = cfg.faults.syncLog
	}
}

func (l *logSync) hear(format string) {
	if format == logNewLog {
		l.replaced.Store(true)
	}
}

func (l *logSync) sync() error {
	if l.replaced.Swap(false) || l.file == nil {
		if err := l.openNewest(); err != nil {
			return err
		}
	}
	return l.syncFile(l.file)
}

// openNewest also syncs the log's name, which Badger does not.
func (l *logSync) openNewest() error {
	l.close()
	names, err := filesOf(l.dir, ".mem")
	if err != nil {
		return err
	}
	newest, highest := "", 0
	for _, name := range names {
		if n, err := strconv.Atoi(strings.TrimSuffix(filepath.Base(name), ".mem")); err == nil && n > highest {
			newest, highest = name, n
		}
	}
	if newest == "" {
		return fmt.Errorf("%s has no log", l.dir)
	}
	if err := syncDir(l.dir); err != nil {
		return err
	}
	l.file, err = os.OpenFile(newest, os.O_WRONLY, 0)
	return err
}

func (l *logSync) close() {
	if l.file != nil {
		_ = l.file.Close() // nothing was written through it
		l.file = nil
	}
}

// syncLog follows each transaction, before anybody hears of it or can read it.
func (s *Store) syncLog() error {
	if s.cfg.NoSync || !syncsLog {
		return nil
	}
	return s.log.sync()
}
