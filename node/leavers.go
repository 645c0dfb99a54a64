package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/directory"
	"rollcall/internal/pause"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
)

const (
	// wakeEvery paces the activation of users who have left or returned, of whom one import can bring many.
	wakeEvery = 5 * time.Millisecond
	// recheckEvery limits how often renames make the active users look at their blocks.
	recheckEvery = time.Second
)

// leavers collects the users whom the directories have deactivated, retired or taken back.
type leavers struct {
	changed chan struct{}

	mu      sync.Mutex
	users   map[presence.UserID]bool // at most the ids in the directories
	renamed bool
}

// noteLeavers hides the active users who have left, and leaves the rest of the work to followLeavers. It does not block.
func (n *Node) noteLeavers(e directory.Event) {
	users := e.GoneOrBack()
	if len(users) == 0 {
		return
	}
	l := &n.leavers
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range users {
		n.actors.Cluster().PostActive(mailbox.User(u), new(messages.Recheck))
		_, retired := e.After.Successor(u)
		if _, known := e.Before.Person(u); known {
			l.users[u] = true
		}
		l.renamed = l.renamed || retired
	}
	for _, c := range []chan struct{}{n.deactivations, l.changed} {
		select {
		case c <- struct{}{}:
		default: // a signal is already pending
		}
	}
}

// followLeavers activates the users who have left or returned, so that the change feed shows it and a retired id hands
// its blocks on. It goes through all retired and vacant ids whenever shards move, because their last owner may not have
// got to them.
func (n *Node) followLeavers(ctx context.Context) {
	defer n.panics.All("the people who have left")
	for n.answers() != nil {
		if !wheel.Await(ctx, recheckEvery) {
			return
		}
	}
	var users, retired []presence.UserID
	var table *topology.Table
	for l, rechecked := &n.leavers, (time.Time{}); ctx.Err() == nil; {
		if now := n.actors.Table(); now != table {
			table, retired = now, nil
			for _, t := range n.directory.Tenants() {
				retired = slices.AppendSeq(retired, n.directory.Of(t).Retired)
				retired = slices.AppendSeq(retired, n.directory.Of(t).VacantIDs)
			}
		}
		l.mu.Lock()
		users = slices.AppendSeq(users, maps.Keys(l.users)) // taken from the end, so the latest come first
		clear(l.users)
		recheck := l.renamed && time.Since(rechecked) >= recheckEvery
		l.renamed = l.renamed && !recheck
		waiting := l.renamed
		l.mu.Unlock()
		if recheck {
			rechecked = time.Now()
			n.actors.Renamed()
		}
		switch {
		case len(users) > 0:
			users = n.wakeLast(ctx, users)
		case len(retired) > 0:
			retired = n.wakeLast(ctx, retired)
		case waiting:
			_ = pause.For(ctx, wakeEvery) // the loop ends with ctx
		default:
			select {
			case <-l.changed:
			case <-wheel.Tick(recheckEvery): // shards may have moved
			case <-ctx.Done():
			}
		}
	}
}

// wakeLast activates the last of the users if this node owns it, and moves or removes what the replicated table has
// of a retired or vacant id. It returns the users who remain, which includes the last if it has not been activated.
func (n *Node) wakeLast(ctx context.Context, users []presence.UserID) []presence.UserID {
	u, rest := users[len(users)-1], users[:len(users)-1]
	if owner, ok := n.actors.Table().Owner(u.Shard()); !ok || owner.ID != n.self.ID {
		return rest
	}
	if err := n.actors.Wake(u); err != nil {
		_ = pause.For(ctx, recheckEvery) // the caller ends with ctx
		return users
	}
	n.moveRevocations(ctx, u)
	var err error
	if _, retired := n.successor(u); (retired || n.directory.Of(u.Tenant).Vacant(u)) && len(n.actors.Data.Connectors.Links(u)) > 0 {
		err = n.actors.Data.Connectors.RemoveLinks(ctx, u)
	}
	if pause.For(ctx, wakeEvery) == nil && err != nil {
		n.log.Warn("the calendar links of a former id are no longer read, but stay stored until the next start", "user", u.String(), "error", err)
	}
	return rest
}

// moveRevocations makes a lock-out follow the person who has had the id u. Until then it applies through their former ids.
func (n *Node) moveRevocations(ctx context.Context, u presence.UserID) {
	people := n.directory.Of(u.Tenant)
	to, retired := people.Successor(u)
	if !retired {
		return
	}
	sameName := func(r *messages.Revocation) bool { named, ok := people.Named(r.Name); return ok && named == to }
	if err := n.actors.Data.Revocations.Move(ctx, u, to, sameName); err != nil && ctx.Err() == nil {
		n.log.Warn("the revocation of a renamed person stays with the former id until the members change", "user", u.String(), "error", err)
	}
}
