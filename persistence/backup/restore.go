package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/persistence/datadir"
	"rollcall/persistence/erasure"
	"rollcall/persistence/feed"
	"rollcall/persistence/merge"
	"rollcall/persistence/rows"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// Plan describes a restore. Dir, Files, Now, OpenFile, Open and Verify are required.
type Plan struct {
	Dir      string
	Files    []string
	Cluster  string
	Progress func(RestoreProgress)
	Row      func(*messages.Row)
	Now      func() time.Time
	OpenFile func(name string) (io.ReadCloser, error)
	Amend    Amendments
	Replace  bool
	Accept   func([]BackupHead) error
	// Open creates a store in an empty directory. It need not sync its commits.
	Open func(dir string) (Target, error)
	// Verify checks the files of that store after it was closed.
	Verify func() error
}

// Target is the store that a restore fills.
type Target interface {
	Node() uint64
	Merge([]users.Commit, []feed.FeedEntry, func(changed []bool, err error))
	CommitPolicy(presence.Policy, func(error))
	CommitRevocation(*messages.Revocation, func(error))
	PutRows([]*messages.Row) ([]rows.Outcome, error)
	Copy(presence.UserID) (users.Commit, bool, error)
	Policies() ([]presence.Policy, error)
	Check(context.Context, CheckConfig) (CheckReport, error)
	Close() error
}

// RestoreProgress is the progress of a restore.
type RestoreProgress struct {
	Stage string // name of the current stage, such as "reading"
	Done  uint64 // records processed in this stage
	Total uint64
}

// RestoreReport describes a restored store.
type RestoreReport struct {
	Node     uint64       `json:"node,string"` // the new identity
	Parts    []BackupHead `json:"parts"`       // the parts that were restored
	Users    int          `json:"users"`
	Policies int          `json:"policies"`
	Check    CheckReport  `json:"check"` // may list never-ending sessions and future versions from the backup

	Replaced string `json:"replaced,omitempty"` // the directory to which the previous store was moved
}

var ErrNotEmpty = errors.New("the directory is not empty") // it is not empty, which Restore requires

const remedyRestore = "name an empty or new directory; to go on with what is there, start a node on it, and a backup restored beside it merges when both are members"

// Restore creates a store from backups. It reads the files three times: to validate them, to store them, and to verify
// that the store holds everything in them. If it fails, it leaves the directory as it was.
func Restore(ctx context.Context, c Plan) (report RestoreReport, err error) {
	r := &restore{cfg: c, ctx: ctx}
	_, err = os.Stat(c.Dir)
	made := errors.Is(err, fs.ErrNotExist)
	if err = r.examineFiles(); err != nil {
		return report, err
	}
	lock, err := datadir.Lock(c.Dir)
	if err != nil {
		return report, err
	}
	defer func() {
		err = errors.Join(err, lock.Close())
		if err != nil && made {
			_ = os.Remove(c.Dir) // succeeds only if the directory is empty
		}
	}()
	if err := r.prepare(); err != nil {
		return report, err
	}
	if err = r.run(); err == nil {
		err = r.settle()
	}
	if err != nil {
		return report, errors.Join(err, os.RemoveAll(r.dir()))
	}
	return r.report, nil
}

type restore struct {
	cfg    Plan
	ctx    context.Context
	total  uint64 // records in all files
	report RestoreReport
}

func (r *restore) dir() string { return filepath.Join(r.cfg.Dir, datadir.DraftDir) }

func (r *restore) progress(stage string, done, total uint64) {
	if r.cfg.Progress != nil {
		r.cfg.Progress(RestoreProgress{stage, done, total})
	}
}

// prepare removes the leftovers of an interrupted restore. It fails if the directory holds other files, unless they are
// a store that is to be replaced.
func (r *restore) prepare() error {
	names, err := datadir.Entries(r.cfg.Dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(n string) bool { return n == datadir.DraftDir })
	if len(names) > 0 && !(r.cfg.Replace && datadir.HoldsStore(r.cfg.Dir)) {
		return datadir.Refuse(r.cfg.Dir, ErrNotEmpty, remedyRestore, "it holds %q", names[0])
	}
	return os.RemoveAll(r.dir())
}

