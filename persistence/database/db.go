// Package database opens and closes the Badger database of a data directory and makes its transactions durable. It is
// the only package that depends on Badger's internals: the text of its log lines, the encoding of its manifest, and
// the names and formats of its files. docs/adr/0010-badger-log-lines.md explains why, and how to upgrade Badger.
//
// A transaction becomes visible to readers only after it is synced. A damaged directory is refused before Badger can
// repair it. The package knows nothing about the stored values, except for the directory's identity.
//
// All reads go through a Reader and all writes through the one Writer.
package database

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"rollcall/internal/logging"
	"rollcall/persistence/datadir"
	"rollcall/persistence/kv"
)

// Config configures a DB. All fields except Faults are required by Open; Examine and Verify need only Dir and NoSync.
type Config struct {
	Dir     string // the data directory
	NoSync  bool
	Log     *slog.Logger
	Panics  *logging.Panics
	Failure *datadir.Failure
	Guard   *datadir.Guard
	Closing context.Context // ends when the store begins to close
	Faults
}

// Faults lets tests replace disk operations and shrink sizes. Zero fields keep the real behaviour.
type Faults struct {
	MemTable int64 // size of a memtable in bytes
	Commit   func(*badger.Txn) error
	SyncLog  func(*os.File) error
	SyncDir  func(dir string) error // called before the manifest names a table
	Tune     func(*badger.Options)
	Reclaim  time.Duration // pause between compactions on a nearly full disk; replaces reclaimRest
}

// MemTableSize returns the size of Badger's memtables. It is part of the format, because each write-ahead log is
// twice that size.
func (f *Faults) MemTableSize() int64 { return cmp.Or(f.MemTable, 16<<20) }

// Options returns Badger's options, tuned for many small values and little memory. All values are stored in the LSM
// tree, and blocks are read from the page cache.
func (cfg Config) Options() badger.Options {
	o := badger.DefaultOptions(filepath.Join(cfg.Dir, datadir.BadgerDir))
	o.ExternalMagicVersion = datadir.FormatVersion
	o.MemTableSize = cfg.MemTableSize()
	o.NumMemtables = 3
	o.ValueThreshold = kv.MaxValue + 1 // no value goes to the value log
	o.Compression = options.None       // compression needs the block cache, whose memory has no firm bound
	o.BlockCacheSize = 0
	o.IndexCacheSize = 0
	// A compaction builds up to 18 tables at once, each in a buffer of up to six times its size. Tables have one size on
	// all levels, so that this memory does not grow with the store.
	o.BaseTableSize = 4 << 20
	o.TableSizeMultiplier = 1
	o.BaseLevelSize = 128 << 20 // a smaller base level adds a level, and with it writes and CPU time
	o.ValueLogFileSize = 64 << 20
	if cfg.MemTable > 0 {
		o.ValueLogFileSize = 1 << 20
		o.BaseTableSize = 1 << 20
	}
	o.NumCompactors = compactors
	o.NumVersionsToKeep = 1
	o.DetectConflicts = false // there is only one writer
	o.MetricsEnabled = false
	o.ChecksumVerificationMode = options.OnTableRead
	return o
}

// DB is an open database. One goroutine at a time may write; any number may read.
type DB struct {
	// Badger gives direct access, which bypasses the sync and the snapshot. Use it only before the first Publish.
	Badger *badger.DB

	cfg         Config
	dir         string // Badger's folder in the data directory
	id          datadir.Identity
	wal         logSync
	snapshots   snapshots
	compactions *compactionGuard
	buffers     tableBuffers
	tables      atomic.Int64
	damage      atomic.Value // the string that Damage returns

	flattening      sync.Mutex // held during Badger's Flatten, which must not run twice at once; guards the next two
	flattenPurpose  flattenPurpose
	flattenWanted   func() bool
	flattensWaiting atomic.Int32 // the calls that wait for flattening
}

