package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/internal/wheel"
	"rollcall/node/health"
	"rollcall/node/roster"
)

const (
	// joinCheckEvery is the interval at which a starting node looks whether it has joined its cluster, and has been filled.
	joinCheckEvery = 20 * time.Millisecond
	// After a change of the running members, the roster is updated at intervals that grow from rosterSoon to rosterEvery.
	rosterSoon  = 200 * time.Millisecond
	rosterEvery = 5 * time.Second
	// missedAfter is the pause of this process in which another member may have gone on without it.
	missedAfter = 2 * time.Second
)

func (v *clusterView) updateRoster() {
	v.Roster.Update(func() []health.Member { return v.gossiped().HealthMembers() }, v.now())
	v.Roster.SetLead(v.actors.ClusterTime().Sub(v.now()))
}

// standing returns the roster's judgement of a member. One that only gossip lists is judged by its state.
func (v *clusterView) standing(m MemberReport) roster.Standing {
	entries := v.Roster.Members()
	i := slices.IndexFunc(entries, func(e roster.Entry) bool { return e.ID == m.ID })
	switch {
	case m.Admitted || m.ID == v.ID:
		return roster.Present
	case i >= 0:
		return entries[i].Standing(v.actors.Table())
	case m.State == health.Left: // an operator has forgotten it
		return roster.Replaced
	}
	return roster.Missing
}

// lacksData reports whether a member that takes no part may have data that no other has.
func (v *clusterView) lacksData() bool { return v.Roster.LacksData(v.actors.Table()) }

// KeepRoster keeps the node's roster up to date until ctx is done. Once the node has joined, it also learns from the
// other members' rosters: after every change of the running members, and while the data of an absent one is in doubt.
func (a *API) KeepRoster(ctx context.Context, joined func() bool, changed <-chan struct{}) {
	v := a.view
	var filling sync.WaitGroup
	defer filling.Wait()
	filling.Go(func() {
		defer a.config.Panics.All("the roster")
		v.followFilled(ctx)
	})
	for learn, wait := true, rosterSoon; ; wait = min(wait*3/2, rosterEvery) {
		v.updateRoster()
		if (learn || len(v.Roster.Record().Doubtful()) > 0) && (v.Roster.Known() || joined()) {
			learn = !a.learnRosters(ctx)
			a.confirmAbsent(ctx)
		}
		if !v.Roster.Known() {
			wait = joinCheckEvery
		}
		select {
		case <-changed:
			learn, wait = true, rosterSoon
		case <-time.After(wait):
		case <-ctx.Done():
			v.updateRoster()
			return
		}
	}
}

// learnRosters reports whether every running member has answered.
func (a *API) learnRosters(ctx context.Context) bool {
	answers, missing := survey[roster.Record](ctx, a.surveyor, "roster", nil)
	for i := range answers {
		a.view.Roster.Learn(&answers[i].Answer)
	}
	a.view.Roster.SetKnown()
	return !slices.ContainsFunc(missing, func(m MissingNode) bool {
		_, runs := a.actors.Table().Member(m.ID)
		return runs
	})
}

// followFilled tells the roster when this node has caught up with the users of all members: after its start, and after each
// pause of the process.
func (v *clusterView) followFilled(ctx context.Context) {
	for v.awaitFilled(ctx) && awaitPause(ctx) {
		v.Roster.SetFilled(false)
		// Only a member that answers can tell what this node has missed.
		for table := v.actors.Data.Table; pause.For(ctx, rosterSoon) == nil; {
			if _, err := table.CatchUp(ctx); err == nil {
				break
			}
		}
	}
}

// awaitFilled reports false if ctx is done first, or the node stores no users.
func (v *clusterView) awaitFilled(ctx context.Context) bool {
	for pause.For(ctx, joinCheckEvery) == nil {
		self, joined := v.actors.Table().Member(v.ID)
		if joined && self.Roles&topology.Presence == 0 {
			return false
		}
		if self.Owns() && v.Roster.Known() && !v.Identity().LacksUsers && v.Copies().OutOfSync == 0 {
			v.updateRoster() // first, because a node also counts as caught up when the member that it waited for has gone
			v.Roster.SetFilled(true)
			return true
		}
	}
	return false
}

// awaitPause returns after this process has been paused, or false when ctx is done.
func awaitPause(ctx context.Context) bool {
	const beat = 500 * time.Millisecond
	for began := time.Now(); wheel.Await(ctx, beat); began = time.Now() {
		if time.Since(began) > beat+missedAfter {
			return true
		}
	}
	return false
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
