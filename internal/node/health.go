package node

import (
	"context"
	"path/filepath"
	"time"

	"rollcall/internal/health"
	"rollcall/internal/health/monitor"
)

// newMonitor returns the source of this node's figures in the health report.
func (n *Node) newMonitor(c *Config) *monitor.Monitor {
	m := monitor.Config{
		Metrics: n.registry, Traffic: n.actorMetrics, MinCopies: c.Min, Draining: n.drain.draining, Issuers: n.issuers,
		LastBackup: n.lastBackup.Time, Now: c.Now, Log: c.Log,
	}
	if c.Cluster != nil {
		m.RosterFile = filepath.Join(c.Store.Dir, "roster")
	}
	if c.Server.Admin != nil {
		m.Admin = c.Server.Admin.Addr().String()
	}
	return monitor.New(m)
}

func (n *Node) issuers() (list []health.Issuer) {
	n.Front.Verifier.EachRemoteIssuer(func(url string, keys int, err error) {
		issuer := health.Issuer{URL: url, Keys: keys}
		if err != nil {
			issuer.Error = err.Error()
		}
		list = append(list, issuer)
	})
	return list
}

// sampleHealth feeds the monitor at once, then periodically, and a last time when ctx is done.
func (n *Node) sampleHealth(ctx context.Context) {
	defer n.panics.One("the samples for the health report")
	tick := time.NewTicker(monitor.SampleEvery)
	defer tick.Stop()
	sample := func() { n.monitor.Sample(n.Report().HealthMembers()) }
	for sample(); ctx.Err() == nil; sample() {
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}
