package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/gossip"
	"rollcall/cluster/topology"
)

// memberNames gives members their names in the log and in metrics. The parts of a node know ids only.
type memberNames struct {
	own    gossip.Profile
	gossip atomic.Pointer[gossip.Gossip] // nil while the node is alone
}

// nameMembers is called before any part gets the log.
func (n *Node) nameMembers(c *Config) {
	n.names.own = gossip.Profile{Name: c.Name, Version: c.Build.Version}
	c.Log = slog.New(namingHandler{c.Log.Handler(), &n.names})
	n.log = c.Log
	n.registry.MustRegister(memberInfo{n})
}

// namingHandler adds names to a line that has members' ids or addresses.
type namingHandler struct {
	slog.Handler
	names *memberNames
}

func (h namingHandler) Handle(ctx context.Context, r slog.Record) error {
	if g := h.names.gossip.Load(); g != nil {
		r = r.Clone()
		r.AddAttrs(namesIn(r, g)...)
	}
	return h.Handler.Handle(ctx, r)
}

func namesIn(r slog.Record, g *gossip.Gossip) (added []slog.Attr) {
	for a := range r.Attrs {
		switch a.Key {
		case "member", "peer", "owner", "from", "id":
			if name := g.NameOf(topology.NodeOf(a.Value.String())); name != "" {
				return append(added, slog.String("member_name", name))
			}
		case "new", "gone":
			ids, _ := a.Value.Any().([]string)
			var names []string
			for _, id := range ids {
				names = append(names, cmp.Or(g.NameOf(topology.NodeOf(id)), id))
			}
			if names != nil {
				added = append(added, slog.Any(a.Key+"_names", names))
			}
		}
	}
	return added
}

func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return namingHandler{h.Handler.WithAttrs(attrs), h.names}
}

func (h namingHandler) WithGroup(name string) slog.Handler {
	return namingHandler{h.Handler.WithGroup(name), h.names}
}

var (
	memberInfoDesc = prometheus.NewDesc("rollcall_member_info",
		"1 for each member that this node knows, itself included. Join on peer to show names in place of ids.", []string{"peer", "name", "version"}, nil)
	keyInfoDesc = prometheus.NewDesc("rollcall_gossip_key_primary",
		"For each gossip key of this node: 1 if it encrypts, 0 if it only decrypts.", []string{"fingerprint"}, nil)
)

// memberInfo collects the members' profiles.
type memberInfo struct{ node *Node }

func (memberInfo) Describe(out chan<- *prometheus.Desc) {
	out <- memberInfoDesc
	out <- keyInfoDesc
}

func (m memberInfo) Collect(out chan<- prometheus.Metric) {
	known := []gossip.Peer{{Member: m.node.self, Profile: m.node.names.own}}
	if g := m.node.names.gossip.Load(); g != nil {
		known = g.Status().Members
	}
	for _, p := range known {
		out <- prometheus.MustNewConstMetric(memberInfoDesc, prometheus.GaugeValue, 1, p.ID, cmp.Or(p.Profile.Name, p.ID), p.Profile.Version)
		if p.ID != m.node.self.ID {
			continue
		}
		primary := 1.0
		for _, key := range fingerprints(p.Profile) {
			out <- prometheus.MustNewConstMetric(keyInfoDesc, prometheus.GaugeValue, primary, key)
			primary = 0
		}
	}
}

func fingerprints(p gossip.Profile) []string {
	return strings.FieldsFunc(p.Keys, func(r rune) bool { return r == ',' })
}
