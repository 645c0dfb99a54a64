package database

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"google.golang.org/protobuf/runtime/protoiface"

	"rollcall/persistence/datadir"
)

// Badger's log lines during a compaction. The first argument of each is the id of the compactor.
const (
	// LogTable is logged before each table is written. Its second argument is the number of keys; 0 means no table.
	LogTable = "[%d] LOG Compact. Added %d keys. Skipped %d keys. Iteration took: %v"
	// logCompactionFailed is logged when a compaction fails.
	logCompactionFailed = "[Compactor: %d] LOG Compact FAILED with error: %+v: %+v"
)

// compactors is the smallest number of compactors that Badger accepts. Their IDs start at 0; Flatten uses a higher ID.
const compactors = 2

// logger receives Badger's log lines. Badger reports some failures only there: a table that it skips when opening, and
// a flush or compaction that it retries forever. logger turns these into a failure of Open or of the store.
type logger struct {
	db      *DB
	running atomic.Bool
	opening atomic.Pointer[string]
}

func (l *logger) Errorf(format string, args ...any) {
	text := l.log(slog.LevelError, format, args)
	if l.running.Load() {
		_ = l.db.cfg.Failure.Set(errors.New("badger: " + text)) // the error reaches the process through Fatal
		return
	}
	l.opening.CompareAndSwap(nil, &text)
}

func (l *logger) Warningf(format string, args ...any) {
	l.db.compactions.observe(format, args)
	text := l.log(slog.LevelWarn, format, args)
	if strings.Contains(text, "Unable to fill tables") {
		return // there was nothing to compact
	}
	if l.running.Load() && strings.Contains(strings.ToLower(text), "compact") {
		_ = l.db.cfg.Failure.Set(errors.New("badger: " + text)) // the error reaches the process through Fatal
	}
}

func (l *logger) Infof(format string, _ ...any) {
	switch {
	case format == LogFlatten:
		l.db.mayFlatten()
	case format == logLevel && l.db.flattenPurpose == flattenToRest:
		l.db.rest()
	}
}

func (l *logger) Debugf(format string, args ...any) { l.db.compactions.observe(format, args) }

func (l *logger) log(level slog.Level, format string, args []any) string {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	l.db.cfg.Log.Log(context.Background(), level, "badger", "text", text)
	return text
}

// compactionGuard keeps compactions from losing tables. Badger v4.9.6 drops the error of a table that a compaction
// could not write: subcompact defers inflightBuilders.Done(err) while err is still nil. The compaction then replaces
// its inputs with the remaining tables, and the keys of the missing table are lost.
//
// The guard counts the tables that a compaction announces in Badger's log, and checks the compaction's change of the
// manifest before it is written (see manifestHook). The change must create exactly that number of tables. Otherwise
// the compaction and the store fail, and the manifest keeps the inputs. The check uses Badger's own result, so it does
// not depend on why a table is missing. If the log line changes, the count is missing and the change is refused too.
type compactionGuard struct {
	db *DB

	newestSeen     atomic.Uint64 // highest table ID that existed at Open or that manifestHook has seen
	flattenAllowed atomic.Bool   // mayFlatten has allowed the next compaction of Flatten

	mu      sync.Mutex
	running map[int]*compaction // keyed by compactor ID
}

// compaction lasts from its first log line until its change of the manifest, or its failure. Several goroutines
// announce its tables.
type compaction struct {
	guard     *compactionGuard
	compactor int
	started   sync.Once
	announced atomic.Int64
	refusal   error // why the compaction must fail; set inside started.Do
}

// A change of the manifest does not say which compactor or database it comes from. To know that, only one compaction in
// the whole process may write tables at a time: the one that holds compactionSlot.
var (
	compactionSlot   = make(chan struct{}, 1)
	activeCompaction atomic.Pointer[compaction]
)

// newCompactionGuard must be called before Badger opens the directory. ids are the tables that exist then.
func newCompactionGuard(db *DB, ids []uint64) *compactionGuard {
	g := &compactionGuard{db: db, running: make(map[int]*compaction)}
	g.newestSeen.Store(slices.Max(append(ids, 0)))
	manifestHook.add(g)
	return g
}

// close unregisters the guard. Badger must be closed first.
func (g *compactionGuard) close() { manifestHook.remove(g) }

// observe handles one of Badger's log lines. It runs on the compacting goroutine, which waits until observe returns.
func (g *compactionGuard) observe(format string, args []any) {
	if format != LogTable && format != logCompactionFailed {
		return
	}
	compactor, ok := args[0].(int)
	if !ok {
		return
	}
	if format == logCompactionFailed {
		g.end(compactor)
		return
	}
	c := g.join(compactor)
	if keys, _ := args[1].(uint64); keys > 0 {
		c.announced.Add(1)
	}
}