// examineFiles validates all files completely, so that a bad one is found before anything is created.
func (r *restore) examineFiles() error {
	if len(r.cfg.Files) == 0 {
		return errors.New("persistence: no backup is named")
	}
	cluster := r.cfg.Cluster
	for _, name := range r.cfg.Files {
		err := r.read(name, func(h BackupHead) error {
			if h.Cluster != "" && cluster != "" && h.Cluster != cluster {
				return fmt.Errorf("%w: it is from %q, not from %q", ErrBackupCluster, h.Cluster, cluster)
			}
			if cluster == "" {
				cluster = h.Cluster
			}
			r.report.Parts = append(r.report.Parts, h)
			return nil
		}, func(rec BackupRecord) error {
			r.total++
			if r.total%progressEvery == 0 {
				r.progress("reading", r.total, 0)
			}
			return r.validate(rec)
		})
		if err != nil {
			return err
		}
	}
	r.progress("reading", r.total, r.total)
	if r.cfg.Accept != nil {
		return r.cfg.Accept(r.report.Parts)
	}
	return nil
}

// progressEvery is the number of records or users between two progress reports.
const progressEvery = 1000

// validate checks that a record can be decoded.
func (r *restore) validate(rec BackupRecord) error {
	if rec.carried() == rowsField {
		return rec.EachRow(func(row *messages.Row) {
			if omit := r.cfg.Amend.OmitRow; r.cfg.Row != nil && (omit == nil || !omit(row)) {
				r.cfg.Row(row)
			}
		})
	}
	_, ok, err := rec.User()
	if !ok && err == nil {
		_, _, err = rec.Policy()
	}
	return err
}

// read reads a backup file. It calls part(head) for every part, unless that is nil, and each(record) for every record.
func (r *restore) read(name string, part func(BackupHead) error, each func(BackupRecord) error) (err error) {
	f, err := r.cfg.OpenFile(name)
	if err != nil {
		return err
	}
	defer func() {
		_ = f.Close() // nothing was written
		if err != nil {
			err = fmt.Errorf("%s: %w", name, err)
		}
	}()
	b := NewBackupReader(bufio.NewReaderSize(f, 256<<10))
	for {
		h, err := b.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && part != nil {
			err = part(h)
		}
		if err == nil {
			err = r.readPart(b, each)
		}
		if err != nil {
			return err
		}
	}
}

func (r *restore) readPart(b *BackupReader, each func(BackupRecord) error) error {
	for r.ctx.Err() == nil {
		rec, err := b.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = each(rec)
		}
		if err != nil {
			return err
		}
	}
	return r.ctx.Err()
}

// run builds the store in datadir.DraftDir and verifies it.
func (r *restore) run() error {
	s, err := r.cfg.Open(r.dir())
	if err != nil {
		return err
	}
	r.report.Node = s.Node()
	if err = r.fill(s); err == nil {
		err = r.compareAndCheck(s)
	}
	// Only unreachable values and wrong digests mean that the restore went wrong. The check's other findings were
	// already in the backup.
	if k := &r.report.Check; err == nil && k.Orphans+k.WrongDigests > 0 {
		err = k.err()
	}
	r.report.Users, r.report.Policies = r.report.Check.Users, r.report.Check.Policies
	if err = errors.Join(err, s.Close()); err == nil {
		r.progress("verifying files", 0, 0)
		err = r.cfg.Verify()
	}
	// An interruption counts until the restore takes effect, also if no step has noticed it.
	return cmp.Or(err, r.ctx.Err())
}

// compareAndCheck compares the store with the files, and checks its digests meanwhile.
func (r *restore) compareAndCheck(s Target) error {
	var checking sync.WaitGroup
	var checkErr error
	checking.Go(func() { r.report.Check, checkErr = s.Check(r.ctx, CheckConfig{}) })
	err := r.compare(s)
	if err == nil {
		r.progress("checking digests", 0, 0)
	}
	checking.Wait()
	return cmp.Or(err, checkErr)
}

// settle puts the finished store in the place of the previous one, if there is one.
func (r *restore) settle() (err error) {
	if err := topology.LineageAfterRestore(r.cfg.Dir, datadir.HoldsStore(r.cfg.Dir), r.cfg.Now()).Write(r.dir()); err != nil {
		return err
	}
	r.report.Replaced, err = datadir.Replace(r.cfg.Dir, "before", r.cfg.Now())
	return err
}

const (
	// A restore merges at most fillBatch users or fillBytes bytes at once, with up to fillAhead writes in flight.
	fillBatch = 64
	fillBytes = 1 << 20
	fillAhead = 8
)

// fill writes the records of all files into the store.
func (r *restore) fill(s Target) error {
	f := &filling{store: s, page: limit.Page{Room: fillBytes}, slots: make(chan struct{}, fillAhead), failed: make(chan error, 1)}
	if err := r.cfg.Amend.store(f); err != nil {
		return f.end(err)
	}
	return f.end(r.reread("storing", func(rec BackupRecord) error {
		c, ok, err := r.cfg.Amend.user(rec)
		switch {
		case err != nil:
			return err
		case ok:
			return f.add(c, len(rec.payload))
		case rec.carried() == revocationsField:
			return rec.EachRevocation(f.revocation)
		case rec.carried() == rowsField:
			_, err := putRows(s, rec, r.cfg.Amend.OmitRow)
			return err
		}
		p, _, err := rec.Policy()
		if err != nil {
			return err
		}
		return f.policy(p)
	}))
}

