package admin

import (
	"context"
	"log/slog"
	"time"

	"rollcall/actors"
	"rollcall/cluster/order"
	"rollcall/gateway/usage"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/presence"
)

// A tenant's erasure is one row of the replicated table, which hides the tenant's data and deletes its rows. This file has
// the two things that are left to each node: to remove the tenant's users from its own disk, and to finish the erasure.

const (
	eraseTenantTopic = "eraseTenant"

	// eraserEvery is the interval at which a node looks for work, and eraserRetry the pause after its store has failed.
	eraserEvery = time.Second
	eraserRetry = 10 * time.Second
	// lastWrites is how long after a suspension the writes of the closing connections may still be under way.
	lastWrites = 5 * time.Second
	// finishWait limits the comparison with the other members, before an erasure is finished.
	finishWait = 2 * time.Second
)

// tenantEraser does this node's part of all tenants' erasures.
type tenantEraser struct {
	view    *clusterView
	store   Store
	actors  *actors.System
	clients Clients
	usage   *usage.Ledger
	log     *slog.Logger
}

// FinishErasures works on the erasures of tenants until ctx is done.
func (a *API) FinishErasures(ctx context.Context) {
	w := erasureWork{tenantEraser: a.eraser, swept: map[presence.TenantID]presence.Version{}}
	for wheel.Await(ctx, eraserEvery) {
		w.look()
		for _, tenant := range w.unfinished {
			_ = w.finish(ctx, tenant) // after an error it is still unfinished
		}
		w.sweepDue(ctx)
	}
}

// erasureWork is what FinishErasures remembers between its rounds.
type erasureWork struct {
	*tenantEraser
	swept      map[presence.TenantID]presence.Version // the erasures that this node's disk is known to reflect
	due        map[presence.TenantID]presence.Version // the others
	unfinished []presence.TenantID
	retryAt    time.Time

	changes  uint64 // the value of Table.TenantsErased from which due and unfinished were derived
	epoch    uint64 // of the last shard table that was seen
	incoming bool   // users may have come from other nodes since the disk was swept
}

// look brings w.due and w.unfinished up to date.
func (w *erasureWork) look() {
	table := w.actors.Data.Table
	changes := table.TenantsErased()
	if changes == 0 {
		return
	}
	epoch, syncing := w.actors.Table().Epoch, w.view.Copies().OutOfSync > 0
	w.incoming = w.incoming || syncing || epoch != w.epoch
	w.epoch = epoch
	if w.incoming && !syncing {
		// A member that did not know of an erasure may have handed its users over, and dropped them.
		w.incoming = false
		clear(w.swept)
	} else if changes == w.changes {
		return
	}
	w.changes = changes
	w.due = map[presence.TenantID]presence.Version{}
	w.unfinished = nil
	for erasure := range table.TenantErasures() {
		if w.swept[erasure.Tenant] != erasure.At {
			w.due[erasure.Tenant] = erasure.At
		}
		if !erasure.Finished {
			w.unfinished = append(w.unfinished, erasure.Tenant)
		}
	}
}

func (w *erasureWork) sweepDue(ctx context.Context) {
	if len(w.due) == 0 || time.Now().Before(w.retryAt) {
		return
	}
	if _, err := w.store.EraseTenants(ctx, w.due); err != nil {
		w.retryAt = time.Now().Add(eraserRetry)
		if ctx.Err() == nil {
			w.log.Warn("the users of an erased tenant are hidden, but still on the disk; the node tries again", "error", err)
		}
		return
	}
	for tenant, at := range w.due {
		w.swept[tenant] = at
	}
	w.due = nil
}

// sweepAll removes the users of all erased tenants from this node's disk.
func (e *tenantEraser) sweepAll(ctx context.Context) error {
	versions := map[presence.TenantID]presence.Version{}
	for erasure := range e.actors.Data.Table.TenantErasures() {
		versions[erasure.Tenant] = erasure.At
	}
	if len(versions) == 0 {
		return nil
	}
	_, err := e.store.EraseTenants(ctx, versions)
	return err
}

// tenantSweep is a node's answer about its part of a tenant's erasure.
type tenantSweep struct {
	Erased int              `json:"erased"` // the erased users whom the node owns
	Newest presence.Version `json:"newest"` // the highest version among the tenant's data on its disk
}

// localSweep closes a tenant's connections and removes its users from this node's disk, without waiting for the next round.
func (e *tenantEraser) localSweep(ctx context.Context, tenant presence.TenantID) (tenantSweep, error) {
	at := e.actors.Data.Table.TenantErasedAt(tenant)
	if at == 0 {
		return tenantSweep{}, messages.ErrOverloaded.With("it has not heard of the erasure yet")
	}
	e.clients.EndRevoked(e.clients.Connections())
	if err := e.actors.EndErasedTenant(ctx, tenant); err != nil {
		return tenantSweep{}, err
	}
	e.usage.ForgetName(presence.UserID{Tenant: tenant})
	erased, err := e.store.EraseTenants(ctx, map[presence.TenantID]presence.Version{tenant: at})
	sweep, shards := tenantSweep{Newest: erased.Newest}, e.actors.Table()
	for number, users := range erased.Users {
		if owner, ok := shards.Owner(number); ok && owner.ID == e.view.ID {
			sweep.Erased += users
		}
	}
	return sweep, err
}

// finish gives a tenant's erasure its final version, if that can be known by now.
func (e *tenantEraser) finish(ctx context.Context, tenant presence.TenantID) error {
	data := e.actors.Data
	// The time is read before the comparison, so that every resumption that this node does not see is later.
	now, whole := e.actors.ClusterTime(), !e.view.lacksData()
	finished := func() (table.TenantErasure, bool) {
		return finalErasure(data.Table.TenantErasure(tenant), data.Revocations.LastSuspension(tenant), now, whole)
	}
	erasure, due := finished()
	if due && data.Revocations.Suspension(tenant) != nil {
		brief, cancel := context.WithTimeout(ctx, finishWait)
		defer cancel()
		if _, err := data.Table.CatchUp(brief); err != nil {
			return err
		}
		whole = whole && !e.view.lacksData()
		erasure, due = finished()
	}
	if !due {
		return nil
	}
	return data.Table.EraseTenant(ctx, erasure)
}

// finalErasure returns the finished form of an erasure, and reports whether it is time to write it. Until then a node that
// did not know of the suspension may have accepted writes, which the erasure must cover. It must cover nothing that follows
// a resumption. whole says that no member's data is missing.
func finalErasure(e table.TenantErasure, suspension *messages.Revocation, now time.Time, whole bool) (table.TenantErasure, bool) {
	changed := presence.Version(suspension.GetVersion())
	switch {
	case e.At == 0 || e.Finished || suspension == nil:
		return e, false
	case suspension.Lifted && suspension.From <= e.At.Millis():
		// The erasure's own suspension has ended.
		e.At = max(e.At, changed)
	case suspension.Lifted, changed > e.At:
		// This is about a later suspension, so the tenant may have new data from before it.
	case whole && now.Sub(order.TimeOf(changed)) >= lastWrites:
		e.At = max(e.At, order.VersionAt(now))
	default:
		return e, false
	}
	e.Finished = true
	return e, true
}
