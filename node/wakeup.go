package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"rollcall/actors"
	"rollcall/actors/env"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/persistence/kv"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// This file activates the stored users of the shards that a node gains, so that their timers and webhook
// subscriptions work although no client asks for them. It does the same when a tenant begins to show calls and meetings
// of users without a device.
//
// It owns the pace of these activations, which leaves capacity for clients. It only reads the store.

// wakeRate is the maximum number of stored users activated per second. The limit leaves capacity for clients that
// reconnect after a start.
const wakeRate = 2000

// minWakeRate is the number of users activated per second even when the node is overloaded.
const minWakeRate = 200

// The intervals between checks for shards that have finished syncing. The shorter one applies while a shard has not,
// because the grace of its stored devices may begin only with the sweep.
const (
	inSyncEvery  = 5 * time.Second
	syncingEvery = time.Second
)

// wakeupStore lists the stored users that need their actors.
type wakeupStore interface {
	WakeupsIn(context.Context, *shard.Set, func(presence.UserID, time.Time) error) error
	CallsAndCalendarsIn(context.Context, *shard.Set, []presence.TenantID, func(presence.UserID) error) error
	SubscribersIn(context.Context, *shard.Set, func(presence.UserID) error) error
}

// wakeupSweep activates stored users. All fields are required.
type wakeupSweep struct {
	Actors *actors.System
	Store  wakeupStore
	InSync func(shard uint16) bool // reports whether this node has all data that other replicas have of the shard
	Log    *slog.Logger
	Panics *logging.Panics
}

// Run activates stored users whose presence changes with time, whenever this node gains their shard. Their actors then
// announce the changes that fell due while the shard had no owner, and set timers for future changes.
//
// Run sweeps a shard again when it has synced with the other replicas, and once more after its handover. Until the
// handover the old owner answers requests, and would keep the webhook subscriptions. Run returns when ctx is done.
func (s *wakeupSweep) Run(ctx context.Context) {
	var had, wasInSync, handled shard.Set
	var policies map[presence.TenantID]presence.Version
	period := inSyncEvery
	for {
		select {
		case <-s.Actors.Gained():
		case <-wheel.Tick(period):
		case <-ctx.Done():
			return
		}
		var inSync, due shard.Set
		owned, handles := s.Actors.Owned(), s.Actors.Cluster().Status().Delivering
		for shard := range owned.All() {
			if s.InSync(shard) {
				inSync.Add(shard)
			}
			if !had.Has(shard) || inSync.Has(shard) && !wasInSync.Has(shard) || handles.Has(shard) && !handled.Has(shard) {
				due.Add(shard)
			}
		}
		if due.Len() > 0 {
			s.resume(ctx, &due)
			s.wakeAll(ctx, func(each func(presence.UserID) error) error {
				return s.Store.WakeupsIn(ctx, &due, func(u presence.UserID, _ time.Time) error { return each(u) })
			})
		}
		policies = s.wakeWithoutDevice(ctx, &owned, &due, policies)
		had, wasInSync, handled = owned, inSync, handles
		period = inSyncEvery
		if inSync != owned {
			period = syncingEvery
		}
	}
}

// wakeWithoutDevice activates the users with calls or calendars whose tenant shows these without a device. Their stored
// wake time may be missing, because it was computed under another policy or by an earlier release. It reads the owned
// shards for the tenants whose policy differs from swept, and the due shards for the others. It returns the next value
// of swept.
func (s *wakeupSweep) wakeWithoutDevice(ctx context.Context, owned, due *shard.Set, swept map[presence.TenantID]presence.Version) map[presence.TenantID]presence.Version {
	policies := s.Actors.TenantsWithoutDevice()
	tenants := map[*shard.Set][]presence.TenantID{}
	for t, version := range policies {
		if swept[t] != version {
			tenants[owned] = append(tenants[owned], t)
		} else if due.Len() > 0 {
			tenants[due] = append(tenants[due], t)
		}
	}
	for shards, list := range tenants {
		s.wakeAll(ctx, func(each func(presence.UserID) error) error {
			return s.Store.CallsAndCalendarsIn(ctx, shards, list, each)
		})
	}
	return policies
}

// wakeAll activates the users that the function list passes to its callback.
func (s *wakeupSweep) wakeAll(ctx context.Context, list func(each func(presence.UserID) error) error) {
	began, woken := time.Now(), 0
	tick := time.NewTicker(time.Second / 20)
	defer tick.Stop()
	gate := s.Actors.BackgroundGate(minWakeRate)
	err := list(func(u presence.UserID) error {
		if s.Actors.Awake(u) {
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
		return s.wake(ctx, tick, u)
	})
	switch {
	case ctx.Err() != nil || errors.Is(err, kv.ErrClosed):
	case err != nil:
		s.Log.Error("the sweep of stored users failed", "error", err)
	case woken > 0:
		s.Log.Info("stored users activated", "users", woken, "seconds", time.Since(began).Seconds())
	}
}

// wake activates u. While the actors are overloaded, it retries at each tick.
func (s *wakeupSweep) wake(ctx context.Context, tick *time.Ticker, u presence.UserID) error {
	defer s.Panics.One("a stored user")
	for s.Actors.Wake(u) != nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

const (
	resumeAtOnce = 64
	resumeTries  = 5
)

// resume restarts the webhook subscriptions of the users in the gained shards.
func (s *wakeupSweep) resume(ctx context.Context, gained *shard.Set) {
	var due []presence.UserID
	err := s.Store.SubscribersIn(ctx, gained, func(u presence.UserID) error {
		due = append(due, u)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.Log.Error("listing the users with webhook subscriptions failed", "error", err)
	}
	var wg sync.WaitGroup
	places := make(chan struct{}, resumeAtOnce)
	for _, u := range due {
		places <- struct{}{}
		wg.Go(func() {
			defer func() { <-places }()
			defer s.Panics.One("a subscriber")
			s.resumeOne(ctx, u)
		})
	}
	wg.Wait()
}

func (s *wakeupSweep) resumeOne(ctx context.Context, u presence.UserID) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for try := 1; ctx.Err() == nil && s.Actors.Hosts(u); try++ {
		asked, cancel := context.WithTimeout(ctx, env.RequestTimeout)
		_, err := s.Actors.Subscriptions(asked, u) // activating the user's actor restarts its subscriptions
		cancel()
		if err == nil {
			return
		}
		if try == resumeTries {
			s.Log.Error("webhook subscriptions were not resumed; their subscribers can renew them", "user", u, "error", err)
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
