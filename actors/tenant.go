package actors

import (
	"reflect"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// tenant owns one tenant's policy: it is its only writer. Changes follow one
// another; each is stored, then in force on this node, then answered when a
// second node has it, if there is one.
type tenant struct {
	sys     *System
	id      presence.TenantID
	mailbox *cluster.Mailbox
	waiting []request // the first is being stored

	handoff chan<- finalState // the shard moves; every node has every policy
}

type (
	// policiesKnown says that this node has the policies of the others, or has waited long enough.
	policiesKnown struct{}
	policyStored  struct {
		policy presence.Policy
		err    error
	}
	policySafe struct {
		policy *messages.Policy
		err    error
	}
)

// Receive dispatches.
func (t *tenant) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *messages.SetPolicy:
		if len(t.waiting) >= maxWaiting {
			t.reply(ctx, ctx.Sender(), &messages.PolicySet{Error: messages.StatusOf(messages.ErrOverloaded)})
			return
		}
		t.waiting = append(t.waiting, request{m, ctx.Sender()})
		if len(t.waiting) == 1 {
			t.sys.stalls.count() // after a stall, another node may have a newer policy
			t.sys.policies.WhenSynced(func() { t.mailbox.PostOwn(policiesKnown{}) })
		}
	case policiesKnown:
		t.store(ctx)
	case policyStored:
		t.onStored(ctx, m)
	case policySafe:
		t.finish(ctx, &messages.PolicySet{Policy: m.policy, Error: messages.StatusOf(m.err)})
		t.store(ctx)
	case handoff:
		t.handoff = m.to
		t.tryHandoff()
	case cluster.Idle:
		if len(t.waiting) == 0 && t.handoff == nil {
			t.mailbox.CloseIfEmpty()
		}
	}
}

func (t *tenant) tryHandoff() {
	if t.handoff != nil && len(t.waiting) == 0 {
		t.handoff <- finalState{}
		t.handoff = nil
		t.mailbox.Leave(nil)
	}
}

// store begins with the oldest waiting change; bad ones are refused on the way.
func (t *tenant) store(ctx actor.Context) {
	for len(t.waiting) > 0 {
		p, err := t.accept(t.waiting[0].msg.(*messages.SetPolicy))
		if err == nil {
			t.sys.store.CommitPolicy(p, func(err error) { t.mailbox.PostOwn(policyStored{p, err}) })
			return
		}
		t.finish(ctx, &messages.PolicySet{Error: writeStatus(err)})
	}
	t.tryHandoff()
}

func (t *tenant) accept(m *messages.SetPolicy) (presence.Policy, error) {
	p, err := messages.ToPolicy(m.Policy)
	if err != nil {
		return p, err
	}
	p.Tenant = t.id
	if err := p.Check(); err != nil {
		return p, messages.ErrBadRequest.With(err.Error())
	}
	old := t.sys.policies.Of(t.id).Policy
	p.Version = presence.Version(m.Write.GetVersion())
	at, repeated, err := t.sys.checkWrite(m.Write, storedElement{
		stamp:      presence.Stamp{Version: old.Version, Node: m.Write.GetNode()}, // a policy is stored without a node
		holdsWrite: func() bool { return reflect.DeepEqual(p, old) },
	})
	if !repeated && len(m.IfMatch) > 0 && !slices.Contains(m.IfMatch, uint64(old.Version)) {
		return p, ErrPolicyVersion
	}
	p.Version = at.Version
	return p, err
}

func (t *tenant) onStored(ctx actor.Context, m policyStored) {
	if m.err != nil {
		t.finish(ctx, &messages.PolicySet{Error: messages.StatusOf(persistence.ClientError(m.err))})
		t.store(ctx)
		return
	}
	t.sys.policies.Put(m.policy)
	wire, err := messages.FromPolicy(m.policy)
	if err != nil {
		t.mailbox.PostOwn(policySafe{wire, err})
		return
	}
	t.sys.policies.Push(wire, func(err error) { t.mailbox.PostOwn(policySafe{wire, err}) })
}

func (t *tenant) finish(ctx actor.Context, a *messages.PolicySet) {
	t.reply(ctx, t.waiting[0].sender, a)
	t.waiting = t.waiting[1:]
}

func (t *tenant) reply(ctx actor.Context, to *actor.PID, a *messages.PolicySet) {
	if to != nil {
		ctx.Send(to, a)
	}
}
