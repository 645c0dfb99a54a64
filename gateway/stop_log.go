package gateway

import (
	"context"
	"log/slog"
	"slices"

	"rollcall/cluster/topology"
)

// peerLog is the log for trouble with other nodes. While the whole cluster stops, broken connections and
// unheard goodbyes are expected, and are no warnings.
func (n *Node) peerLog() *slog.Logger {
	return slog.New(stopHandler{n.log.Handler(), func() bool {
		return (n.drain.draining() || n.closing.Load()) && !othersStay(n.actors.Table().Members, n.actors.Node())
	}})
}

func othersStay(members []topology.Member, self string) bool {
	return slices.ContainsFunc(members, func(m topology.Member) bool { return m.ID != self && !m.Leaving })
}

// stopHandler turns warnings into debug lines while allStop holds.
type stopHandler struct {
	slog.Handler
	allStop func() bool
}

func (h stopHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelWarn && h.allStop() {
		if r.Level = slog.LevelDebug; !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h stopHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return stopHandler{h.Handler.WithAttrs(attrs), h.allStop}
}

func (h stopHandler) WithGroup(name string) slog.Handler {
	return stopHandler{h.Handler.WithGroup(name), h.allStop}
}
