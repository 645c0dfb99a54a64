package target

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"rollcall/internal/pause"
)

// Meter reads the metrics of several nodes repeatedly. It refuses an answer that contradicts the node's last good one, and
// never puts another value in its place. It is safe for concurrent use.
type Meter struct {
	admins []string
	stores []string

	mu    sync.Mutex
	nodes []history
}

// history is what a Meter keeps of a node.
type history struct {
	last     Sample    // its last good answer
	asked    time.Time // when that was asked for; zero before the first
	past     Sample    // the counters of its earlier processes
	restarts int
}

// Reading is the result of asking one node. If it has failed, it has only Err.
type Reading struct {
	Err error

	sample   Sample // the counters include those of the node's earlier processes
	at       time.Time
	restarts int
	own      bool
}

// Usage is what a node has done between two readings.
type Usage struct {
	Sample           // the counters have their gain, and the gauges their later value
	Seconds  float64 // between the readings
	Restarts int     // what each earlier process did after its last reading is missing
}

// errRestarted is the reason why a running node has no Usage. Nobody knows what its last process has done in the end.
var errRestarted = errors.New("the node has restarted")

// Since returns what the node has done since an earlier reading. It fails if one of the readings has.
func (r Reading) Since(earlier Reading) (Usage, error) {
	switch {
	case earlier.Err != nil:
		return Usage{}, earlier.Err
	case r.Err != nil:
		return Usage{}, r.Err
	case r.restarts != earlier.restarts && !r.own:
		return Usage{}, errRestarted
	}
	return Usage{r.sample.since(earlier.sample), r.at.Sub(earlier.at).Seconds(), r.restarts - earlier.restarts}, nil
}

// NewMeter returns a Meter for the nodes with the given admin URLs. Only for the load tester's own nodes, stores has their
// data directories. Those nodes are known to be down when they refuse a connection, and are measured across their restarts.
func NewMeter(admins, stores []string) *Meter {
	return &Meter{admins: admins, stores: stores, nodes: make([]history, len(admins))}
}

const (
	readTries = 3
	readPause = 100 * time.Millisecond
)

// Read returns a reading for each node. It asks again after a bad answer, and takes none that comes later than within.
func (m *Meter) Read(ctx context.Context, within time.Duration) []Reading {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	all := make([]Reading, len(m.admins))
	var asking sync.WaitGroup
	for i := range all {
		asking.Go(func() {
			all[i] = m.read(ctx, i)
			for try := 1; all[i].Err != nil && try < readTries && pause.For(ctx, readPause) == nil; try++ {
				all[i] = m.read(ctx, i)
			}
		})
	}
	asking.Wait()
	return all
}

func (m *Meter) read(ctx context.Context, i int) Reading {
	// Readings may overlap, so an answer is compared only with one that had arrived before it was asked for.
	m.mu.Lock()
	h := m.nodes[i]
	m.mu.Unlock()
	asked, own := time.Now(), i < len(m.stores)
	fresh, err := scrape(ctx, m.admins[i], len(m.admins) > 1)
	at := asked.Add(time.Since(asked) / 2)
	switch {
	case own && errors.Is(err, syscall.ECONNREFUSED) && !h.asked.IsZero():
		// A fault has ended the node's process, so it uses nothing.
		fresh = h.last.counters()
	case err != nil:
		return Reading{Err: err}
	default:
		if err := h.add(fresh, asked); err != nil {
			return Reading{Err: fmt.Errorf("metrics: the answer of %s/metrics %w", m.admins[i], err)}
		}
		m.keep(i, h)
	}
	fresh.Add(h.past)
	if own {
		fresh.Store = sizeOf(m.stores[i])
	}
	return Reading{sample: fresh, at: at, restarts: h.restarts, own: own}
}

func (m *Meter) keep(i int, h history) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h.asked.After(m.nodes[i].asked) {
		m.nodes[i] = h
	}
}

const (
	// startSlack is by how many seconds the start of one process may vary. Linux derives it from the boot time, in whole seconds.
	startSlack = 1.5
	// threadsPerCPU bounds the CPUs that a process can use for each of GOMAXPROCS, which does not count threads in system calls.
	threadsPerCPU = 8
)

// add makes fresh the last answer, unless it cannot follow that one. Its errors continue a sentence about the answer.
func (h *history) add(fresh Sample, asked time.Time) error {
	next := history{last: fresh, asked: asked, past: h.past, restarts: h.restarts}
	gain := fresh.since(h.last)
	switch {
	case h.asked.IsZero():
		*h = next
		return nil
	case fresh.Started < h.last.Started-startSlack:
		return errors.New("is of an older process than the one before it")
	case fresh.Started > h.last.Started+startSlack:
		gain = fresh
		next.past.Add(h.last.counters())
		next.restarts++
	case fresh.Allocations > 0 && gain.Allocations == 0:
		// A node allocates for each answer, so a cache has repeated this one.
		return errors.New("repeats the one before it")
	}
	for _, m := range gain.metrics() {
		if m.counts() && *m.value < 0 {
			return fmt.Errorf("has a lower %s than the one before it", m.name)
		}
	}
	if gain.CPU > (time.Since(h.asked).Seconds()+1)*fresh.CPUs*threadsPerCPU {
		return errors.New("has more CPU time than the node can have used")
	}
	*h = next
	return nil
}

// sizeOf returns the disk space used by a directory's files, in bytes. It skips files that disappear meanwhile.
func sizeOf(dir string) (sum float64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil //nolint:nilerr // it has gone
		}
		if info, err := d.Info(); err == nil {
			sum += onDisk(info)
		}
		return nil
	})
	return sum
}
