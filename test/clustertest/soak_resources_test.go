package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const mebibyte = 1 << 20

// The bounds in "Resources" of docs/configuration.md.
const (
	baseHeap         = 128 * mebibyte
	heapPerDevice    = 9 << 10
	devicesPerPage   = 4 // by docs/sizing.md, a person with the page costs three nodes as much as so many devices
	heapPerUser      = 2100
	baseDisk         = 480 * mebibyte
	diskPerChange    = 1 << 10
	baseHistory      = 2 * mebibyte
	historyPerChange = 512
)

// The growth of one process that is no leak. Goroutines and files may also grow by one for each user, because
// clients gather at the node that stays.
const (
	heapGrowth     = 12 * mebibyte
	handleGrowth   = 50
	minTrendLength = 5 * soakGap // a shorter trend shows only the latest faults
)

// warmUp is how long a new process takes to fill the token cache, the usage ledger and most of the actor registry.
// They are bounded, but together larger than heapGrowth.
const warmUp = 5 * soakGap

// process identifies one run of a node, or the test itself.
type process struct {
	name string
	pid  int
}

// resourceSample holds a process's use of resources at one time. Sizes are bytes.
type resourceSample struct {
	process
	at                time.Time
	heap, resident    float64 // after a collection; resident is without mapped files
	goroutines, files float64
	disk, history     float64 // history is part of disk
}

// resourceMeter samples all nodes and the test itself until it is closed.
type resourceMeter struct {
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu       sync.Mutex
	unjudged []resourceSample // those that recent has not returned
	samples  []resourceSample // those taken between rounds, when the load is always the same
}

const harnessName = "the test"

func newResourceMeter(c *cluster, every time.Duration) *resourceMeter {
	m := &resourceMeter{}
	m.stop = pulse(&m.wg, every, func(time.Duration) { m.take(c) })
	return m
}

