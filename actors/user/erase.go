package user

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/env"
	"rollcall/actors/owed"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/table"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// Erasure is the outcome of Erase.
type Erasure struct {
	Found  bool     // data of the user existed before the erasure
	Silent []string // the IDs of members that have not confirmed the deletion of the history
}

// Erase writes the erasure to the replicated table, which deletes the user's rows and hides the user. From then on it is
// certain to complete: if the remaining steps fail, the table has them repeated by FinishErasure.
func (c *Client) Erase(ctx context.Context, u presence.UserID) (Erasure, error) {
	w, err := c.Writes.New(order.FromContext(ctx))
	if err != nil {
		return Erasure{}, err
	}
	begun := w.Stamp
	hadRows, err := c.Env.Tables.BeginErasure(ctx, u, begun.Version)
	if !table.InForce(err) {
		return Erasure{}, err
	}
	cleared, err := write.SendStamped[*messages.Published](ctx, c.Writes, &w, mailbox.User(u), func(at *messages.WriteStamp) any {
		return &messages.Erase{Write: at}
	})
	if offered := presence.Version(cleared.GetError().GetRestamp()); offered != 0 {
		// The user has a change with a later time. It stays, unless that time is from a wrong clock.
		w.Stamp = begun
		if order.TimeOf(offered).Sub(c.Writes.ClusterTime()) > order.Tolerance {
			w.Stamp.Version = offered
		}
		cleared, err = c.eraseBefore(ctx, u, w.Stamp)
	}
	var e Erasure
	if err == nil {
		e, err = c.eraseRest(ctx, u, max(w.Stamp.Version, begun.Version), cleared)
	}
	if err != nil {
		return e, messages.ErrUnconfirmed.With("the erasure has begun, and the nodes will finish it by themselves: " + messages.ErrorOf(err).Text)
	}
	e.Found = e.Found || hadRows
	return e, nil
}

// FinishErasure makes one attempt to complete an erasure that was begun with the given version.
func (c *Client) FinishErasure(ctx context.Context, u presence.UserID, at presence.Version) {
	cleared, err := c.eraseBefore(ctx, u, presence.Stamp{Version: at})
	if err != nil {
		_ = c.Env.Node.Tell(mailbox.User(u), &messages.Recheck{Tenant: u.Tenant[:]}) // hides the user until the next attempt
		return
	}
	_, _ = c.eraseRest(ctx, u, at, cleared) // after an error the erasure is still unfinished
}

// eraseBefore clears what is older than at in a user's record.
func (c *Client) eraseBefore(ctx context.Context, u presence.UserID, at presence.Stamp) (*messages.Published, error) {
	cleared, err := env.Ask[*messages.Published](ctx, c.Env, mailbox.User(u), &messages.Erase{Write: write.FromStamp(at), KeepNewer: true})
	return cleared, cmp.Or(err, cleared.GetError().Err())
}

// eraseRest deletes the history, watch lists and subscriptions of a user whose record is cleared, and ends the erasure.
func (c *Client) eraseRest(ctx context.Context, u presence.UserID, at presence.Version, cleared *messages.Published) (Erasure, error) {
	until := presence.Version(cleared.Stamp)
	if until != 0 { // entries that were made while the erasure was under way list the erased sources too
		until = max(until, presence.Version(max(cleared.Version, 1)-1))
	}
	lists, silent, err := c.Histories.Erase(u, until)
	if err != nil {
		return Erasure{}, err
	}
	for _, key := range lists {
		if err := c.EraseList(ctx, c.Writes.Own(), u, presence.Key(key)); err != nil && !errors.Is(err, messages.ErrNotSubscribed) {
			return Erasure{}, err
		}
	}
	return Erasure{Found: cleared.Stamp != 0 || len(lists) > 0, Silent: silent}, c.Env.Tables.EndErasure(ctx, u, at)
}

