package admin

import (
	"context"
	"slices"
	"time"

	"rollcall/internal/admin/health"
	"rollcall/internal/admin/roster"
	"rollcall/internal/replicated"
)

const (
	// joinCheckEvery is the interval at which a starting node looks whether it has joined its cluster.
	joinCheckEvery = 20 * time.Millisecond
	// rosterEvery is the interval at which the roster is updated while the running members stay the same.
	rosterEvery = 5 * time.Second
)

func (v *clusterView) updateRoster() {
	v.Roster.Update(func() []health.Member { return v.gossiped().HealthMembers() }, v.now())
}

// KeepRoster keeps the node's roster up to date until ctx is done. Once admitted returns nil, and again after every
// change of the running members, it also learns from the other members' rosters.
func (a *API) KeepRoster(ctx context.Context, admitted func() error, changed <-chan struct{}) {
	v := a.view
	for learn := true; ; {
		v.updateRoster()
		if learn && (v.Roster.Known() || admitted() == nil) {
			answers, missing := survey[roster.Record](ctx, a.surveyor, "roster", nil)
			for i := range answers {
				theirs := &answers[i].Answer
				v.Roster.Learn(theirs)
			}
			v.Roster.SetKnown()
			learn = slices.ContainsFunc(missing, func(m MissingNode) bool {
				member, runs := a.actors.Table().Member(m.ID)
				return runs && member.Protocol >= replicated.Protocol
			})
		}
		wait := rosterEvery
		if !v.Roster.Known() {
			wait = joinCheckEvery
		}
		select {
		case <-changed:
			learn = true
		case <-time.After(wait):
		case <-ctx.Done():
			v.updateRoster()
			return
		}
	}
}

func (v *clusterView) localRoster(context.Context, struct{}) (*roster.Record, error) {
	v.updateRoster()
	return v.Roster.Record(), nil
}

func (v *clusterView) localForget(_ context.Context, member string) ([]health.Member, error) {
	v.updateRoster()
	return v.Roster.Forget(member), nil
}

// forgetInRosters removes a member that is gone from the rosters of all nodes, and returns the entries that it has
// removed. A node that misses this learns it when it returns.
func (a *API) forgetInRosters(ctx context.Context, member string) (forgotten []MemberReport) {
	answers, _ := survey[[]health.Member](ctx, a.surveyor, "forget", member)
	for _, from := range answers {
		for _, m := range from.Answer {
			if !slices.ContainsFunc(forgotten, func(f MemberReport) bool { return f.ID == m.ID }) {
				forgotten = append(forgotten, goneMember(m))
			}
		}
	}
	return forgotten
}
