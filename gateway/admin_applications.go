package gateway

import (
	"context"
	"fmt"
	"slices"

	"rollcall/internal/parse"
	"rollcall/presence"
)

// namedApplication is an application in an operator's request. Its tenant is zero if the request names none.
type namedApplication struct {
	Tenant presence.TenantID
	ID     string
}

// application reads the parameters application and tenant.
func (q *adminQuery) application() namedApplication {
	tenant := parameter(q, "tenant", q.node.namedTenant)
	q.app.ID, q.app.Tenant = parse.Application(q.text("application"), tenant)
	if q.app.ID == "" && q.values.Has("application") {
		q.fail("application", "want an application's id")
	}
	return q.app
}

// unseenApplication warns of an application whose tokens no node has accepted. A node that does not
// answer may have, so then there is no warning.
func (n *Node) unseenApplication(ctx context.Context, a namedApplication) []string {
	if a.ID == "" || n.Front.Applications.Has(a.Tenant, a.ID) {
		return nil
	}
	answers, missing := survey[bool](ctx, n, "application", a)
	if len(missing) > 0 || slices.ContainsFunc(answers, func(x nodeAnswer[bool]) bool { return x.Answer }) {
		return nil
	}
	return []string{fmt.Sprintf("No node has accepted a token of the application %.255q since it started: check the spelling.", a.ID)}
}

func (n *Node) localApplication(_ context.Context, a namedApplication) (bool, error) {
	return n.Front.Applications.Has(a.Tenant, a.ID), nil
}
