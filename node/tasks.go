package node

import (
	"cmp"
	"context"
	"runtime"
	"time"

	"rollcall/internal/pause"
	"rollcall/internal/system"
	"rollcall/internal/wheel"
	"rollcall/messages"
)

// startTasks starts the background goroutines, which run until ctx is done. Close waits for them before it closes the store.
func (n *Node) startTasks(ctx context.Context, c *Config) {
	n.wg.Go(func() {
		defer n.panics.All("the sweep of stored users")
		sweep := wakeupSweep{Actors: n.actors, Store: n.store, InSync: n.replicator.InSync, Log: n.log, Panics: n.panics}
		sweep.Run(ctx)
	})
	disk := newDiskGuard(n.store.SyncTime, n.registry) // created here because a standalone node exports the disk metrics too
	if n.cluster != nil {
		n.wg.Go(func() {
			defer n.panics.All("the guard of the disk")
			disk.Run(ctx, n.cluster.gossip, n.log)
		})
	}
	n.wg.Go(func() {
		defer n.panics.All("the roster")
		n.admin.KeepRoster(ctx, n.Joined, n.membersChanged)
	})
	n.wg.Go(func() {
		defer n.panics.One("the default policy")
		n.actors.Data.Policies.StoreDefaults(ctx)
	})
	n.wg.Go(func() {
		defer n.panics.All("the cluster's identity")
		n.identity.Run(ctx)
	})
	n.wg.Go(func() { n.followStatus(ctx) })
	n.wg.Go(func() { n.recordUserIDs(ctx) })
	n.wg.Go(func() { n.recordAdminTokens(ctx, c) })
	n.wg.Go(func() {
		defer n.panics.One("the migration of stored data")
		n.migration.Finish(ctx, n.answers)
	})
	n.wg.Go(func() {
		defer n.panics.All("the erasure of tenants")
		n.admin.FinishErasures(ctx)
	})
	n.wg.Go(func() { n.refreshKeys(ctx) })
	n.wg.Go(func() {
		defer n.panics.One("the filling of the directory")
		if c.DirectoryOn {
			n.turnOnDirectory(ctx)
		}
		if n.ldap != nil {
			n.ldap.Run(ctx, n.answers, n.log)
		}
	})
	n.wg.Go(func() { n.sampleHealth(ctx) })
	n.wg.Go(func() { n.remeasureMemory(ctx) })
	n.wg.Go(func() { n.probeProvider(ctx) })
	n.wg.Go(func() { n.collectUsage(ctx) })
	n.wg.Go(func() { n.simulateCompany(ctx) })
	n.startAccessTasks(ctx)
	n.wg.Go(func() { n.followOwners(ctx) })
	if n.cluster != nil && !c.PlaceClients { // with placement, the balancer decides how many clients a gateway has
		n.wg.Go(func() { n.sendSurplusAway(ctx) })
	}
}

// startAccessTasks starts the goroutines that record who signs in, and that end the access of those who have lost it.
func (n *Node) startAccessTasks(ctx context.Context) {
	n.wg.Go(func() { n.enforceRevocations(ctx) })
	n.wg.Go(func() { n.enforceWithdrawals(ctx) })
	n.wg.Go(func() { n.followLeavers(ctx) })
	n.wg.Go(func() { n.expirePeople(ctx) })
	n.wg.Go(func() {
		defer n.panics.All("the record of sign-ins")
		n.signIns.Run(ctx)
	})
	n.wg.Go(func() {
		defer n.panics.All("the last sign-ins")
		n.actors.Data.SignIns.Record(ctx)
	})
	n.wg.Go(func() {
		defer n.panics.One("the last use of API keys")
		n.actors.Data.Keys.RecordUses(ctx)
	})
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
	for {
		select {
		case <-ctx.Done():
			return
		case <-wheel.Tick(collectEvery):
			n.Front.Usage.Collect()
		}
	}
}

// enforceRevocations closes the connections and subscriptions of revoked tokens whenever a revocation arrives or takes
// effect, an API key is revoked, or a person is deactivated.
func (n *Node) enforceRevocations(ctx context.Context) {
	defer n.panics.All("the revocation of tokens")
	for {
		var due <-chan time.Time
		if wait, ok := nextRevocation(n.actors.Data.Revocations.List(), n.now()); ok {
			due = time.After(wait)
		}
		n.EndRevoked()
		n.revokePersonalKeys()
		select {
		case <-n.actors.Data.Revocations.Changed():
		case <-n.actors.Data.Keys.Revoked():
		case <-n.deactivations:
		case <-due:
		case <-ctx.Done():
			return
		}
	}
}

// withdrawalPause is the shortest time between two checks of all connections, which frequent withdrawals would otherwise
// keep running.
const withdrawalPause = time.Second

