package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/wheel"
	"rollcall/persistence/kv"
)

// Failure records the first storage error of a store. The state of the disk is unknown after one, so it is permanent.
type Failure struct {
	fatal func(error)
	err   atomic.Pointer[error]
	done  chan struct{}
}

func NewFailure(fatal func(error)) *Failure { return &Failure{fatal: fatal, done: make(chan struct{})} }

// Set marks the store as failed because of cause. It returns the error that the operation which hit the cause should
// return.
func (f *Failure) Set(cause error) error {
	err := fmt.Errorf("%w: %w", kv.ErrFailed, withAdvice(cause))
	if f.err.CompareAndSwap(nil, &err) {
		close(f.done)
		f.fatal(err)
	}
	return err
}

// Err returns the first storage error, or nil.
func (f *Failure) Err() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Done returns a channel that is closed when the store fails.
func (f *Failure) Done() <-chan struct{} { return f.done }

// Limits of free space. Badger writes through memory maps, so a full disk would kill the process with SIGBUS.
const (
	lowPercent  = 5 // commits are refused while less than this percentage of the disk is free, within the next two bounds
	minLowFree  = 512 << 20
	maxLowFree  = 4 << 30   // the files that Badger writes at a time do not grow with the disk
	backPercent = 110       // commits are accepted again once the free space reaches this percentage of the limit
	ScarceFree  = 128 << 20 // the ballast (a file that reserves space) is deleted below this many free bytes
)

func lowLimit(total uint64) uint64 { return min(max(total/100*lowPercent, minLowFree), maxLowFree) }

// Guard watches the free space of the disk and manages the ballast, a file that is deleted when the disk is nearly
// full. Its exported fields must be set before the first call.
type Guard struct {
	Dir     string
	Ballast int64 // bytes of disk space to reserve in a file; 0 or less reserves none
	Statfs  func(dir string) (free, total uint64, err error)
	Log     *slog.Logger

	low   atomic.Bool
	free  atomic.Uint64
	limit atomic.Uint64
	held  bool // the ballast file exists
}

// Low reports whether commits must be refused for lack of space.
func (g *Guard) Low() bool { return g.low.Load() }

// Free returns the free bytes at the last check.
func (g *Guard) Free() uint64 { return g.free.Load() }

// Limit returns the number of free bytes below which commits are refused.
func (g *Guard) Limit() uint64 { return g.limit.Load() }

func (g *Guard) ballastPath() string { return filepath.Join(g.Dir, BallastFile) }

// roomToCreate returns an error if a new store with its ballast would have too little space to accept commits.
func (g *Guard) roomToCreate() error {
	free, total, err := g.Statfs(g.Dir)
	if err != nil {
		return Refuse(g.Dir, ErrAccess, RemedyDir, "read the free space: %v", err)
	}
	if need := lowLimit(total) + uint64(max(g.Ballast, 0)); free < need {
		return Refuse(g.Dir, ErrNoSpace, remedySpace+", or "+RemedyDir,
			"%d MiB are free, a new store needs %d MiB", free>>20, need>>20)
	}
	return nil
}

// Start makes the first check. It refuses a disk that is too full to open a store.
func (g *Guard) Start() error {
	_, err := os.Stat(g.ballastPath())
	g.held = err == nil
	g.Check()
	free, _, err := g.Statfs(g.Dir)
	if err != nil {
		return Refuse(g.Dir, ErrAccess, RemedyDir, "read the free space: %v", err)
	}
	if free < ScarceFree {
		return Refuse(g.Dir, ErrNoSpace, remedySpace, "%d MiB are free, opening needs %d MiB", free>>20, ScarceFree>>20)
	}
	return nil
}

