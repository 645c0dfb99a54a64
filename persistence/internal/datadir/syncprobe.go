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