// EraseList ends the stored watch list or subscription of u that has the given key.
func (c *Client) EraseList(ctx context.Context, w order.Write, u presence.UserID, key presence.Key) error {
	_, err := write.SendStamped[write.Answer](ctx, c.Writes, &w, mailbox.User(u), func(at *messages.WriteStamp) any {
		if id, ok := key.SubscriptionID(); ok {
			return &messages.RenewSubscription{Id: id, End: true, Write: at}
		}
		_, endpoint := key.Split()
		return &messages.Subscribe{Endpoint: endpoint, End: true, Write: at}
	})
	return err
}

// onErase clears the record. For an unknown user it stores only the erasure marker, which rejects older writes that are
// still in flight.
func (u *user) onErase(ctx actor.Context, m *messages.Erase) {
	r := &u.record
	marker, erasedBefore := r.Get(presence.ErasedKey)
	at, err := r.erasureStamp(m, marker.Stamp)
	if err != nil {
		ctx.Respond(&messages.Published{Error: write.Status(err)})
		return
	}
	elements := len(r.Elements())
	known := r.version != 0 || elements > 1 || elements == 1 && !erasedBefore || r.incomplete
	f := &pendingCommit{waiters: []waiter{{sender: ctx.Sender()}}, replaced: slices.Collect(r.Choices())}
	if known {
		f.waiters[0].stamp = at
		f.duty = owed.Anew
	}
	f.elements = r.erase(at)
	f.choices = choicesOf(f.elements)
	u.sessions.ended = nil
	u.commit(f)
}

// erase clears what is older than at, and returns the elements to store.
func (r *record) erase(at presence.Stamp) []presence.Element {
	elements := r.Erase(at)
	elements[0] = persistence.FinalErasure(elements[0])
	r.Merge(elements[0])
	return elements
}

// erasureStamp returns the stamp of the marker that an erasure leaves, given that of the user's current marker.
func (r *record) erasureStamp(m *messages.Erase, marker presence.Stamp) (presence.Stamp, error) {
	if m.KeepNewer {
		at := write.ToStamp(m.Write)
		if r.clock.Observe(at.Version); at.Compare(marker) < 0 {
			return marker, nil
		}
		return at, nil
	}
	at, _, err := r.checkWrite(m.Write, write.Stored{Stamp: marker, Floor: max(r.clock.Last(), r.Newest()), HoldsWrite: func() bool {
		return r.Newest() == marker.Version
	}})
	return at, err
}

// beingErased reports whether an erasure has begun that the record does not reflect yet, for example because no disk can
// store it.
func (r *record) beingErased() bool {
	at := r.env.Tables.BeingErasedAt(r.id) // nearly always 0, which spares a read the search of the record
	return at != 0 && at > r.Erased() || r.dueTenantErasure() != 0
}

// dueTenantErasure returns the version of the tenant's erasure if the record has anything that it covers, and otherwise 0.
func (r *record) dueTenantErasure() presence.Version {
	at := r.env.Tables.TenantErasedAt(r.id.Tenant)
	if at == 0 || at <= r.Erased() || !persistence.PredatesErasure(&users.Commit{Elements: r.Elements(), State: r.state, Version: r.version}, at) {
		return 0
	}
	return at
}

// erasedAt returns the version of the latest erasure of the user or of the user's tenant, or 0.
func (r *record) erasedAt() presence.Version {
	return max(r.Erased(), r.env.Tables.TenantErasedAt(r.id.Tenant))
}

// predatesErasure reports whether a stored watch list or subscription is from a node that has missed an erasure.
func (r *record) predatesErasure(e presence.Element) bool { return e.Stamp.Version < r.erasedAt() }

// clearErased clears what the erasure of the user or of the tenant covers, and returns the elements to store.
func (r *record) clearErased() []presence.Element {
	if at := r.dueTenantErasure(); at != 0 {
		r.clock.Observe(at)
		return r.erase(presence.Stamp{Version: at})
	}
	return r.ClearErased()
}

// keepErased clears elements that predate an erasure: the tenant's, or the user's if they were merged in from another node.
func (u *user) keepErased() {
	r := &u.record
	if cleared := r.clearErased(); len(cleared) > 0 {
		u.commit(&pendingCommit{elements: cleared, choices: choicesOf(cleared), origin: byTime, duty: owed.Anew})
		r.catchUp()
	}
}
