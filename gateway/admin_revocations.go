package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rollcall/actors"
	"rollcall/messages"
	"rollcall/presence"
)

// RevocationReport is the refusal of a user's or an application's tokens.
type RevocationReport struct {
	Tenant       string    `json:"tenant"`
	User         string    `json:"user,omitempty"`
	Name         string    `json:"name,omitempty"` // by which the operator called the user
	Application  string    `json:"application,omitempty"`
	From         time.Time `json:"from"`
	IssuedBefore time.Time `json:"issuedBefore,omitzero"` // zero: all tokens
	Reason       string    `json:"reason,omitempty"`
}

// RevocationsReport is the answer of GET /admin/v1/revocations.
type RevocationsReport struct {
	Total       int                `json:"total"`
	Revocations []RevocationReport `json:"revocations"` // up to the limit, the newest first
	Missing     []MissingNode      `json:"missing"`     // nodes that are not known to have the same
}

// RevokeReport is the answer of PUT and DELETE /admin/v1/revocations.
type RevokeReport struct {
	Revocation RevocationReport `json:"revocation"`
	Nodes      int              `json:"nodes"`  // that have stored it
	Closed     int              `json:"closed"` // connections
	Missing    []MissingNode    `json:"missing"`
}

func revocationReport(r *messages.Revocation) RevocationReport {
	report := RevocationReport{
		Tenant: presence.TenantID(r.Tenant).String(), Name: r.Name, Application: r.Application, From: time.UnixMilli(r.From).UTC(), Reason: r.Reason,
	}
	if r.Mri != "" {
		report.User = report.Tenant + "/" + r.Mri
	}
	if r.IssuedBefore != 0 {
		report.IssuedBefore = time.UnixMilli(r.IssuedBefore).UTC()
	}
	return report
}

func (n *Node) listRevocations(q *adminQuery) (*RevocationsReport, error) {
	tenant, limit := parameter(q, "tenant", n.namedTenant), cmp.Or(q.number("limit", actors.MaxRevocations), maxRows)
	if err := q.check(); err != nil {
		return nil, err
	}
	sums, missing := survey[uint64](q.request.Context(), n, "revocations", nil)
	for _, a := range sums {
		if a.Answer != n.actors.Revocations().Sum() {
			missing = append(missing, MissingNode{a.ID, a.Name, "its list differs; nodes compare theirs every 5 s"})
		}
	}
	list := slices.DeleteFunc(n.actors.Revocations().List(), func(r *messages.Revocation) bool {
		return tenant != presence.TenantID{} && tenant != presence.TenantID(r.Tenant)
	})
	report := &RevocationsReport{Total: len(list), Revocations: []RevocationReport{}, Missing: missing}
	for _, r := range firstRows(list, limit, func(a, b *messages.Revocation) int { return cmp.Compare(b.Version, a.Version) }) {
		report.Revocations = append(report.Revocations, revocationReport(r))
	}
	return report, nil
}

func (n *Node) localRevocationSum(context.Context, struct{}) (uint64, error) {
	return n.actors.Revocations().Sum(), nil
}

// readRevoked reads whose tokens a request is about.
func readRevoked(q *adminQuery, now time.Time) *messages.Revocation {
	u := q.user("user")
	r := &messages.Revocation{Mri: u.MRI, Application: q.text("application"), From: now.UnixMilli()}
	_, r.Name, _ = presence.ParseNamed(q.text("user"), u.Tenant) // its mistakes are noted
	if u.Application() {
		q.fail("user", "that is an application: give its id as application")
	}
	if r.Application != "" {
		var err error
		if u.Tenant, err = q.node.namedTenant(q.text("tenant")); err != nil {
			q.fail("application", err.Error())
		}
	}
	r.Tenant = u.Tenant[:]
	return r
}

func (n *Node) revoke(q *adminQuery) (*RevokeReport, error) {
	now := n.now()
	r := readRevoked(q, now)
	r.Reason, r.From = q.text("reason"), max(r.From, q.moment("from", now, false).UnixMilli())
	if before := q.moment("issuedBefore", now, true); before.After(now) {
		q.fail("issuedBefore", "must not be in the future")
	} else if !before.IsZero() {
		r.IssuedBefore = before.UnixMilli()
	}
	return n.spreadRevocation(q, r, "tokens revoked")
}

func (n *Node) liftRevocation(q *adminQuery) (*RevokeReport, error) {
	r := readRevoked(q, n.now())
	r.Lifted = true
	return n.spreadRevocation(q, r, "revocation lifted")
}

func (n *Node) spreadRevocation(q *adminQuery, r *messages.Revocation, what string) (*RevokeReport, error) {
	if err := cmp.Or(q.check("user", "application"), n.actors.Revocations().StampContext(q.request.Context(), r)); err != nil {
		return nil, err
	}
	answers, missing := survey[int](q.request.Context(), n, "revoke", r.Encode())
	report := &RevokeReport{Revocation: revocationReport(r), Nodes: len(answers), Missing: missing}
	for _, a := range answers {
		report.Closed += a.Answer
	}
	q.audit(what, "nodes", report.Nodes, "missing", len(missing))
	return report, nil
}

// localRevoke counts the connections that a revocation ends.
func (n *Node) localRevoke(ctx context.Context, encoded []byte) (int, error) {
	r := &messages.Revocation{}
	if err := r.UnmarshalVT(encoded); err != nil {
		return 0, err
	}
	open := n.native.Connections() // before enforceRevocations ends them
	err := n.actors.Revocations().Put(ctx, r)
	return n.native.EndRevoked(open), err
}

// enforceRevocations ends connections and subscriptions whenever a revocation is learnt or comes into force.
func (n *Node) enforceRevocations(ctx context.Context) {
	defer n.panics.All("the revocation of tokens")
	for {
		var due <-chan time.Time
		if wait, ok := nextRevocation(n.actors.Revocations().List(), n.now()); ok {
			due = time.After(wait)
		}
		n.native.EndRevoked(n.native.Connections())
		n.webhooks.EndRevoked()
		select {
		case <-n.actors.Revocations().Changed():
		case <-due:
		case <-ctx.Done():
			return
		}
	}
}

// nextRevocation is when to look again for one that is not in force yet: within a minute, since
// the clock may be set meanwhile.
func nextRevocation(list []*messages.Revocation, now time.Time) (wait time.Duration, ok bool) {
	wait = time.Minute
	for _, r := range list {
		if !r.InForce(now) {
			wait, ok = min(wait, time.UnixMilli(r.From).Sub(now)), true
		}
	}
	return wait, ok
}
