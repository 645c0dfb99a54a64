package node

import (
	"context"
	"time"

	"rollcall/internal/node/guard"
	"rollcall/internal/node/wakeup"
	"rollcall/messages"
)

// startTasks starts the background goroutines, which run until ctx is done. Close waits for them before it closes the store.
func (n *Node) startTasks(ctx context.Context) {
	n.wg.Go(func() {
		defer n.panics.All("the sweep of stored users")
		sweep := wakeup.Sweep{Actors: n.actors, Store: n.store, InSync: n.replicator.InSync, Log: n.log, Panics: n.panics}
		sweep.Run(ctx)
	})
	disk := guard.NewDisk(n.store.SyncTime, n.registry) // created here because a standalone node exports the disk metrics too
	if n.cluster != nil {
		n.wg.Go(func() {
			defer n.panics.All("the guard of the disk")
			disk.Run(ctx, n.cluster.gossip, n.log)
		})
	}
	n.wg.Go(func() { n.refreshKeys(ctx) })
	n.wg.Go(func() { n.collectUsage(ctx) })
	n.wg.Go(func() { n.enforceRevocations(ctx) })
}

// refreshKeys keeps the token issuers' keys up to date. It writes to the data directory, so it must run only while the
// store holds the directory's lock.
func (n *Node) refreshKeys(ctx context.Context) {
	defer n.panics.All("the issuers' keys")
	n.Front.Verifier.Refresh(ctx, n.log)
}

const collectEvery = 10 * time.Second

func (n *Node) collectUsage(ctx context.Context) {
	defer n.panics.One("the top lists")
	tick := time.NewTicker(collectEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.Front.Usage.Collect()
		}
	}
}

// enforceRevocations closes the connections and subscriptions of revoked tokens whenever a revocation arrives or takes
// effect.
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

// nextRevocation returns the time until the next revocation takes effect; ok is false if none is pending. The wait is
// at most a minute, because the clock may be changed in the meantime.
func nextRevocation(list []*messages.Revocation, now time.Time) (wait time.Duration, ok bool) {
	wait = time.Minute
	for _, r := range list {
		if !r.InForce(now) {
			wait, ok = min(wait, time.UnixMilli(r.From).Sub(now)), true
		}
	}
	return wait, ok
}