// reread passes every record of all backup files to the callback, and sends progress reports with the given stage name.
func (r *restore) reread(stage string, each func(BackupRecord) error) error {
	done := uint64(0)
	for _, name := range r.cfg.Files {
		err := r.read(name, nil, func(rec BackupRecord) error {
			if done++; done%progressEvery == 0 {
				r.progress(stage, done, r.total)
			}
			return each(rec)
		})
		if err != nil {
			return err
		}
	}
	r.progress(stage, done, r.total)
	return nil
}

// filling writes users to a store in batches, several of which can be in flight.
type filling struct {
	store  Target
	batch  []users.Commit
	page   limit.Page // counts the bytes in batch
	slots  chan struct{}
	failed chan error // holds the first error
}

func (f *filling) add(c users.Commit, bytes int) error {
	if len(f.batch) == fillBatch || !f.page.Fits(bytes) {
		if err := f.flush(); err != nil {
			return err
		}
	}
	f.page.Take(bytes)
	f.batch = append(f.batch, c)
	return nil
}

func (f *filling) flush() error {
	batch := f.batch
	f.batch, f.page.Used = nil, 0
	return f.write(fmt.Sprintf("%d users from %s on", len(batch), batch[0].User), func(done func(error)) {
		f.store.Merge(batch, nil, func(_ []bool, err error) { done(err) })
	})
}

func (f *filling) policy(p presence.Policy) error {
	return f.write("the policy of "+p.Tenant.String(), func(done func(error)) { f.store.CommitPolicy(p, done) })
}

// write waits for a free slot and then starts a write. It returns the error of an earlier write, if one has failed.
func (f *filling) write(what string, begin func(done func(error))) error {
	select {
	case err := <-f.failed:
		return err
	case f.slots <- struct{}{}:
	}
	begin(func(err error) {
		if err != nil {
			select {
			case f.failed <- fmt.Errorf("restore %s: %w", what, err):
			default: // keep only the first error
			}
		}
		<-f.slots
	})
	return nil
}

// end flushes the last batch, waits for all writes, and returns the first error.
func (f *filling) end(err error) error {
	if err == nil && len(f.batch) > 0 {
		err = f.flush()
	}
	for range fillAhead {
		f.slots <- struct{}{}
	}
	select {
	case failed := <-f.failed:
		if err == nil {
			err = failed
		}
	default:
	}
	return err
}

// compare reads the files again and checks that they hold nothing newer than the store.
func (r *restore) compare(s Target) error {
	stored, err := s.Policies()
	if err != nil {
		return err
	}
	versions := map[presence.TenantID]presence.Version{}
	for _, p := range stored {
		versions[p.Tenant] = p.Version
	}
	return r.reread("comparing", func(rec BackupRecord) error {
		c, ok, err := r.cfg.Amend.user(rec)
		switch {
		case err != nil:
			return err
		case ok:
			return r.contains(s, c)
		case rec.carried() == rowsField:
			if added, err := putRows(s, rec, r.cfg.Amend.OmitRow); err != nil || !added {
				return err
			}
			return lacks("a row", "a table")
		}
		p, _, err := rec.Policy()
		if err == nil && versions[p.Tenant] < p.Version {
			return lacks(p.Version, "the policy of "+p.Tenant.String())
		}
		return err
	})
}

func lacks(what any, of string) error {
	return fmt.Errorf("restore: the store lacks %v of %s, which the backup has: this is a bug, report it", what, of)
}

// contains returns an error if the store lacks any part of c, apart from elements that ended too long ago to be kept,
// or that an erasure in another copy covers.
func (r *restore) contains(s Target, c users.Commit) error {
	stored, _, err := s.Copy(c.User)
	if err != nil {
		return err
	}
	var have presence.Record
	for _, e := range stored.Elements {
		have.Merge(e)
	}
	now, erased := r.cfg.Now(), erasure.In(stored.Elements)
	for _, e := range c.Elements {
		if !merge.Spent(e, now) && !erased.Covers(e) && have.Merge(e) {
			return lacks(e.Key, c.User.String())
		}
	}
	if stored.Version < c.Version {
		return lacks("version "+c.Version.String(), c.User.String())
	}
	return nil
}

func (f *filling) revocation(r *messages.Revocation) error {
	return f.write("a revocation", func(done func(error)) { f.store.CommitRevocation(r, done) })
}
