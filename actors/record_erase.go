package actors

import (
	"context"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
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
	if owner, ok := s.Table().Owner(u.Shard()); ok && !s.histories.SupportedBy(owner) {
		return Erasure{}, messages.ErrOldMember.With("the user's node is of a release that cannot erase: upgrade all nodes first")
	}
	w, err := s.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		return Erasure{}, err
	}
	a, err := writeStamped[*messages.Published](ctx, s, &w, cluster.User(u), func(at *messages.WriteStamp) any {
		return &messages.Erase{Write: at}
	})
	if err != nil {
		return Erasure{}, err
	}
	lists, silent, err := s.histories.Erase(u, presence.Version(a.Stamp))
	if err != nil {
		return Erasure{}, err
	}
	for _, key := range lists {
		if err := s.eraseList(ctx, w.Next(), u, presence.Key(key)); err != nil && !errors.Is(err, messages.ErrNotSubscribed) {
			return Erasure{}, err
		}
	}
	return Erasure{Found: a.Stamp != 0 || len(lists) > 0, Silent: silent}, nil
}

func (s *System) eraseList(ctx context.Context, w order.Write, u presence.UserID, key presence.Key) error {
	_, err := writeStamped[writeAnswer](ctx, s, &w, cluster.User(u), func(at *messages.WriteStamp) any {
		if id, ok := key.SubscriptionID(); ok {
			return &messages.RenewSubscription{Id: id, End: true, Write: at}
		}
		_, endpoint := key.Split()
		return &messages.Subscribe{Endpoint: endpoint, End: true, Write: at}
	})
	return err
}

// onErase clears the record. Of an unknown user it stores only the marker, which refuses older
// writes that are still on their way.
func (r *record) onErase(ctx actor.Context, m *messages.Erase, sender *actor.PID) {
	u := r.user
	marker, erasedBefore := r.Get(presence.ErasedKey)
	at, _, err := r.checkWrite(m.Write, storedElement{marker.Stamp, max(r.clock.Last(), r.Newest()), func() bool {
		return r.Newest() == marker.Stamp.Version
	}})
	if err != nil {
		u.answer(ctx, sender, &messages.Published{Error: writeStatus(err)})
		return
	}
	elements := len(r.Elements())
	known := r.version != 0 || elements > 1 || elements == 1 && !erasedBefore || u.watchers.blocksUnknown
	f := &pendingCommit{waiters: []waiter{{sender: sender}}, replaced: slices.Clone(r.Kind(presence.KindBlock))}
	if known {
		f.waiters[0].stamp, f.erases, f.announceAlways = at, true, true
	}
	f.elements = r.Erase(at)
	f.blocks = blocksOf(f.elements)
	u.devices.ended = nil
	r.commit(f)
	r.settle(u.sys.now())
}

// keepErased clears what another node has brought from before an erasure.
func (r *record) keepErased() {
	if cleared := r.ClearErased(); len(cleared) > 0 {
		r.commit(&pendingCommit{elements: cleared, blocks: blocksOf(cleared), erases: true, announceAlways: true, byTime: true})
	}
}
