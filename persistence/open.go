package persistence

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/persistence/database"
	"rollcall/persistence/datadir"
	"rollcall/persistence/feed"
	"rollcall/persistence/kv"
	"rollcall/persistence/quarantine"
	"rollcall/persistence/rows"
	"rollcall/persistence/users"
	"rollcall/presence/shard"
)

// Retention limits the change feed. The oldest entries are removed when either limit is exceeded.
type Retention struct {
	Age   time.Duration // 0 means 72 hours
	Bytes int64         // total of all tenants, trimmed from the largest first; 0 means 1 GiB
}

// Config configures a Store. Only Dir is required.
type Config struct {
	Dir        string
	NoSync     bool // skip syncs: commits survive a crash of the process, but not of the machine
	ProbeSyncs bool // measure the disk for SyncTime, unless NoSync is set
	Log        *slog.Logger
	Now        func() time.Time // nil means time.Now
	Fatal      func(error)      // called once on a storage error; must not call Close; nil logs and exits
	Retention  Retention
	Ballast    int64 // bytes to reserve in a file that is deleted when the disk is nearly full; 0 means 256 MiB, negative none
	Registerer prometheus.Registerer

	// FirstUser, if not nil, is called once, when a store that was opened without users gets one, and before that write is
	// answered. It blocks all commits while it runs, and must not use the store.
	FirstUser func()

	faults Faults
}

const (
	guardPeriod = time.Second // interval between checks of the free space
	sweepPeriod = time.Minute // interval between trims of the change feed
	// largeWait is the longest acceptable wait for a change of a large user. See Store.Backlogged.
	largeWait = 2500 * time.Millisecond
)

func (c *Config) defaults() {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Fatal == nil {
		log := c.Log
		c.Fatal = func(err error) {
			log.Error("storage failed, the process ends", "error", err)
			os.Exit(1)
		}
	}
	c.Retention.Age = cmp.Or(c.Retention.Age, 72*time.Hour)
	c.Retention.Bytes = cmp.Or(c.Retention.Bytes, 1<<30)
	c.Ballast = cmp.Or(c.Ballast, 256<<20)
	if c.faults.Statfs == nil {
		c.faults.Statfs = datadir.Statfs
	}
}

func (c *Config) database() database.Config {
	return database.Config{Dir: c.Dir, NoSync: c.NoSync, Log: c.Log, Faults: c.faults.Faults}
}

func (c *Config) guard() *datadir.Guard {
	return &datadir.Guard{Dir: c.Dir, Ballast: c.Ballast, Statfs: c.faults.Statfs, Log: c.Log}
}