// Open opens the database in a directory that has passed Examine, and marks the directory as in use. Call Publish
// before the first Read.
func Open(cfg Config, id datadir.Identity) (*DB, error) {
	d := &DB{cfg: cfg, dir: filepath.Join(cfg.Dir, datadir.BadgerDir), id: id}
	d.wal = logSync{dir: d.dir, syncFile: d.cfg.SyncFile}
	if err := removeEmptyLogs(d.dir); err != nil {
		return nil, fmt.Errorf("persistence: %w", err)
	}
	if err := d.closeIfNothingIsLogged(); err != nil {
		return nil, fmt.Errorf("persistence: %w", err)
	}
	ids, err := TableIDs(d.dir)
	if err != nil {
		return nil, fmt.Errorf("persistence: %w", err)
	}
	d.tables.Store(int64(len(ids)))
	d.compactions = newCompactionGuard(d, ids)
	o, log := cfg.Options(), &logger{db: d}
	o.SyncWrites = !cfg.NoSync && !syncCoversMappings
	o.Logger = log
	if cfg.Tune != nil {
		cfg.Tune(&o)
	}
	db, err := badger.Open(o)
	if err == nil && log.opening.Load() != nil {
		err = errors.Join(errors.New(*log.opening.Load()), db.Close())
	}
	if err != nil {
		d.compactions.close()
		return nil, datadir.Refuse(cfg.Dir, datadir.ErrDamaged, datadir.RemedyReset, "badger: %v", err)
	}
	log.running.Store(true)
	d.Badger = db
	if d.buffers, err = tableBuffersOf(db); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	if err := d.claim(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// closeIfNothingIsLogged marks a crashed directory as closed if its logs hold no commit. Badger deletes such logs before it
// creates the next one, and another crash in between must not look like the loss of a log.
func (d *DB) closeIfNothingIsLogged() error {
	if d.id.State != datadir.StateInUse {
		return nil
	}
	if logged, err := logsHoldCommit(d.dir); logged || err != nil {
		return err
	}
	d.id.State = datadir.StateClosed
	return datadir.WriteIdentity(d.cfg.Dir, d.id)
}

// claim writes the identity into a new database, and marks the directory as in use.
func (d *DB) claim() error {
	if d.id.State == datadir.StateMaking {
		value := make([]byte, kv.SumSize, kv.SumSize+12)
		value = binary.BigEndian.AppendUint32(value, datadir.FormatVersion)
		value = binary.BigEndian.AppendUint64(value, d.id.Node)
		err := d.Badger.Update(func(txn *badger.Txn) error {
			return txn.Set(kv.IdentityKey(), kv.Seal(kv.IdentityKey(), value))
		})
		if err = errors.Join(err, d.Badger.Sync()); err != nil {
			return fmt.Errorf("persistence: write the identity inside %s: %w", d.cfg.Dir, err)
		}
	}
	d.id.State = datadir.StateInUse
	return datadir.WriteIdentity(d.cfg.Dir, d.id)
}

// Tables returns the number of table files at the last Audit.
func (d *DB) Tables() int { return int(d.tables.Load()) }

// Audit counts the table files, fails the store if one has bypassed manifestHook, and frees idle table buffers. Call it
// periodically, and not during or after Close.
func (d *DB) Audit() {
	if ids, err := TableIDs(d.dir); err == nil {
		d.tables.Store(int64(len(ids)))
	}
	d.compactions.audit()
	d.buffers.free()
}

// Close closes Badger, which converts its write-ahead log into tables. Close first marks the directory as closed, so
// that a missing log is not taken for damage after a crash. If the mark cannot be written, Badger is left open and
// keeps its log.
func (d *DB) Close() error {
	d.snapshots.renew(nil)
	d.wal.close()
	if d.id.State == datadir.StateInUse {
		d.id.State = datadir.StateClosed
		if err := datadir.WriteIdentity(d.cfg.Dir, d.id); err != nil {
			return err
		}
	}
	return d.shutDown()
}

// closeTime is how long to wait for Badger after the store has failed.
const closeTime = 3 * time.Second

// shutDown closes Badger. After a failure it waits only for closeTime, because Badger may retry a write forever.
func (d *DB) shutDown() error {
	ended := make(chan error, 1)
	go func() {
		err := d.Badger.Close()
		d.compactions.close()
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-d.cfg.Failure.Done():
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(closeTime):
		return fmt.Errorf("the store in %s could not be closed: its disk has failed", d.cfg.Dir)
	}
}
