package node

import (
	"context"

	"rollcall/gateway/auth"
	"rollcall/internal/wheel"
	"rollcall/node/admin"
	"rollcall/node/autotls"
	"rollcall/node/health"
)

// newMonitor returns the source of this node's figures in the health report.
func (n *Node) newMonitor(c *Config) *admin.Monitor {
	m := admin.MonitorConfig{
		Metrics: n.registry, Traffic: n.actorMetrics, MinCopies: c.Min, Draining: n.drain.draining, LastBackup: n.lastBackup.Time,
		Issuers: func() []health.Issuer { return issuers(c.Verifier) }, Now: c.Now, Conditions: n.conditions,
	}
	if c.Server.Admin != nil {
		m.Admin = c.Server.Admin.Addr().String()
	}
	if r := c.Server.Renewer; r != nil {
		m.Renewal = func() health.Renewal { return renewal(r.Status()) }
	}
	return admin.NewMonitor(m)
}

func renewal(s autotls.Status) health.Renewal {
	r := health.Renewal{Host: s.Host, Authority: s.Directory, Due: s.RenewAt}
	if s.Err != nil {
		r.Error = s.Err.Error()
	}
	return r
}

func issuers(v *auth.Verifier) (list []health.Issuer) {
	v.EachRemoteIssuer(func(url string, keys int, err error) {
		issuer := health.Issuer{URL: url, Keys: keys}
		if err != nil {
			issuer.Error = err.Error()
		}
		list = append(list, issuer)
	})
	return list
}

// sampleHealth feeds the monitor periodically until ctx is done.
func (n *Node) sampleHealth(ctx context.Context) {
	defer n.panics.One("the samples for the health report")
	for ctx.Err() == nil {
		n.monitor.Sample()
		select {
		case <-ctx.Done():
		case <-wheel.Tick(admin.SampleEvery):
		}
	}
}