// join returns a compactor's running compaction. It blocks until that compaction holds compactionSlot.
func (g *compactionGuard) join(compactor int) *compaction {
	g.mu.Lock()
	c := g.running[compactor]
	if c == nil {
		c = &compaction{guard: g, compactor: compactor}
		g.running[compactor] = c
	}
	g.mu.Unlock()
	c.started.Do(func() {
		if compactor >= compactors && !g.flattenAllowed.Swap(false) {
			c.refusal = g.db.cfg.Failure.Set(fmt.Errorf("%w: a compaction began without the check for space", ErrChanged))
		}
		compactionSlot <- struct{}{}
		activeCompaction.Store(c)
	})
	return c
}

// end releases compactionSlot if the compactor holds it, so that the next compaction can start.
func (g *compactionGuard) end(compactor int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.running[compactor]; c != nil && activeCompaction.CompareAndSwap(c, nil) {
		delete(g.running, compactor)
		<-compactionSlot
	}
}

// ErrChanged means that the linked version of Badger behaves differently from the one this package was written for.
var ErrChanged = errors.New("this build's Badger does not behave as the store expects")

// checkCompaction ends the active compaction. It fails unless the compaction created as many tables as it announced.
func checkCompaction(created int) error {
	c := activeCompaction.Load()
	if c == nil {
		return fmt.Errorf("%w: a compaction was not announced", ErrChanged)
	}
	defer c.guard.end(c.compactor)
	if announced := int(c.announced.Load()); created != announced {
		return c.guard.db.cfg.Failure.Set(fmt.Errorf("a compaction was stopped: it wrote %d of its %d tables", created, announced))
	}
	return c.refusal
}

// hasTables reports whether all tables named in a manifest change exist in this store. If not, the change belongs to
// another store.
func (g *compactionGuard) hasTables(changes []*pb.ManifestChange) bool {
	return !slices.ContainsFunc(changes, func(c *pb.ManifestChange) bool {
		return errors.Is(datadir.Access(table.NewFilename(c.Id, g.db.dir)), os.ErrNotExist)
	})
}

// beforeNaming runs before the table with this id is added to the manifest. It syncs the directory, unless the table
// belongs to another store. Badger omits this sync for a table made from a write-ahead log, although it deletes that
// log next.
func (g *compactionGuard) beforeNaming(id uint64) error {
	dir, syncDirectory := g.db.dir, g.db.cfg.SyncDir
	if syncDirectory == nil {
		syncDirectory = datadir.SyncDir
	}
	_, err := os.Stat(table.NewFilename(id, dir))
	if err == nil {
		g.newestSeen.Store(max(g.newestSeen.Load(), id)) // the hook's mutex serializes these calls
		err = syncDirectory(dir)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// audit fails the store if Badger uses a table that manifestHook has not checked.
func (g *compactionGuard) audit() {
	for _, t := range g.db.Badger.Tables() {
		if t.ID > g.newestSeen.Load() {
			_ = g.db.cfg.Failure.Set(fmt.Errorf("%w: table %d entered the manifest unchecked", ErrChanged, t.ID))
			return
		}
	}
}

// manifestHook checks every change of a Badger manifest before it is written. Badger has no callback there, but it
// encodes the change first and gives up if that fails. So the hook wraps the Marshal method of the message type.
//
// The method table belongs to the process, so the hook also sees the changes of Badger databases that are not a
// store's. It lets those pass. compactionGuard.audit notices if the hook is no longer called.
var manifestHook changeHook

type changeHook struct {
	installed sync.Once

	mu     sync.Mutex
	guards []*compactionGuard // one for each open store
}

func (h *changeHook) add(g *compactionGuard) {
	h.installed.Do(h.install)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.guards = append(h.guards, g)
}

func (h *changeHook) remove(g *compactionGuard) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.guards = slices.DeleteFunc(h.guards, func(other *compactionGuard) bool { return other == g })
}

func (h *changeHook) install() {
	methods := new(pb.ManifestChangeSet).ProtoReflect().ProtoMethods()
	marshal := methods.Marshal
	methods.Marshal = func(in protoiface.MarshalInput) (protoiface.MarshalOutput, error) {
		if set, ok := in.Message.Interface().(*pb.ManifestChangeSet); ok {
			if err := h.check(set.Changes); err != nil {
				return protoiface.MarshalOutput{}, err
			}
		}
		return marshal(in)
	}
}

func (h *changeHook) check(changes []*pb.ManifestChange) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.ContainsFunc(h.guards, func(g *compactionGuard) bool { return g.hasTables(changes) }) {
		return nil
	}
	var created []uint64
	for _, c := range changes {
		if c.Op == pb.ManifestChange_CREATE {
			created = append(created, c.Id)
		}
	}
	if len(created) < len(changes) { // only a compaction deletes tables
		if err := checkCompaction(len(created)); err != nil {
			return err
		}
	}
	if len(created) == 0 {
		return nil
	}
	newest := slices.Max(created)
	for _, g := range h.guards {
		if err := g.beforeNaming(newest); err != nil {
			return err
		}
	}
	return nil
}
