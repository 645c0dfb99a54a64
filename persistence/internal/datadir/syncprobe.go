package datadir

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"
)

const (
	syncProbeFile   = "sync-probe"
	syncProbePeriod = 500 * time.Millisecond
)

// SyncProbe measures the disk by writing and syncing one byte. Commits are no measure of the
// disk: their time grows with their size, and an idle store has none.
type SyncProbe struct {
	mu    sync.Mutex
	last  time.Duration // 0: not measured
	began time.Time     // of the sync under way; zero: there is none
}

// Time returns how long the last probe of the disk took, or the one under way if that is longer.
// It is 0 if the disk is not probed: see Config.ProbeSyncs.
func (p *SyncProbe) Time() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() {
		return p.last
	}
	return max(p.last, time.Since(p.began))
}

// Run probes the disk until the store is closed.
func (p *SyncProbe) Run(ctx context.Context, dir string, syncFile func(*os.File) error, log *slog.Logger) {
	name := filepath.Join(dir, syncProbeFile)
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		log.Warn("the disk's speed is not measured", "error", err)
		return
	}
	if os.Remove(name) != nil { // Windows does not remove an open file
		defer func() { _ = os.Remove(name) }() // the next start uses it again
	}
	defer func() { _ = f.Close() }() // its content is of no use
	tick := time.NewTicker(syncProbePeriod)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.measure(f, syncFile)
		case <-ctx.Done():
			return
		}
	}
}

func (p *SyncProbe) measure(f *os.File, syncFile func(*os.File) error) {
	began := time.Now()
	p.set(0, began)
	// Errors are left to the commits, which refuse a full disk and end the store on a failed one.
	if _, err := f.WriteAt([]byte{1}, 0); err == nil {
		_ = syncFile(f)
	}
	took := time.Since(began)
	// In a busy process the return from a system call waits in the same queue as this yield.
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