// enforceWithdrawals closes the connections and subscriptions of withdrawn tokens.
func (n *Node) enforceWithdrawals(ctx context.Context) {
	defer n.panics.All("the withdrawal of tokens")
	for ctx.Err() == nil {
		select {
		case <-n.actors.Data.Revocations.Withdrawn():
			n.EndRevoked()
			_ = pause.For(ctx, withdrawalPause) // it fails only when ctx ends
		case <-ctx.Done():
		}
	}
}

// revokePersonalKeys revokes the keys of users whose tokens are refused. Otherwise a key would work again once the
// revocation is lifted or forgotten.
func (n *Node) revokePersonalKeys() {
	count := n.actors.Data.Keys.RevokePersonal(func(key *messages.APIKey) bool {
		id := n.Front.Verifier.KeyIdentity(key)
		return n.Front.Verifier.Revoked(&id) != nil || n.deactivated(id.User)
	})
	if count > 0 {
		n.log.Info("audit: personal keys revoked with their owners' tokens", "keys", count)
	}
}

// EndRevoked ends the connections, subscriptions and devices in the background whose token now counts as revoked.
func (n *Node) EndRevoked() {
	n.native.EndRevoked(n.native.Connections())
	n.webhooks.EndRevoked()
	n.actors.EndRevoked()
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

const (
	// spareFiles is the number of file descriptors reserved for uses other than clients: new store files, connections
	// to other nodes, and fetches of issuers' keys.
	spareFiles = 192
	// fewestConnections is the number of client connections that a node accepts under any file limit.
	fewestConnections = 16
)

// connectionsFor returns the number of client connections that fit under a limit of open files, given the number of
// table files that the store has open. Under a low limit, clients get half of the remaining descriptors.
func connectionsFor(limit, tables int) int {
	left := limit - tables
	return max(left-min(spareFiles, left/2), fewestConnections)
}

// SocketsFor returns how many sockets a new node accepts under the given limit of open files.
func SocketsFor(limit int) int { return connectionsFor(limit, 0) / 16 * 15 }

// FilesFor returns the limit of open files that the given numbers of sockets and store tables need, rounded up to a
// multiple of 1,024.
func FilesFor(sockets, tables int) int {
	const step = 1024
	return (sockets*16/15 + spareFiles + tables + step) / step * step
}

// keepFiles limits client connections so that file descriptors remain for the store and for peers. It is called
// periodically, because the number of the store's tables changes.
func (n *Node) keepFiles() {
	n.Front.Conns.SetMax(connectionsFor(n.files, n.store.Tables()))
}

// warnOfFileLimit logs a warning if the limit of open files is too low for the configured number of sockets, or for
// the smallest default if that is 0.
func (n *Node) warnOfFileLimit(configured int) {
	wanted, tables := cmp.Or(configured, system.LeastSockets), n.store.Tables()
	if need := FilesFor(wanted, tables); n.files < need-1 { // the Go runtime sets the limit to one less than the hard limit
		n.log.Warn("the limit of open files allows fewer sockets than --max-sockets: raise it (LimitNOFILE= of a service, ulimit -n of a shell)",
			"limit", n.files, "to", need, "connections", connectionsFor(n.files, tables), "max-sockets", wanted, "tables", tables)
	}
}

const (
	memoryEvery = time.Second
	// shedBytes is the size of the queue that an endpoint may keep when memory is scarce.
	shedBytes = 16 << 10
)

// remeasureMemory collects garbage while connections are refused for memory. A node that refuses work allocates little,
// so it would take minutes to notice that memory has become free. Slow collections are made less often.
func (n *Node) remeasureMemory(ctx context.Context) {
	defer n.panics.One("the measurement of memory")
	for wait := memoryEvery; wheel.Await(ctx, wait); {
		began := time.Now()
		if system.HeldMemory() >= n.Front.Conns.Limits().Memory {
			runtime.GC()
		}
		wait = min(max(memoryEvery, 20*time.Since(began)), time.Minute)
	}
}

// memoryGuard drops the largest endpoint queues before the process runs out of memory. Nothing is lost, because the
// queues hold only states, which can be read again.
type memoryGuard struct {
	node  *Node
	timer wheel.Timer
}

func (g *memoryGuard) start(n *Node) {
	g.node, g.timer.Target = n, g
	n.wheel.Schedule(&g.timer, n.now().Add(memoryEvery))
}

// Fire implements the timer's callback. It runs the checks and schedules the next call.
func (g *memoryGuard) Fire(_ *wheel.Timer, now time.Time) {
	if !g.node.closing.Load() {
		g.node.wheel.Schedule(&g.timer, wheel.Next(now, memoryEvery))
	}
	g.node.keepFiles()
	if g.node.Front.Conns.Scarce() {
		g.node.log.Warn("memory is scarce: large queues are dropped, their clients are given snapshots later")
		g.node.actors.Shed(shedBytes)
	}
}
