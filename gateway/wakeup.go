package gateway

import (
	"context"
	"errors"
	"time"

	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// wakeRate is how many stored users are activated a second after a start, so
// that clients who come back are served meanwhile.
const wakeRate = 2000

// minWakeRate is the number of users per second that are activated under any backlog.
const minWakeRate = 200

// inSyncEvery is how often the node looks for shards that have come to be in sync.
const inSyncEvery = 5 * time.Second

// wakeUp activates the stored users of each shard that this node comes to own,
// at its start and later, whose presence changes by itself, so that what came
// due while the node was down is announced and what comes is on a timer. It does
// so again when all that other nodes had of the shard has arrived, and after its
// handover: until then the old owner answers, and would keep the subscriptions.
func (n *Node) wakeUp(ctx context.Context) {
	defer n.panics.All("the sweep of stored users")
	var had, wasInSync, handled shard.Set
	tick := time.NewTicker(inSyncEvery)
	defer tick.Stop()
	for {
		select {
		case <-n.actors.Gained():
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		var inSync, due shard.Set
		owned, handles := n.actors.Owned(), n.actors.Cluster().Status().Delivering
		for shard := range owned.All() {
			if n.replicator.InSync(shard) {
				inSync.Add(shard)
			}
			if !had.Has(shard) || inSync.Has(shard) && !wasInSync.Has(shard) || handles.Has(shard) && !handled.Has(shard) {
				due.Add(shard)
			}
		}
		if due.Len() > 0 {
			n.resume(ctx, &due)
			n.wakeShards(ctx, &due)
		}
		had, wasInSync, handled = owned, inSync, handles
	}
}

func (n *Node) wakeShards(ctx context.Context, gained *shard.Set) {
	began, woken := time.Now(), 0
	tick := time.NewTicker(time.Second / 20)
	defer tick.Stop()
	gate := n.actors.BackgroundGate(minWakeRate)
	err := n.store.WakeupsIn(ctx, gained, func(u presence.UserID, _ time.Time) error {
		if n.actors.Awake(u) {
			return nil
		}
		if err := gate.Wait(ctx); err != nil {
			return err
		}
		if woken++; woken%(wakeRate/20) == 0 {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return n.wake(ctx, tick, u)
	})
	switch {
	case ctx.Err() != nil || errors.Is(err, persistence.ErrClosed):
	case err != nil:
		n.log.Error("the sweep of stored users failed", "error", err)
	case woken > 0:
		n.log.Info("stored users activated", "users", woken, "seconds", time.Since(began).Seconds())
	}
}

// wake waits for room where the actors are busy.
func (n *Node) wake(ctx context.Context, tick *time.Ticker, u presence.UserID) error {
	defer n.panics.One("a stored user")
	for n.actors.Wake(u) != nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
