package persistence

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// badgerOptions are for many small values: all of them live in the LSM tree,
// blocks are read from the page cache, and memory stays small.
func badgerOptions(cfg *Config) badger.Options {
	o := badger.DefaultOptions(filepath.Join(cfg.Dir, badgerDir))
	o.ExternalMagicVersion = formatVersion
	o.MemTableSize = cfg.memTable()
	o.NumMemtables = 3
	o.ValueThreshold = maxValue + 1 // no value goes to the value log
	o.Compression = options.None    // compression needs the block cache, whose memory has no firm bound
	o.BlockCacheSize = 0
	o.IndexCacheSize = 0
	// Larger tables and a larger first level: half the writes and the CPU of
	// compactions while a million users are stored.
	o.BaseTableSize = 8 << 20
	o.BaseLevelSize = 128 << 20
	o.ValueLogFileSize = 64 << 20
	if cfg.faults.table > 0 {
		o.ValueLogFileSize = 1 << 20
		o.BaseTableSize = 1 << 20
	}
	o.NumCompactors = compactors
	o.NumVersionsToKeep = 1
	o.DetectConflicts = false // one writer
	o.MetricsEnabled = false
	o.ChecksumVerificationMode = options.OnTableRead
	return o
}

// openBadger opens the store inside a directory that was examined.
func (s *Store) openBadger() error {
	if err := removeEmptyLogs(filepath.Join(s.cfg.Dir, badgerDir)); err != nil {
		return fmt.Errorf("persistence: %w", err)
	}
	o := badgerOptions(&s.cfg)
	guard, err := newCompactionGuard(s)
	if err != nil {
		return fmt.Errorf("persistence: %w", err)
	}
	s.compactions = guard
	ear := &badgerLog{store: s, compactions: s.compactions}
	s.log.init(&s.cfg)
	o.SyncWrites = !s.cfg.NoSync && !syncCoversMappings
	o.Logger = ear
	if s.cfg.faults.options != nil {
		s.cfg.faults.options(&o)
	}
	db, err := badger.Open(o)
	if err == nil && ear.opening.Load() != nil {
		err = errors.Join(errors.New(*ear.opening.Load()), db.Close())
	}
	if err != nil {
		guard.close()
		return refuse(s.cfg.Dir, ErrDamaged, remedyReset, "badger: %v", err)
	}
	ear.running.Store(true)
	s.db = db
	return s.claim()
}

// claim puts the identity into a store that is being made, and marks the
// directory as in use.
func (s *Store) claim() error {
	if s.id.State == stateMaking {
		value := make([]byte, sumSize, sumSize+12)
		value = binary.BigEndian.AppendUint32(value, formatVersion)
		value = binary.BigEndian.AppendUint64(value, s.id.Node)
		err := s.db.Update(func(txn *badger.Txn) error {
			return txn.Set(identityKey(), seal(identityKey(), value))
		})
		if err = errors.Join(err, s.db.Sync()); err != nil {
			return fmt.Errorf("persistence: write the identity inside %s: %w", s.cfg.Dir, err)
		}
	}
	s.id.State = stateInUse
	err := writeIdentity(s.cfg.Dir, s.id)
	s.keepOwner()
	return err
}

// closeBadger ends Badger, which moves the log into tables. The directory is
// marked first: whatever ends the process in between leaves a log or none. If
// it cannot be marked Badger goes on until the process ends, and the log stays.
func (s *Store) closeBadger() error {
	if s.db == nil {
		return nil
	}
	s.snapshots.renew(nil)
	s.log.close()
	if s.id.State == stateInUse {
		s.id.State = stateClosed
		if err := writeIdentity(s.cfg.Dir, s.id); err != nil {
			return err
		}
	}
	return s.endBadger()
}

// closeTime is how long a failed store may take to end.
const closeTime = 3 * time.Second

// endBadger does not wait for a Badger that repeats a failing write for ever: its
// goroutines end with the process, which has nothing to lose by then.
func (s *Store) endBadger() error {
	ended := make(chan error, 1)
	go func() {
		err := s.db.Close()
		s.compactions.close()
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-s.broken:
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(closeTime):
		return fmt.Errorf("the store in %s could not be closed: its disk has failed", s.cfg.Dir)
	}
}

// badgerLog passes Badger's warnings to the log. Some failures Badger only
// logs: a table left out at open, a flush or compaction that it repeats for
// ever. Those end the store.
type badgerLog struct {
	store       *Store
	compactions *compactionGuard
	running     atomic.Bool
	opening     atomic.Pointer[string]
}

func (l *badgerLog) Errorf(format string, args ...any) {
	text := l.log(slog.LevelError, format, args)
	if l.running.Load() {
		_ = l.store.fail(errors.New("badger: " + text)) // the error went to Fatal
		return
	}
	l.opening.CompareAndSwap(nil, &text)
}

func (l *badgerLog) Warningf(format string, args ...any) {
	l.compactions.observe(format, args)
	text := l.log(slog.LevelWarn, format, args)
	if strings.Contains(text, "Unable to fill tables") {
		return // there was nothing to compact
	}
	if l.running.Load() && strings.Contains(strings.ToLower(text), "compact") {
		_ = l.store.fail(errors.New("badger: " + text)) // the error went to Fatal
	}
}

func (l *badgerLog) Infof(format string, _ ...any) {
	if format == logFlatten {
		l.store.mayFlatten()
	}
}

func (l *badgerLog) Debugf(format string, args ...any) { l.compactions.observe(format, args) }

func (l *badgerLog) log(level slog.Level, format string, args []any) string {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	l.store.cfg.Log.Log(context.Background(), level, "badger", "text", text)
	return text
}
