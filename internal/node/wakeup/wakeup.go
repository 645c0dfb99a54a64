// Package wakeup activates the stored users of the shards that a node gains, so that their timers and webhook
// subscriptions work although no client asks for them.
//
// It owns the pace of these activations, which leaves capacity for clients. It only reads the store.
package wakeup

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"rollcall/actors"
	"rollcall/panics"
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

// Store lists the stored users that need their actors.
type Store interface {
	WakeupsIn(context.Context, *shard.Set, func(presence.UserID, time.Time) error) error
	SubscribersIn(context.Context, *shard.Set, func(presence.UserID) error) error
}

// Sweep activates stored users. All fields are required.
type Sweep struct {
	Actors *actors.System
	Store  Store
	InSync func(shard uint16) bool // reports whether this node has all data that other replicas have of the shard
	Log    *slog.Logger
	Panics *panics.Log
}

// Run activates the stored users of each shard that this node comes to own,
// at its start and later, whose presence changes by itself, so that what came
// due while the node was down is announced and what comes is on a timer. It does
// so again when all that other nodes had of the shard has arrived, and after its
// handover: until then the old owner answers, and would keep the subscriptions.
func (s *Sweep) Run(ctx context.Context) {
	var had, wasInSync, handled shard.Set
	tick := time.NewTicker(inSyncEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.Actors.Gained():
		case <-tick.C:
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
			s.wakeShards(ctx, &due)
		}
		had, wasInSync, handled = owned, inSync, handles
	}
}

func (s *Sweep) wakeShards(ctx context.Context, gained *shard.Set) {
	began, woken := time.Now(), 0
	tick := time.NewTicker(time.Second / 20)
	defer tick.Stop()
	gate := s.Actors.BackgroundGate(minWakeRate)
	err := s.Store.WakeupsIn(ctx, gained, func(u presence.UserID, _ time.Time) error {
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
	case ctx.Err() != nil || errors.Is(err, persistence.ErrClosed):
	case err != nil:
		s.Log.Error("the sweep of stored users failed", "error", err)
	case woken > 0:
		s.Log.Info("stored users activated", "users", woken, "seconds", time.Since(began).Seconds())
	}
}

// wake waits for room where the actors are busy.
func (s *Sweep) wake(ctx context.Context, tick *time.Ticker, u presence.UserID) error {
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

// resume has the receivers of subscriptions told of changes again whose makers' shards
// this node has come to own.
func (s *Sweep) resume(ctx context.Context, gained *shard.Set) {
	var due []presence.UserID
	err := s.Store.SubscribersIn(ctx, gained, func(u presence.UserID) error {
		due = append(due, u)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.Log.Error("the subscriptions of stored users were not all found", "error", err)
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

func (s *Sweep) resumeOne(ctx context.Context, u presence.UserID) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for try := 1; ctx.Err() == nil && s.Actors.Hosts(u); try++ {
		asked, cancel := context.WithTimeout(ctx, actors.RequestTimeout)
		_, err := s.Actors.Subscriptions(asked, u) // the user's actor has them told of
		cancel()
		if err == nil {
			return
		}
		if try == resumeTries {
			s.Log.Error("subscriptions were not taken up again: their makers can renew them", "user", u, "error", err)
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