func (m *resourceMeter) take(c *cluster) []resourceSample {
	samples := []resourceSample{sampleHarness()}
	for _, n := range c.reachable() {
		if s, err := n.sample(); err == nil { // leaks reports a node without samples
			samples = append(samples, s)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unjudged = append(m.unjudged, samples...)
	return samples
}

// rest takes the samples from which the trends are made.
func (m *resourceMeter) rest(c *cluster) {
	samples := m.take(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(m.samples, samples...)
}

func (m *resourceMeter) close() {
	m.stop()
	m.wg.Wait()
}

// recent returns the samples since its last call.
func (m *resourceMeter) recent() []resourceSample {
	m.mu.Lock()
	defer m.mu.Unlock()
	recent := m.unjudged
	m.unjudged = nil
	return recent
}

func sampleHarness() resourceSample {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	files, _ := os.ReadDir("/proc/self/fd") // Linux has it
	return resourceSample{
		process: process{harnessName, os.Getpid()}, at: time.Now(),
		heap: float64(stats.HeapAlloc), goroutines: float64(runtime.NumGoroutine()), files: float64(len(files)),
	}
}

func (n *node) sample() (resourceSample, error) {
	n.mu.Lock()
	s := resourceSample{process: process{n.name, n.process.PID()}, at: time.Now()}
	n.mu.Unlock()
	if _, err := fetch(context.Background(), n.http, n.admin("/debug/pprof/heap?gc=1"), &request{token: operatorToken}); err != nil {
		return s, err
	}
	metrics, err := fetch(context.Background(), n.http, n.admin("/metrics"), nil)
	status, statusErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	errs := []error{err, statusErr}
	value := func(text []byte, name string) float64 {
		_, rest, _ := strings.Cut(string(text), "\n"+name)
		v, err := metricOf(name+rest, name)
		errs = append(errs, err)
		return v
	}
	s.heap, s.resident = value(metrics, "go_memstats_heap_alloc_bytes"), value(status, "RssAnon:")*1024
	s.goroutines, s.files = value(metrics, "go_goroutines"), value(metrics, "process_open_fds")
	s.disk, s.history = allocated(n.data), allocated(filepath.Join(n.data, "history"))
	return s, errors.Join(errs...)
}

// allocated returns the disk space of the files below dir, without the test's filler.
func allocated(dir string) (bytes float64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // a file that vanishes takes no space
		var stat syscall.Stat_t
		if filepath.Base(path) != filler && syscall.Lstat(path, &stat) == nil {
			bytes += float64(stat.Blocks) * 512
		}
		return nil
	})
	return bytes
}

// beyondBounds returns the first sample of each node that exceeds each documented bound.
func beyondBounds(samples []resourceSample, devices, otherUsers, changes int) (findings []string) {
	heap := float64(baseHeap + devices*heapPerDevice + otherUsers*heapPerUser)
	reported := map[string]bool{}
	for _, s := range samples {
		check := func(what string, used, bound float64) {
			if used > bound && !reported[s.name+what] {
				reported[s.name+what] = true
				findings = append(findings, fmt.Sprintf("the %s of %s was %.1f MiB at %s, and its bound is %.1f MiB",
					what, s.name, used/mebibyte, s.at.Format(time.TimeOnly), bound/mebibyte))
			}
		}
		check("heap", s.heap, heap)
		check("resident memory", s.resident, 2*heap)
		check("data directory", s.disk, float64(baseDisk+changes*diskPerChange))
		check("history", s.history, float64(baseHistory+changes*historyPerChange))
	}
	return findings
}

// latestSamples describes the last sample of each node and of the test.
func latestSamples(samples []resourceSample) string {
	texts := map[string]string{}
	for _, s := range samples {
		texts[s.name] = fmt.Sprintf("%s: heap %.1f", s.name, s.heap/mebibyte)
		if s.name != harnessName {
			texts[s.name] += fmt.Sprintf(", resident %.0f, disk %.1f, history %.1f", s.resident/mebibyte, s.disk/mebibyte, s.history/mebibyte)
		}
	}
	text := "MiB"
	for _, name := range sorted(texts) {
		text += "; " + texts[name]
	}
	return text
}

// trend compares the lowest values in the first and in the last third of a process's samples after warmUp. Faults and
// flushes raise the values for a while, but only a leak raises the lowest ones.
type trend struct {
	process
	samples     int
	length      time.Duration
	first, last resourceSample
}

func (t trend) String() string {
	return fmt.Sprintf("%s in %s (%d samples): heap %.1f to %.1f MiB, goroutines %.0f to %.0f, files %.0f to %.0f",
		t.name, t.length.Round(time.Second), t.samples, t.first.heap/mebibyte, t.last.heap/mebibyte,
		t.first.goroutines, t.last.goroutines, t.first.files, t.last.files)
}

// trends returns the trend of each process, in the order of their first samples.
func (m *resourceMeter) trends() (trends []trend) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var order []process
	series := map[process][]resourceSample{}
	for _, s := range m.samples {
		if series[s.process] == nil {
			order = append(order, s.process)
		}
		series[s.process] = append(series[s.process], s)
	}
	for _, p := range order {
		all := series[p]
		for warm := all[0].at.Add(warmUp); len(all) > 1 && all[0].at.Before(warm); {
			all = all[1:]
		}
		third := max(1, len(all)/3)
		trends = append(trends, trend{p, len(all), all[len(all)-1].at.Sub(all[0].at), lowest(all[:third]), lowest(all[len(all)-third:])})
	}
	return trends
}

func lowest(samples []resourceSample) resourceSample {
	low := samples[0]
	for _, s := range samples {
		low.heap, low.goroutines, low.files = min(low.heap, s.heap), min(low.goroutines, s.goroutines), min(low.files, s.files)
	}
	return low
}

// leaks returns the processes that have grown too much, and the nodes that were never sampled.
func leaks(trends []trend, users int) (findings []string) {
	handles := float64(handleGrowth + users)
	for _, t := range trends {
		grown := t.last.heap-t.first.heap > heapGrowth || t.last.goroutines-t.first.goroutines > handles || t.last.files-t.first.files > handles
		if grown && t.length >= minTrendLength {
			findings = append(findings, "a leak of "+t.String())
		}
	}
	for _, name := range soakNodes {
		if !slices.ContainsFunc(trends, func(t trend) bool { return t.name == name }) {
			findings = append(findings, name+" was never sampled")
		}
	}
	return findings
}