// Check updates Low, and creates or deletes the ballast. If the free space cannot be read, the disk counts as full.
func (g *Guard) Check() {
	free, total, err := g.Statfs(g.Dir)
	if err != nil {
		g.set(true, "error", err)
		return
	}
	limit := lowLimit(total)
	g.free.Store(free)
	g.limit.Store(limit)
	switch {
	case free < limit:
		g.set(true, "free", free, "limit", limit)
	case free >= limit/100*backPercent:
		g.set(false, "free", free, "limit", limit)
	}
	want := uint64(max(g.Ballast, 0))
	switch {
	case free < ScarceFree && g.held:
		g.release()
	case want > 0 && !g.held && free >= limit/100*backPercent+want:
		g.hold(int64(want))
	}
}

func (g *Guard) set(low bool, about ...any) {
	if g.low.Swap(low) == low {
		return
	}
	if low {
		g.Log.Warn("disk space is low, commits are refused", about...)
		return
	}
	g.Log.Info("disk space has recovered, commits are accepted", about...)
}

// hold creates the ballast file and allocates its blocks.
func (g *Guard) hold(size int64) {
	err := Allocate(g.ballastPath(), size)
	if err != nil {
		err = errors.Join(err, os.Remove(g.ballastPath()))
		g.Log.Warn("the ballast could not be created, trying again", "error", err)
		return
	}
	g.held = true
}

func (g *Guard) release() {
	if err := os.Remove(g.ballastPath()); err != nil {
		g.Log.Error("the ballast could not be released", "error", err)
		return
	}
	g.held = false
	g.Log.Warn("disk space is nearly gone, the ballast was released")
}

func Allocate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	err = fallocate(f, size)
	if errors.Is(err, errors.ErrUnsupported) {
		err = writeZeros(f, size)
	}
	if err != nil {
		err = fmt.Errorf("allocate %d bytes: %w", size, err)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

func writeZeros(f *os.File, size int64) error {
	zeros := make([]byte, 1<<20)
	for size > 0 {
		n, err := f.Write(zeros[:min(size, int64(len(zeros)))])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return nil
}

const (
	syncProbeFile   = "sync-probe"
	syncProbePeriod = 500 * time.Millisecond
)

// SyncProbe measures the disk's latency by writing and syncing one byte. Commit times are unsuitable for that, because
// they depend on the commit's size and an idle store has none.
type SyncProbe struct {
	mu    sync.Mutex
	last  time.Duration // duration of the last probe; 0 before the first
	began time.Time     // start of the running probe; zero if none is running
}

// Time returns the duration of the last probe, or of the running probe if that is longer.
func (p *SyncProbe) Time() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		return p.last
	}
	return max(p.last, time.Since(p.began))
}

// Run probes the disk under dir until ctx ends.
func (p *SyncProbe) Run(ctx context.Context, dir string, syncFile func(*os.File) error, log *slog.Logger) {
	name := filepath.Join(dir, syncProbeFile)
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		log.Warn("the disk's speed is not measured", "error", err)
		return
	}
	if os.Remove(name) != nil { // Windows does not remove an open file
		defer func() { _ = os.Remove(name) }() // a leftover file is reused at the next start
	}
	defer func() { _ = f.Close() }() // the content does not matter
	for {
		select {
		case <-wheel.Tick(syncProbePeriod):
			p.measure(f, syncFile)
		case <-ctx.Done():
			return
		}
	}
}

func (p *SyncProbe) measure(f *os.File, syncFile func(*os.File) error) {
	began := time.Now()
	p.set(0, began)
	// Errors are ignored here, because commits detect a full or failed disk.
	if _, err := f.WriteAt([]byte{1}, 0); err == nil {
		_ = syncFile(f)
	}
	took := time.Since(began)
	// In a busy process, a goroutine also waits for the scheduler after a system call. Measure that wait and subtract
	// it.
	runtime.Gosched()
	queued := time.Since(began) - took
	p.set(max(took-queued, time.Microsecond), time.Time{})
}

func (p *SyncProbe) set(took time.Duration, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began = began; took != 0 {
		p.last = took
	}
}
