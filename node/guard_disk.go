package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/gossip"
	"rollcall/cluster/topology"
	"rollcall/internal/wheel"
)

const (
	diskCheckEvery = 250 * time.Millisecond
	// slowSync is the shortest fsync duration that counts as slow.
	slowSync = 200 * time.Millisecond
	// slowRatio is the factor by which an fsync must be slower than those of most other members to count as slow.
	slowRatio = 4
	// A disk is declared slow after slowChecks consecutive slow checks, and healthy again after wellChecks consecutive
	// fast ones.
	slowChecks = int(1500 * time.Millisecond / diskCheckEvery)
	wellChecks = int(10 * time.Second / diskCheckEvery)
)

// diskGuard decides whether this node's disk is slow. A node with a slow disk keeps its replicas, but other members take
// over the ownership of its shards. The guard counts checks instead of measuring time, so that a pause of the process
// counts as one check.
type diskGuard struct {
	syncTime func() time.Duration
	gauge    prometheus.Gauge

	slow    bool
	against int // consecutive checks whose result differs from g.slow
}

// check updates g.slow from the fsync times of this node and of the other owners, and reports whether it changed.
func (g *diskGuard) check(own time.Duration, others []time.Duration) (changed bool) {
	unknown := len(others) == 0 // missing readings from the others must not reset the count
	contradicts, needed := own >= slowSync && (unknown || slowerThanMost(own, others)), slowChecks
	if g.slow {
		contradicts, needed = own < slowSync, wellChecks
	}
	if g.against++; !contradicts {
		g.against = 0
	}
	if g.against < needed || unknown && !g.slow {
		return false
	}
	g.slow, g.against = !g.slow, 0
	return true
}

func slowerThanMost(own time.Duration, others []time.Duration) bool {
	quicker := 0
	for _, d := range others {
		if slowRatio*d <= own {
			quicker++
		}
	}
	return 2*quicker > len(others)
}

// newDiskGuard returns the guard of a disk and registers its metrics. syncTime returns the duration of the last probe.
func newDiskGuard(syncTime func() time.Duration, r prometheus.Registerer) *diskGuard {
	slow := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "rollcall_store_disk_slow", Help: "1 while the disk is so much slower than the other nodes' that they serve this node's users.",
	})
	r.MustRegister(slow, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "rollcall_store_disk_sync_seconds", Help: "Time of the last probe of the disk, a sync of one byte. 0 outside a cluster.",
	}, func() float64 { return syncTime().Seconds() }))
	return &diskGuard{syncTime: syncTime, gauge: slow}
}

// Run checks the disk periodically and publishes the verdict through gossip, until ctx is done.
func (g *diskGuard) Run(ctx context.Context, members *gossip.Gossip, log *slog.Logger) {
	for {
		select {
		case <-wheel.Tick(diskCheckEvery):
		case <-ctx.Done():
			return
		}
		own, others := g.syncTime(), members.SyncTimes()
		if !g.check(own, others) {
			continue
		}
		members.Update(func(m *topology.Member) { m.SlowDisk = g.slow })
		if g.slow {
			g.gauge.Set(1)
			log.Warn("the disk is slow: other nodes take over this node's shards", "sync", own, "others", others)
		} else {
			g.gauge.Set(0)
			log.Info("the disk is fast again: this node takes its shards back", "sync", own)
		}
	}
}
