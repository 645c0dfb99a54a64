package actors

import (
	"context"
	"reflect"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/env"
	"rollcall/actors/handoff"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/table/policy"
	"rollcall/presence"
)

// This file implements the tenant actor, the only writer of a tenant's policy, and the calls to it.
// Changes are applied one at a time, each as a write to the replicated table.

// maxQueued bounds the queued changes of one tenant.
const maxQueued = 1000

type tenant struct {
	env     *env.Env
	writes  *write.Stamper
	id      presence.TenantID
	mailbox *mailbox.Mailbox
	waiting []request            // the queued policy changes; the first one is being stored
	handoff chan<- handoff.State // receives the actor's final state; nil unless the shard is moving to another node
}

type request struct {
	msg    *messages.SetPolicy
	sender *actor.PID
}

// spawnTenant returns the function that creates tenant actors.
func spawnTenant(e *env.Env, writes *write.Stamper) mailbox.Spawn {
	return func(a mailbox.Address, m *mailbox.Mailbox) actor.Actor {
		return &tenant{env: e, writes: writes, id: a.ID.Tenant, mailbox: m}
	}
}

type (
	// policiesKnown signals that this node has fetched the other members' policies, or has stopped waiting for them.
	policiesKnown struct{}
	policyWritten struct {
		policy *messages.Policy
		err    error
	}
)

// Receive implements actor.Actor.
func (t *tenant) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *messages.SetPolicy:
		if len(t.waiting) >= maxQueued {
			ctx.Respond(&messages.PolicySet{Error: messages.StatusOf(messages.ErrOverloaded)})
			return
		}
		t.waiting = append(t.waiting, request{m, ctx.Sender()})
		if len(t.waiting) == 1 {
			// Count notices if this process has been paused. Another node may have a newer policy then, and WhenSynced
			// waits for it.
			t.env.Stalls.Count()
			t.env.Policies.WhenSynced(func() { t.mailbox.PostOwn(policiesKnown{}) })
		}
	case policiesKnown:
		t.store(ctx)
	case policyWritten:
		t.finish(ctx, &messages.PolicySet{Policy: m.policy, Error: messages.StatusOf(m.err)})
		t.store(ctx)
	case handoff.Request:
		t.handoff = m.To
		t.tryHandoff()
	case mailbox.Idle:
		if len(t.waiting) == 0 && t.handoff == nil {
			t.mailbox.CloseIfEmpty()
		}
	}
}

func (t *tenant) tryHandoff() {
	if t.handoff != nil && len(t.waiting) == 0 {
		t.handoff <- handoff.State{}
		t.handoff = nil
		t.mailbox.Leave(nil)
	}
}

// store starts to commit the oldest valid change in the queue, and refuses the invalid ones before it.
func (t *tenant) store(ctx actor.Context) {
	for len(t.waiting) > 0 {
		m := t.waiting[0].msg
		edit := t.env.Policies.Edit(t.id, m.Settings)
		p, err := t.accept(m, edit)
		var wire *messages.Policy
		if err == nil {
			wire, err = messages.FromPolicy(p)
		}
		if err == nil {
			edit.Start(p, func(err error) { t.mailbox.PostOwn(policyWritten{wire, err}) })
			return
		}
		t.finish(ctx, &messages.PolicySet{Error: write.Status(err)})
	}
	t.tryHandoff()
}

func (t *tenant) accept(m *messages.SetPolicy, edit policy.Edit) (presence.Policy, error) {
	old := edit.Before
	p, err := messages.ToPolicy(m.Policy)
	if err != nil {
		return p, err
	}
	p.Tenant = t.id
	edit.Interpret(&p)
	if m.Policy.BackgroundMs == nil {
		// The gateway is of 1.1.0, and does not know the setting.
		p.Background = old.Background
	}
	if err := p.Check(); err != nil {
		return p, messages.ErrBadRequest.With(err.Error())
	}
	p.Version = presence.Version(m.Write.GetVersion())
	at, repeated, err := t.writes.Check(m.Write, write.Stored{
		// A stored policy has a version but no node number, so its stamp takes the node number of the incoming write.
		Stamp:      presence.Stamp{Version: old.Version, Node: m.Write.GetNode()},
		HoldsWrite: func() bool { return reflect.DeepEqual(p, old) },
	})
	if !repeated && len(m.IfMatch) > 0 && !slices.Contains(m.IfMatch, uint64(old.Version)) {
		return p, ErrPolicyVersion
	}
	p.Version = at.Version
	return p, err
}

func (t *tenant) finish(ctx actor.Context, a *messages.PolicySet) {
	if to := t.waiting[0].sender; to != nil {
		ctx.Send(to, a)
	}
	t.waiting = t.waiting[1:]
}

// ErrPolicyVersion is returned by SetPolicyIf when the stored policy has another version.
var ErrPolicyVersion = &messages.Error{Code: "version_conflict", Text: "the stored version is another one: read it and try again"}

// tenantClient sends policy changes to tenant actors.
type tenantClient struct {
	Env    *env.Env
	Writes *write.Stamper
}

// SetPolicy sends a policy to its tenant's actor and returns it with its new version.
func (c *tenantClient) SetPolicy(ctx context.Context, p presence.Policy) (presence.Policy, error) {
	return c.setPolicy(ctx, p, nil)
}

// SetPolicyIf is like SetPolicy, but the actor accepts the change only if the stored policy has one of the versions.
func (c *tenantClient) SetPolicyIf(ctx context.Context, p presence.Policy, versions []presence.Version) (presence.Policy, error) {
	if len(versions) == 0 {
		return p, ErrPolicyVersion
	}
	ifMatch := make([]uint64, len(versions))
	for i, v := range versions {
		ifMatch[i] = uint64(v)
	}
	return c.setPolicy(ctx, p, ifMatch)
}

func (c *tenantClient) setPolicy(ctx context.Context, p presence.Policy, ifMatch []uint64) (presence.Policy, error) {
	wire, err := messages.FromPolicy(p)
	if err != nil {
		return p, err
	}
	wire.BackgroundMs = new(p.Background.Milliseconds()) // also the default; see accept
	if p.Background != c.Env.Policies.Of(p.Tenant).Background {
		if err := c.Env.Tables.Require(topology.BackgroundProtocol, "would drop the setting background"); err != nil {
			return p, err
		}
	}
	if err := c.Env.Policies.FlushDefaults(ctx); err != nil {
		return p, err
	}
	names := policy.NamesToSend(&p, policy.NamesFromContext(ctx))
	a, err := write.Send[*messages.PolicySet](ctx, c.Writes, mailbox.Tenant(p.Tenant), func(at *messages.WriteStamp) any {
		return &messages.SetPolicy{Policy: wire, IfMatch: ifMatch, Write: at, Settings: names}
	})
	if err != nil {
		return p, err
	}
	return messages.ToPolicy(a.Policy)
}
