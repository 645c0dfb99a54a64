package target

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Meter asks nodes for their figures again and again. A node's counts are
// kept when it is killed and begins at nothing; while it does not answer
// its last counts stand and it uses nothing.
type Meter struct {
	admins []string
	stores []string      // directories whose size is a part of a sample
	reads  atomic.Uint64 // that have ended

	mu   sync.Mutex
	last []Sample  // of each node's process
	past []Sample  // of its earlier processes
	cpu  []cpuRate // by node
}

// cpuRate is a node's CPU use between two of its answers. Each node has its own times,
// because a busy node answers seconds after the others.
type cpuRate struct {
	cpus float64
	used float64 // CPU seconds of all its processes
	at   time.Time
}

// update takes an answer. Answers less than a second apart are too close for a rate.
func (r *cpuRate) update(used float64, at time.Time) {
	if r.at.IsZero() {
		r.used, r.at = used, at
	} else if elapsed := at.Sub(r.at); elapsed >= time.Second {
		*r = cpuRate{max(used-r.used, 0) / elapsed.Seconds(), used, at}
	}
}

// CPU returns the number of CPUs that the answering nodes used before the last Read.
func (m *Meter) CPU() (cpus float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.cpu {
		cpus += r.cpus
	}
	return cpus
}

// NewMeter asks nodes by the URLs of their admin listeners. stores may be empty.
func NewMeter(admins, stores []string) *Meter {
	n := len(admins)
	return &Meter{admins: admins, stores: stores, last: make([]Sample, n), past: make([]Sample, n), cpu: make([]cpuRate, n)}
}

// askTime bounds a question: a paused node takes connections and is silent.
const askTime = 4 * time.Second

// Read is what the nodes have now, in all. With an error it is what those have
// that answer, and what the others had counted.
func (m *Meter) Read(ctx context.Context) (Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	fresh, errs := make([]Sample, len(m.admins)), make([]error, len(m.admins))
	answered := make([]time.Time, len(m.admins))
	before := m.reads.Load()
	var asking sync.WaitGroup
	for i, admin := range m.admins {
		asking.Go(func() {
			errs[i] = scrape(ctx, admin, &fresh[i])
			answered[i] = time.Now()
		})
	}
	asking.Wait()
	sum := m.add(fresh, errs, answered, before)
	for _, dir := range m.stores {
		sum.Store += sizeOf(dir)
	}
	return sum, errors.Join(errs...)
}

// add takes each node's answer and gives the sum. So many reads had ended before the nodes were asked.
func (m *Meter) add(fresh []Sample, errs []error, answered []time.Time, before uint64) (sum Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	overlapped := m.reads.Add(1) != before+1
	for i := range fresh {
		last := &m.last[i]
		switch {
		case errs[i] != nil:
			*last = last.counts()
		case fresh[i].CPU < last.CPU && overlapped: // it may be the older answer; the next read sees a restart
		case fresh[i].CPU < last.CPU: // another process
			m.past[i].plus(last.counts())
			*last = fresh[i]
		default:
			*last = fresh[i]
		}
		if errs[i] == nil {
			m.cpu[i].update(m.past[i].CPU+last.CPU, answered[i])
		} else {
			m.cpu[i] = cpuRate{}
		}
		sum.plus(m.past[i])
		sum.plus(*last)
	}
	return sum
}

// Nodes is the last Read, node by node.
func (m *Meter) Nodes() []Sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	nodes := slices.Clone(m.last)
	for i := range nodes {
		nodes[i].plus(m.past[i])
	}
	return nodes
}

// counts is a sample without what is only of its moment.
func (s Sample) counts() Sample {
	s.Memory, s.Heap, s.Stack, s.Taken, s.Returned = 0, 0, 0, 0, 0
	s.Goroutines, s.Sockets, s.Descriptors, s.Store, s.CPUs = 0, 0, 0, 0, 0
	return s
}

func (s *Sample) plus(o Sample) {
	from := o.fields()
	for name, at := range s.fields() {
		*at += *from[name]
	}
	s.Store += o.Store
}

// sizeOf is the size of a directory's files, in bytes, as far as it can be seen:
// files come and go while it is read.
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
