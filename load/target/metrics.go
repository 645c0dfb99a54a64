package target

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"rollcall/node/adminclient"
)

// Sample holds the metrics of one node, or the sum of several, at one time.
type Sample struct {
	Started     float64 // when the process started, in seconds since 1970
	Allocations float64 // objects that it has allocated
	CPU         float64 // CPU seconds since it started
	Memory      float64 // resident bytes, including mapped files; 0 if the node does not know
	Heap        float64 // heap memory, in bytes
	Stack       float64 // stack memory, in bytes
	Taken       float64 // bytes that Go has obtained from the operating system
	Returned    float64 // the part of Taken that Go has released again
	Goroutines  float64
	Descriptors float64
	Actors      float64 // active virtual actors, roughly one per user
	Store       float64 // bytes on disk; known only for nodes that the load tester started
	Sockets     float64
	Deliveries  float64 // items sent to endpoints for the first time
	PeerItems   float64 // items sent to other nodes
	Envelopes   float64 // writes of other nodes, each with any number of items

	Received      float64 // messages and states from other nodes
	ReceivedBytes float64
	Watched       float64 // users whose changes the node gets as a gateway

	CPUs          float64 // GOMAXPROCS of the process
	StoreSeconds  float64 // total time that the store spent writing
	StoreBatches  float64
	CommitSeconds float64 // total time from the arrival of publishes to their commit
	Commits       float64
}

// metric is a field of a Sample, with its name in Prometheus.
type metric struct {
	name  string
	value *float64
	kind  metricKind
}

type metricKind int

const (
	gauge       metricKind = iota
	optional               // a gauge that a node on macOS lacks
	counter                // it never falls while the process runs
	peerCounter            // a counter that only the members of a cluster have
	perPeer                // it has a value for each peer that the node knows, and their sum may fall
)

func (m metric) counts() bool { return m.kind == counter || m.kind == peerCounter }

func (s *Sample) metrics() []metric {
	return []metric{
		{"process_cpu_seconds_total", &s.CPU, counter},
		{"process_start_time_seconds", &s.Started, gauge},
		{"process_resident_memory_bytes", &s.Memory, optional},
		{"process_open_fds", &s.Descriptors, gauge},
		{"go_memstats_mallocs_total", &s.Allocations, counter},
		{"go_memstats_heap_alloc_bytes", &s.Heap, gauge},
		{"go_memstats_stack_inuse_bytes", &s.Stack, gauge},
		{"go_memstats_sys_bytes", &s.Taken, gauge},
		{"go_memstats_heap_released_bytes", &s.Returned, gauge},
		{"go_goroutines", &s.Goroutines, gauge},
		{"go_sched_gomaxprocs_threads", &s.CPUs, gauge},
		{"rollcall_actor_active", &s.Actors, gauge},
		{"rollcall_sockets", &s.Sockets, gauge},
		{"rollcall_watched_users", &s.Watched, gauge},
		{"rollcall_deliveries_total", &s.Deliveries, counter},
		{"rollcall_store_batch_seconds_sum", &s.StoreSeconds, counter},
		{"rollcall_store_batch_seconds_count", &s.StoreBatches, counter},
		{"rollcall_publish_commit_seconds_sum", &s.CommitSeconds, counter},
		{"rollcall_publish_commit_seconds_count", &s.Commits, counter},
		{"rollcall_peer_sent_total", &s.PeerItems, perPeer},
		{"rollcall_peers_envelopes_total", &s.Envelopes, peerCounter},
		{"rollcall_peers_received_total", &s.Received, peerCounter},
		{"rollcall_peers_received_bytes_total", &s.ReceivedBytes, peerCounter},
	}
}

// Text returns the sample as a node would serve it.
func (s Sample) Text() string {
	var text strings.Builder
	for _, m := range s.metrics() {
		fmt.Fprintf(&text, "%s %g\n", m.name, *m.value)
	}
	return text.String()
}

// Add adds o to s.
func (s *Sample) Add(o Sample) {
	other := o.metrics()
	for i, m := range s.metrics() {
		*m.value += *other[i].value
	}
	s.Store += o.Store
}

// counters returns s without its gauges.
func (s Sample) counters() Sample {
	for _, m := range s.metrics() {
		if !m.counts() {
			*m.value = 0
		}
	}
	s.Store = 0
	return s
}

// since returns the gauges of s, and what its counters have gained on those of an earlier sample.
func (s Sample) since(earlier Sample) Sample {
	before := earlier.metrics()
	for i, m := range s.metrics() {
		if m.counts() {
			*m.value -= *before[i].value
		}
	}
	return s
}

