package persistence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// syncCoversMappings says that the sync of a file covers what was written to a mapping of it, which only Linux
// promises. There Badger does not sync at all: it would first sync its value log, which is always empty here, and so
// have the disk flush its cache twice for each commit. Elsewhere Badger calls msync, and the store's sync follows,
// because on macOS msync does not flush the drive's cache.
const syncCoversMappings = runtime.GOOS == "linux"

// logSync forces the log that has the last transaction to the disk. One goroutine at a time commits and syncs.
//
// Badger numbers its logs consecutively, and begins at most one for a transaction. So the open log has the last
// transaction unless its successor exists.
type logSync struct {
	dir      string
	file     *os.File // nil before the first sync
	next     string   // the name of the file's successor
	syncFile func(*os.File) error
}

func (l *logSync) init(cfg *Config) {
	l.dir, l.syncFile = filepath.Join(cfg.Dir, badgerDir), syncData
	if cfg.faults.syncLog != nil {
		l.syncFile = cfg.faults.syncLog
	}
}

func (l *logSync) sync() error {
	replaced, err := l.replaced()
	if replaced {
		err = l.openNewest()
	}
	if err != nil {
		return err
	}
	return l.syncFile(l.file)
}

// replaced reports whether the last transaction went to another log than the open one. It is an error if the open log
// was deleted without a successor: a sync of it would succeed and cover nothing.
func (l *logSync) replaced() (bool, error) {
	if l.file == nil {
		return true, nil
	}
	if err := access(l.next); !errors.Is(err, os.ErrNotExist) {
		return err == nil, err
	}
	if err := access(l.file.Name()); err != nil {
		return false, fmt.Errorf("the log is gone and has no successor: %w", err)
	}
	return false, nil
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
	if newest != l.name(highest) {
		return fmt.Errorf("%w: its log is named %s", errBadgerChanged, newest)
	}
	if err := syncDir(l.dir); err != nil {
		return err
	}
	l.next = l.name(highest + 1)
	l.file, err = os.OpenFile(newest, os.O_WRONLY, 0)
	return err
}

func (l *logSync) name(number int) string {
	return filepath.Join(l.dir, fmt.Sprintf("%05d.mem", number))
}

func (l *logSync) close() {
	if l.file != nil {
		_ = l.file.Close() // nothing was written through it
		l.file = nil
	}
}

// syncLog follows each transaction, before anybody hears of it or can read it.
func (s *Store) syncLog() error {
	if s.cfg.NoSync {
		return nil
	}
	return s.log.sync()
}
