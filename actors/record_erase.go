package actors

import (
	"context"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// Erasure is the outcome of Erase.
type Erasure struct {
	Found  bool     // something was stored of the user
	Silent []string // ids of members that have not confirmed that the history is gone
}

// Erase deletes a user's sources, blocks, settings, watch lists, subscriptions and history.
// Cleared elements stay in their place, so that no older copy brings them back. After an error
// it is to be called again.
func (s *System) Erase(ctx context.Context, u presence.UserID) (Erasure, error) {
	table := s.Table()
	if owner, ok := table.Owner(u.Shard()); ok && !s.keepsHistory(owner) {
		return Erasure{}, messages.ErrOldMember.With("the user's node is of a release that cannot erase: upgrade all nodes first")
	}
	a, err := ask[*messages.Published](ctx, s, cluster.User(u), &messages.Erase{})
	if err == nil {
		err = a.Error.Err()
	}
	if err != nil {
		return Erasure{}, err
	}
	answers, silent := askHolders[*messages.HistoryErased](s, table.Members, &messages.EraseHistory{User: messages.FromUser(u), Until: a.Stamp})
	if len(answers) == 0 {
		return Erasure{}, messages.ErrTimeout
	}
	var lists []string
	for _, a := range answers {
		lists = append(lists, a.Lists...)
	}
	slices.Sort(lists)
	for _, key := range slices.Compact(lists) {
		if err := s.eraseList(ctx, u, presence.Key(key)); err != nil && !errors.Is(err, messages.ErrNotSubscribed) {
			return Erasure{}, err
		}
	}
	return Erasure{Found: a.Stamp != 0 || len(lists) > 0, Silent: silent}, nil
}

func (s *System) eraseList(ctx context.Context, u presence.UserID, key presence.Key) error {
	_, endpoint := key.Split()
	var end any = &messages.Subscribe{Endpoint: endpoint, End: true}
	if id, ok := key.SubscriptionID(); ok {
		end = &messages.RenewSubscription{Id: id, End: true}
	}
	a, err := ask[interface{ GetError() *messages.Status }](ctx, s, cluster.User(u), end)
	if err != nil {
		return err
	}
	return a.GetError().Err()
}

// onErase stores nothing for a user who is unknown: the name may be mistyped.
func (r *record) onErase(ctx actor.Context, sender *actor.PID) {
	u := r.user
	if r.version == 0 && len(r.Elements()) == 0 && !u.watchers.blocksUnknown {
		u.answer(ctx, sender, &messages.Published{})
		return
	}
	now := u.sys.now()
	r.clock.Observe(r.Newest())
	at := presence.Stamp{Version: r.clock.Next(now), Node: u.sys.seed}
	replaced := slices.Clone(r.Kind(presence.KindBlock))
	cleared := r.Erase(at)
	u.devices.ended = nil
	r.commit(&pendingCommit{
		waiters: []waiter{{sender: sender, stamp: at}}, elements: cleared, blocks: blocksOf(cleared), replaced: replaced,
		erases: true, announceAlways: true,
	})
	r.settle(now)
}

// keepErased clears what another node has brought from before an erasure.
func (r *record) keepErased() {
	if cleared := r.ClearErased(); len(cleared) > 0 {
		r.commit(&pendingCommit{elements: cleared, blocks: blocksOf(cleared), erases: true, announceAlways: true, byTime: true})
	}
}