// Open opens the store in cfg.Dir, or creates one if the directory is empty or missing. If it refuses the directory,
// it returns a RefusedError and leaves the directory unchanged.
func Open(cfg Config) (*Store, error) {
	cfg.defaults()
	s := &Store{cfg: cfg, failure: datadir.NewFailure(cfg.Fatal), metrics: newMetrics(cfg.Registerer), firstUser: cfg.FirstUser}
	s.closing, s.stop = context.WithCancel(context.Background())
	// The result of Set is not needed, because Set passes the same error to Config.Fatal.
	s.panics = logging.NewPanics(cfg.Log, s.metrics.panics.Inc, func(err error) { _ = s.failure.Set(err) })
	if err := s.open(); err != nil {
		s.stop()
		return nil, errors.Join(err, s.release())
	}
	if s.firstUser != nil && s.hasUsers() {
		s.firstUser = nil
	}
	s.startWriter()
	if err := s.completeShortRecords(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.startJobs()
	if err := s.rows.Recover(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// OpenExisting is like Open, but refuses an empty or missing directory instead of creating a store.
func OpenExisting(cfg Config) (*Store, error) {
	if err := datadir.Recover(cfg.Dir); err != nil {
		return nil, err
	}
	names, err := datadir.Entries(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, datadir.Refuse(cfg.Dir, datadir.ErrForeign, datadir.RemedyDir, "it is empty")
	}
	return Open(cfg)
}

func (s *Store) open() (err error) {
	cfg := &s.cfg
	if s.lock, err = datadir.Lock(cfg.Dir); err != nil {
		return err
	}
	s.guard = cfg.guard()
	id, err := datadir.Identify(cfg.Dir, cfg.Now(), s.guard)
	if err != nil {
		return err
	}
	db := cfg.database()
	db.Panics, db.Failure, db.Guard, db.Closing = s.panics, s.failure, s.guard, s.closing
	if err := database.Examine(db, id); err != nil {
		return err
	}
	if err := s.guard.Start(); err != nil {
		return err
	}
	if s.db, err = database.Open(db, id); err != nil {
		return err
	}
	keepOwner(cfg)
	s.node = id.Node
	s.assemble()
	if err := s.feed.Load(s.db); err != nil {
		return datadir.Refuse(cfg.Dir, datadir.ErrDamaged, datadir.RemedyReset, "%v", err)
	}
	s.db.Publish()
	return s.metrics.publish(s)
}

// assemble creates the parts of the store on top of the open database.
func (s *Store) assemble() {
	cfg, m := &s.cfg, s.metrics
	// Use a sixteenth of a memtable, well below the 15 % that Badger accepts in one transaction.
	batch := cmp.Or(cfg.faults.Batch, int(cfg.faults.MemTableSize()/16))
	s.writer = database.NewWriter(database.WriterConfig{
		DB: s.db, Failure: s.failure, Now: cfg.Now, Log: cfg.Log, Panics: s.panics,
		MaxBytes: batch, LargeWait: cmp.Or(cfg.faults.LargeWait, largeWait),
		Refused: m.refused, Commits: m.commits, Failures: m.failures, BatchSizes: m.batches, BatchSeconds: m.seconds,
	})
	s.reader = database.NewReader(database.ReaderConfig{
		DB: s.db, Failure: s.failure, Panics: s.panics, Refused: m.refused, Loads: m.loads,
		Quarantine: func(bad *kv.Unreadable, done func(error)) { s.quarantine.Add(bad, done) },
	})
	s.feed = feed.New(feed.Config{
		Node: s.node, Now: cfg.Now, Reader: s.reader, Writer: s.writer, BatchBytes: batch, PackShards: cfg.faults.Shards,
	})
	s.users = users.New(users.Config{
		Reader: s.reader, Writer: s.writer, Feed: s.feed,
		Failure: s.failure, Now: cfg.Now, Log: cfg.Log, Panics: s.panics, ScanPiece: cfg.faults.Piece,
	})
	s.policies = rows.Policies{Reader: s.reader, Writer: s.writer}
	s.rows = rows.Table{Reader: s.reader, Writer: s.writer}
	s.quarantine = &quarantine.Area{
		Reader: s.reader, Writer: s.writer, Users: s.users, Feed: s.feed, Now: cfg.Now, Log: cfg.Log, Losses: m.aside,
	}
}

// run starts a goroutine of the store. A panic in it fails the store.
func (s *Store) run(wg *sync.WaitGroup, work func()) {
	wg.Go(func() {
		defer s.panics.All("the store")
		work()
	})
}

func (s *Store) startWriter() {
	s.run(&s.writing, func() {
		s.writer.Run(database.Hooks{
			Participants: []database.Participant{s.users, s.feed}, Background: s.users.Digests,
			Quarantine: s.quarantine.Move, BeforeAnswers: s.reportFirstUser,
		})
	})
}

// startJobs starts the readers and the background work.
func (s *Store) startJobs() {
	for range database.ReaderGoroutines {
		s.run(&s.jobs, s.reader.Run)
	}
	cfg, ctx := &s.cfg, s.closing
	s.run(&s.jobs, func() {
		repeat(ctx, cmp.Or(cfg.faults.Every, guardPeriod), func() bool {
			s.guard.Check()
			s.db.Audit()
			return true
		})
	})
	s.run(&s.jobs, func() {
		if s.feed.Measure(ctx) && s.sweep() {
			repeat(ctx, cmp.Or(cfg.faults.Every, sweepPeriod), s.sweep)
		}
	})
	s.run(&s.jobs, func() { repeat(ctx, users.ScanPeriod, s.users.Digests.Advance) })
	s.run(&s.jobs, func() {
		var next uint16
		repeat(ctx, users.PruneCycle/shard.Count, func() bool {
			s.users.PruneShard(ctx, next)
			next = (next + 1) % shard.Count
			return s.failure.Err() == nil
		})
	})
	s.run(&s.jobs, func() { s.db.Reclaim(s.writer.Pad) })
	s.run(&s.jobs, s.db.KeepScrubbing)
	s.run(&s.jobs, s.db.RestCompactors)
	if cfg.ProbeSyncs && !cfg.NoSync {
		s.run(&s.jobs, func() { s.probe.Run(ctx, cfg.Dir, cfg.faults.SyncFile, cfg.Log) })
	}
}

// repeat calls work once in every period, until work returns false or ctx ends.
func repeat(ctx context.Context, period time.Duration, work func() (again bool)) {
	for again := true; again; again = work() {
		select {
		case <-wheel.Tick(period):
		case <-ctx.Done():
			return
		}
	}
}

// sweep trims the change feed and the quarantine. After an error it tries again next time, unless the store has failed.
func (s *Store) sweep() (again bool) {
	err := errors.Join(s.feed.Forget(), s.feed.ResolveLate(), s.quarantine.DropOld())
	if err == nil {
		err = errors.Join(s.expireFeed(s.closing), s.feed.Retain(s.closing, s.cfg.Retention.Age, s.cfg.Retention.Bytes))
	}
	if err != nil {
		s.cfg.Log.Warn("the change feed could not be trimmed", "error", err)
		s.results.Report(feedPart.Warning(remedyCheck, "The change feed could not be trimmed, so it keeps growing: %v", err))
	} else {
		s.results.Report(feedPart.OK())
	}
	return s.failure.Err() == nil && s.closing.Err() == nil
}

// Close stores the queued commits, answers all waiting calls, and unlocks the directory. Later calls of other methods
// get ErrClosed.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.writer.Close()
		s.writing.Wait()
		s.stop()
		s.reader.Stop()
		s.jobs.Wait()
		s.feed.Close()
		s.reader.Close()
		s.closeErr = s.release()
		if err := s.failure.Err(); err != nil {
			s.closeErr = errors.Join(err, s.closeErr)
		}
	})
	return s.closeErr
}

// release closes the database and unlocks the directory. It skips whichever of the two a failed Open did not get to.
func (s *Store) release() (err error) {
	if s.db != nil {
		err = s.db.Close()
	}
	s.metrics.unregister()
	if s.lock == nil {
		return err
	}
	keepOwner(&s.cfg)
	return errors.Join(err, s.lock.Close())
}

func keepOwner(cfg *Config) {
	if err := datadir.KeepOwner(cfg.Dir); err != nil {
		cfg.Log.Warn("files of the store belong to root, not to the owner of the directory", "error", err)
	}
}

// Reset moves a store aside, as <dir>.broken-<time> or else into such a folder in its directory, and returns that path. Open
// then creates a store with a new identity. Reset deletes nothing. It refuses a directory that is in use, holds no store
// or has no space for a new one, and returns "" if the directory is missing or empty.
func Reset(cfg Config) (aside string, err error) {
	cfg.defaults()
	return datadir.Reset(cfg.Dir, cfg.Now(), cfg.guard())
}
