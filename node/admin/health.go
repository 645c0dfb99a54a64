package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"rollcall/gateway/front"
	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/node/health"
	"rollcall/persistence/table"
	"rollcall/persistence/table/dirstore"
	"rollcall/presence"
	"rollcall/presence/policysetting"
)

const (
	// healthWait is how long a health report waits for a member's figures.
	healthWait = 2 * time.Second
	// compareWait is the part of healthWait in which a node compares its replicated table with the others.
	compareWait = 1200 * time.Millisecond
	// A node that may drain before its rivals checks again every rivalPause, until they give up or rivalWait has passed.
	rivalPause = 50 * time.Millisecond
	rivalWait  = 5 * time.Second
)

// healthRoutes serves the health report, and the check before a safe drain.
type healthRoutes struct {
	view        *clusterView
	surveyor    *surveyor
	monitor     *Monitor
	directories *dirstore.Service
	ready       func() error
	now         func() time.Time

	wantsToDrain atomic.Int32 // number of calls of drainIfSafe in progress
}

// serve serves GET /admin/v1/health. The status is 200 whatever the verdict.
func (h *healthRoutes) serve(w http.ResponseWriter, r *http.Request) {
	report := h.report(r.Context())
	report.Revision = strconv.FormatUint(h.view.actors.Data.Table.Sum(), 36)
	front.WriteJSON(w, http.StatusOK, report)
}

func (h *healthRoutes) report(ctx context.Context) health.Report {
	ctx, cancel := context.WithTimeout(ctx, healthWait)
	defer cancel()
	v := health.View{Cluster: h.view.Cluster, Self: h.view.ID, Asked: h.now()}
	answers, missing := survey[health.Figures](ctx, h.surveyor, "health", nil)
	// This node's figures come from the same list of members as the report, which may have changed during the survey.
	listed := h.view.gossiped()
	own := h.figures(listed)
	if i := slices.IndexFunc(answers, func(a nodeAnswer[health.Figures]) bool { return a.ID == v.Self }); i >= 0 {
		own.Rows = answers[i].Answer.Rows
	}
	v.Now = h.now()
	for _, m := range listed.HealthMembers() {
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
	f := r.CompleteFigures(h.monitor.Figures())
	h.view.updateRoster()
	f.WantsToDrain, f.Absent, f.RemembersSince = wantsToDrain, h.view.Roster.Absent(), h.view.Roster.Record().Began
	f.NotHandedOver, f.Tenants = h.view.Roster.Record().NotHandedOver(), h.tenants()
	if h.view.Compared != nil {
		f.Settings = h.view.Compared()
	}
	if err := h.ready(); err != nil {
		f.NotReady = err.Error()
	}
	return f
}

func (h *healthRoutes) tenants() (t health.Tenants) {
	policies := h.view.actors.Data.Policies
	if policies.HasDefaults() {
		t.DefaultPolicy = sumOfDefault(policies.Default())
	}
	return t
}

// sumOfDefault returns the checksum by which members compare their default policies. A member of 1.1.0 gets the same for the
// same settings, so a newer setting counts only if it is changed.
func sumOfDefault(p presence.Policy) string {
	if p.Federation == presence.Unchosen {
		p.Federation = presence.Open
	}
	values := []string{presence.Version(0).String()}
	for _, s := range policysetting.All {
		if s.Name != "background" || p.Background != presence.DefaultPolicy(p.Tenant).Background {
			values = append(values, fmt.Sprint(formatSetting(s, &p)))
		}
	}
	return fmt.Sprintf("%016x", table.Hash([]byte("{"+strings.Join(values, " ")+"}")))
}

func (h *healthRoutes) localHealth(ctx context.Context, _ struct{}) (health.Figures, error) {
	rows := h.rows(ctx)
	f := h.figures(h.view.gossiped())
	f.Rows = rows
	return f, nil
}

// rows compares this node's replicated table with those of all members, and with its own disk.
func (h *healthRoutes) rows(ctx context.Context) (r health.Rows) {
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	a := h.view.actors
	r.Unsaved = a.Data.Table.Flush(ctx) != nil
	if member, err := a.Data.Table.CatchUp(ctx); member != "" {
		r.Behind, r.Why = member, front.Refusal(err).Text
	}
	return r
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
			return errUnsafeDrain(self.DrainRisks...)
		}
	}
}

func errUnsafeDrain(risks ...string) error {
	return messages.ErrBadRequest.With("the node was not drained, because that is not safe now:\n" + strings.Join(risks, "\n"))
}

// HealthMembers returns the members in the form that package health takes.
func (r *ClusterReport) HealthMembers() []health.Member {
	list := make([]health.Member, len(r.Members))
	for i, m := range r.Members {
		list[i] = health.Member{
			ID: m.ID, Name: m.Name, Version: m.Version, State: m.State, Since: m.Since, Started: time.UnixMilli(int64(m.Incarnation)).UTC(),
			Stores: slices.Contains(m.Roles, "presence"), Gateway: slices.Contains(m.Roles, "gateway"), Leaving: m.Leaving,
			Protocol: m.Protocol, Addr: m.Addr,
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
