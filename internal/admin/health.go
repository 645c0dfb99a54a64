package admin

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"rollcall/gateway/front"
	"rollcall/internal/health"
	"rollcall/internal/health/monitor"
	"rollcall/internal/pause"
	"rollcall/messages"
)

const (
	// healthWait is how long a health report waits for a member's figures.
	healthWait = 2 * time.Second
	// A node that may drain before its rivals checks again every rivalPause, until they give up or rivalWait has passed.
	rivalPause = 50 * time.Millisecond
	rivalWait  = 5 * time.Second
)

// healthRoutes serves the health report, and the check before a safe drain.
type healthRoutes struct {
	view     *clusterView
	surveyor *surveyor
	monitor  *monitor.Monitor
	ready    func() error
	now      func() time.Time

	wantsToDrain atomic.Int32 // number of calls of drainIfSafe in progress
}

// serve serves GET /admin/v1/health. The status is 200 whatever the verdict.
func (h *healthRoutes) serve(w http.ResponseWriter, r *http.Request) {
	front.WriteJSON(w, http.StatusOK, h.report(r.Context()))
}

func (h *healthRoutes) report(ctx context.Context) health.Report {
	ctx, cancel := context.WithTimeout(ctx, healthWait)
	defer cancel()
	v := health.View{Cluster: h.view.Cluster, Self: h.view.ID, Asked: h.now()}
	answers, missing := survey[health.Figures](ctx, h.surveyor, "health", nil)
	// This node's figures come from the same list of members as the report, which may have changed during the survey.
	cluster := h.view.report()
	own := h.figures(cluster)
	v.Now = h.now()
	for _, m := range cluster.HealthMembers() {
		n := health.Node{Member: m}
		answer := slices.IndexFunc(answers, func(a nodeAnswer[health.Figures]) bool { return a.ID == m.ID })
		failure := slices.IndexFunc(missing, func(f MissingNode) bool { return f.ID == m.ID })
		switch {
		case m.ID == v.Self:
			n.Figures = &own
		case !m.Live():
		case answer >= 0:
			n.Figures = &answers[answer].Answer
		case failure < 0:
			n.Silent = "it has only just joined"
		case missing[failure].Reason == errOlderRelease.Error():
			n.Older = true
		default:
			n.Silent = missing[failure].Reason
		}
		v.Nodes = append(v.Nodes, n)
	}
	return health.Judge(v)
}

// figures returns this node's figures, given its view of the cluster.
func (h *healthRoutes) figures(r *ClusterReport) health.Figures {
	// This is read before Draining. drainIfSafe begins the drain before it lowers the counter, so one of the two shows.
	wantsToDrain := h.wantsToDrain.Load() > 0
	f := r.CompleteFigures(h.monitor.Figures(r.HealthMembers()))
	f.WantsToDrain = wantsToDrain
	if err := h.ready(); err != nil {
		f.NotReady = err.Error()
	}
	return f
}

func (h *healthRoutes) localHealth(context.Context, struct{}) (health.Figures, error) {
	return h.figures(h.view.report()), nil
}

// drainIfSafe begins the drain, unless the health report has a reason against it.
//
// The node shows its intention in its figures before it asks the others for theirs. So of two nodes that want to drain
// at the same time at least one sees the other, and they never both go ahead.
func (h *healthRoutes) drainIfSafe(ctx context.Context, drain Drain) error {
	h.wantsToDrain.Add(1)
	defer h.wantsToDrain.Add(-1)
	for until := time.Now().Add(rivalWait); ; {
		report := h.report(ctx)
		self := report.Node(report.Self)
		if self.SafeToDrain || self.Figures.Draining {
			drain.Begin()
			return nil
		}
		if !report.DrainsFirst() || time.Now().After(until) || pause.For(ctx, rivalPause) != nil {
			return messages.ErrBadRequest.With("the node was not drained, because that is not safe now:\n" + strings.Join(self.DrainRisks, "\n"))
		}
	}
}

func (h *healthRoutes) localForget(_ context.Context, member string) ([]health.Member, error) {
	return h.monitor.Forget(member), nil
}

// forget removes a member that is gone from the rosters of all nodes, and returns the entries that it has removed.
func (h *healthRoutes) forget(ctx context.Context, member string) (forgotten []MemberReport) {
	answers, _ := survey[[]health.Member](ctx, h.surveyor, "forget", member) // the others overrule a node that misses this
	gone := h.monitor.Forget(member)
	for _, from := range answers {
		gone = append(gone, from.Answer...)
	}
	for _, m := range gone {
		if !slices.ContainsFunc(forgotten, func(f MemberReport) bool { return f.ID == m.ID }) {
			forgotten = append(forgotten, MemberReport{
				ID: m.ID, Name: m.Name, Version: m.Version, State: m.State, Since: m.Since, GossipKeys: []string{}, Roles: []string{},
			})
		}
	}
	return forgotten
}

// HealthMembers returns the members in the form that package health takes.
func (r *ClusterReport) HealthMembers() []health.Member {
	list := make([]health.Member, len(r.Members))
	for i, m := range r.Members {
		list[i] = health.Member{
			ID: m.ID, Name: m.Name, Version: m.Version, State: m.State, Since: m.Since, Started: time.UnixMilli(int64(m.Incarnation)).UTC(),
			Stores: slices.Contains(m.Roles, "presence"), Gateway: slices.Contains(m.Roles, "gateway"), Leaving: m.Leaving,
		}
	}
	return list
}

// CompleteFigures returns f together with what the report says about the node that made it.
func (r *ClusterReport) CompleteFigures(f health.Figures) health.Figures {
	s := &r.Shards
	f.Table, f.Unsettled, f.KeptForOthers = r.TableHash, r.Copies.Unsettled, r.Copies.Extra
	f.Moving = s.Awaited + s.Taking + s.Held + s.Yielding
	if r.Gossip != nil {
		f.Expect = r.Gossip.Expect
	}
	host, port, _ := net.SplitHostPort(f.Admin)
	for _, m := range r.Members {
		// A listener on all interfaces can be reached at the host that the other nodes use.
		if peerHost, _, err := net.SplitHostPort(m.Addr); err == nil && m.ID == r.Self && net.ParseIP(host).IsUnspecified() {
			f.Admin = net.JoinHostPort(peerHost, port)
		}
	}
	return f
}
