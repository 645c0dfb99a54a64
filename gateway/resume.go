package gateway

import (
	"context"
	"sync"
	"time"

	"rollcall/actors"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	resumeAtOnce = 64
	resumeTries  = 5
)

// resume has the receivers of subscriptions told of changes again whose makers' shards
// this node has come to own.
func (n *Node) resume(ctx context.Context, gained *shard.Set) {
	var due []presence.UserID
	err := n.store.SubscribersIn(ctx, gained, func(u presence.UserID) error {
		due = append(due, u)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		n.log.Error("the subscriptions of stored users were not all found", "error", err)
	}
	var wg sync.WaitGroup
	places := make(chan struct{}, resumeAtOnce)
	for _, u := range due {
		places <- struct{}{}
		wg.Go(func() {
			defer func() { <-places }()
			defer n.panics.One("a subscriber")
			n.resumeOne(ctx, u)
		})
	}
	wg.Wait()
}

func (n *Node) resumeOne(ctx context.Context, u presence.UserID) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for try := 1; ctx.Err() == nil && n.actors.Hosts(u); try++ {
		asked, cancel := context.WithTimeout(ctx, actors.RequestTimeout)
		_, err := n.actors.Subscriptions(asked, u) // the user's actor has them told of
		cancel()
		if err == nil {
			return
		}
		if try == resumeTries {
			n.log.Error("subscriptions were not taken up again: their makers can renew them", "user", u, "error", err)
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
