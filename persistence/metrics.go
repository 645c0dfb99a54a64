package persistence

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the store's Prometheus metrics. They are registered while the store is open, unless registerer is nil.
type metrics struct {
	registerer prometheus.Registerer
	registered []prometheus.Collector

	commits, failures, refused, loads prometheus.Counter
	aside, panics                     prometheus.Counter
	batches, seconds                  prometheus.Histogram
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "rollcall_store_" + name, Help: help})
	}
	return &metrics{
		registerer: registerer,
		commits:    counter("commits_total", "Commits that are on the disk."),
		failures:   counter("commit_failures_total", "Commits that failed in storage."),
		refused:    counter("refused_total", "Commits and loads refused because a queue was full."),
		loads:      counter("loads_total", "Loads answered."),
		aside:      counter("unreadable_total", "Stored values that could not be read and were put aside."),
		panics:     counter("panics_total", "Answers of the store that ended in a panic of who got them: bugs."),
		batches: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "rollcall_store_batch_commits", Help: "Commits that shared one transaction.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 9),
		}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "rollcall_store_batch_seconds", Help: "Time from taking a batch to its sync.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 15),
		}),
	}
}

// publish registers all metrics. s must be open, because the gauges read from it.
func (m *metrics) publish(s *Store) error {
	return m.register(m.commits, m.failures, m.refused, m.loads, m.aside, m.panics, m.batches, m.seconds,
		gauge("queued", "Commits waiting for the writer.", func() float64 { return float64(s.writer.Depth()) }),
		gauge("writable", "1 while commits are taken, 0 while the disk is full.", func() float64 { return truth(s.Writable()) }),
		gauge("disk_free_bytes", "Free space on the disk of the data directory.", func() float64 { return float64(s.guard.Free()) }),
		gauge("disk_min_free_bytes", "Free space below which commits are refused.", func() float64 { return float64(s.guard.Limit()) }),
		gauge("feed_bytes", "Bytes of change feed kept, about.", func() float64 {
			total, _ := s.feed.Sizes()
			return float64(total)
		}))
}

func gauge(name, help string, value func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "rollcall_store_" + name, Help: help}, value)
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (m *metrics) register(all ...prometheus.Collector) error {
	if m.registerer == nil {
		return nil
	}
	for _, c := range all {
		if err := m.registerer.Register(c); err != nil {
			m.unregister()
			return fmt.Errorf("persistence: register metrics: %w", err)
		}
		m.registered = append(m.registered, c)
	}
	return nil
}

func (m *metrics) unregister() {
	for _, c := range m.registered {
		m.registerer.Unregister(c)
	}
	m.registered = nil
}
