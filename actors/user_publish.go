package actors

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// LeaseTime is how long a client's session lives after it was last heard of. A
// connected client renews it well before.
const LeaseTime = 60 * time.Second

// onPublish merges what a source says. The answer comes when it is stored.
func (u *user) onPublish(ctx actor.Context, m *messages.Publish, sender *actor.PID) {
	now := u.sys.now()
	w := waiter{sender: sender, span: u.sys.tracer.Child(m.Trace, spanCommit, now)}
	v := u.devices.judge(m, now)
	if v == repeatedPublish {
		u.record.unchanged(ctx, m, w)
		return
	}
	ms, err := mutations(m)
	if err == nil {
		ms = u.record.Resolve(ms, now)
		err = u.devices.admit(ms, m.Device, now)
	}
	if err == nil {
		err = u.record.admitBlocks(ms, now)
	}
	var changed, replaced []presence.Element
	if err == nil {
		u.devices.complete(m, ms)
		u.record.noteUse()
		replaced = u.record.blocks(ms)
		changed, err = u.record.apply(m, ms, v, now)
	}
	if err != nil {
		u.answerPublish(ctx, w, &messages.Published{Error: messages.StatusOf(persistence.ClientError(err))})
		return
	}
	u.devices.note(m)
	w.received = m.Received
	if m.Gateway != "" {
		w.stamp = u.record.stampOf(m.Device)
	}
	if len(changed) > 0 {
		changed = append(changed, u.record.endSurplus(now)...)
		u.record.commit(&pendingCommit{
			waiters: []waiter{w}, elements: changed, blocks: blocksOf(changed), replaced: replaced,
			cause: cause{received: m.Received, trace: cmp.Or(w.span.ID(), m.Trace)},
		})
	} else {
		u.record.unchanged(ctx, m, w)
	}
	u.record.settle(now)
}

func (u *user) answerPublish(ctx actor.Context, w waiter, a *messages.Published) {
	endSpan(w.span, a, nil)
	u.answer(ctx, w.sender, a)
}

func mutations(m *messages.Publish) ([]presence.Mutation, error) {
	ms := make([]presence.Mutation, len(m.Mutations))
	for i, x := range m.Mutations {
		var err error
		if ms[i], err = messages.ToMutation(x); err != nil {
			return nil, err
		}
	}
	return ms, nil
}