// mostMetrics limits the size of a metrics response, in bytes. Real ones are far smaller.
const mostMetrics = 4 << 20

// Scrape reads the metrics of nodes, by the URLs of their admin listeners, and adds them up.
func Scrape(ctx context.Context, admins []string) (Sample, error) {
	var sum Sample
	for _, admin := range admins {
		s, err := scrape(ctx, admin, false)
		if err != nil {
			return Sample{}, err
		}
		sum.Add(s)
	}
	return sum, nil
}

// Collected is like Scrape, but first makes the nodes run the garbage collector.
func Collected(ctx context.Context, admins []string) (Sample, error) {
	for range collections {
		for _, admin := range admins {
			if _, err := get(ctx, admin+"/debug/pprof/heap?gc=1"); err != nil {
				return Sample{}, err
			}
		}
	}
	return Scrape(ctx, admins)
}

// collections is the number of garbage collections needed to free unused memory. Each halves idle stacks, and
// sync.Pools are emptied by the second.
const collections = 3

func scrape(ctx context.Context, admin string, clustered bool) (Sample, error) {
	url := strings.TrimRight(admin, "/") + "/metrics"
	text, err := get(ctx, url)
	if err != nil {
		return Sample{}, err
	}
	s, err := parseMetrics(text, clustered)
	if err != nil {
		return Sample{}, fmt.Errorf("metrics: the answer of %s %w", url, err)
	}
	return s, nil
}

// get returns a whole answer, or an error.
func get(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, client.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	res, err := adminclient.Do(req)
	if err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, mostMetrics+1))
	switch {
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("metrics: %s is answered %s: %.300s", url, res.Status, advice(url, res.StatusCode, text))
	case err != nil:
		return nil, fmt.Errorf("metrics: the answer of %s breaks off: %w", url, err)
	case len(text) > mostMetrics:
		return nil, fmt.Errorf("metrics: the answer of %s is larger than %d MiB", url, mostMetrics>>20)
	}
	return text, nil
}

// parseMetrics reads the text format of Prometheus. It refuses a text that lacks a metric, because one that was cut at the end
// of a line shows that in no other way. Its errors continue a sentence about the text.
func parseMetrics(text []byte, clustered bool) (Sample, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return Sample{}, fmt.Errorf("is garbled: %.200s", err.Error())
	}
	var s Sample
	var lacking []string
	for _, m := range s.metrics() {
		switch values := valuesOf(families, m.name); {
		case m.kind == perPeer:
			for _, v := range values {
				*m.value += v
			}
		case len(values) == 0 && m.kind == peerCounter && !clustered:
		case len(values) == 0 && m.kind == optional:
		case len(values) == 0:
			lacking = append(lacking, m.name)
		case len(values) > 1 || !(values[0] >= 0 && values[0] < 1e18):
			return Sample{}, fmt.Errorf("is garbled: %s is %.100s", m.name, fmt.Sprint(values))
		default:
			*m.value = values[0]
		}
	}
	switch {
	case len(lacking) == 0:
		return s, nil
	case s == Sample{}:
		return Sample{}, errors.New("has no Rollcall metrics")
	}
	return Sample{}, fmt.Errorf("lacks %s", lacking[0])
}

// valuesOf returns the values of a counter or a gauge, or of the sum or the count of a histogram.
func valuesOf(families map[string]*dto.MetricFamily, name string) (values []float64) {
	for _, m := range families[name].GetMetric() {
		values = append(values, m.GetCounter().GetValue()+m.GetGauge().GetValue()+m.GetUntyped().GetValue()) // it is one of them
	}
	at := strings.LastIndexByte(name, '_')
	for _, m := range families[name[:at]].GetMetric() {
		switch h, part := m.GetHistogram(), name[at+1:]; {
		case h == nil:
		case part == "sum" && h.SampleSum != nil:
			values = append(values, h.GetSampleSum())
		case part == "count" && h.SampleCount != nil:
			values = append(values, float64(h.GetSampleCount()))
		}
	}
	return values
}

// advice says what to do about a refused request for metrics.
func advice(url string, status int, body []byte) string {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return "give a token with --admin-token-file"
	case strings.Contains(url, "/admin/v1/members/"):
		// The listener is right, and says what is wrong with the member.
		return string(bytes.TrimSpace(body))
	}
	return "name the node's admin listener"
}
