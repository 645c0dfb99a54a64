package actors

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// LeaseTime is how long a client's session lives after it was last heard of. A
// connected client renews it well before.
const LeaseTime = 60 * time.Second

// onPublish merges what a source says. The answer comes when it is stored.
func (u *user) onPublish(ctx actor.Context, m *messages.Publish, sender *actor.PID) {
	now := u.sys.now()
	w := waiter{sender: sender, span: u.sys.tracer.Child(m.Trace, spanCommit, now)}
	if u.devices.outdatedUpkeep(m, now) {
		u.record.unchanged(ctx, m, w)
		return
	}
	f, err := u.publish(m, now)
	if err != nil && f == nil {
		u.answerPublish(ctx, w, &messages.Published{Error: writeStatus(err)})
		return
	}
	u.devices.note(m)
	w.received, w.refusal = m.Received, writeStatus(err)
	if m.Gateway != "" {
		w.stamp = u.record.stampOf(m.Device)
	}
	if len(f.elements) > 0 {
		f.elements = append(f.elements, u.record.endSurplus(now)...)
		f.waiters, f.blocks = []waiter{w}, blocksOf(f.elements)
		f.cause = cause{received: m.Received, trace: cmp.Or(w.span.ID(), m.Trace)}
		u.record.commit(f)
	} else {
		u.record.unchanged(ctx, m, w)
	}
	u.record.settle(now)
}

// publish applies a publish to the record and returns the commit that it needs. It returns both a
// commit and an error for a Clear that requires an element and finds none: that refusal tells the
// client that the element is gone, so an older write must not bring it back.
func (u *user) publish(m *messages.Publish, now time.Time) (*pendingCommit, error) {
	r := &u.record
	ms, err := mutations(m)
	if err != nil {
		return nil, err
	}
	if u.devices.movedOn(m.Device, m.Gateway, m.Attached+presence.MaxAhead.Milliseconds()) {
		return nil, errNewerConnection // by any clock, so the publish was held up before it was stamped
	}
	ms = r.Resolve(ms, now)
	at, repeated, err := r.publishStamp(m, ms, now)
	if err != nil {
		return nil, err
	}
	if repeated {
		return &pendingCommit{elements: r.leaveStamp(ms, at, nil), replaced: r.blocks(ms)}, nil
	}
	if err := cmp.Or(u.devices.admit(ms, m.Device, now), r.admitBlocks(ms, now)); err != nil {
		return nil, err
	}
	u.devices.complete(m, ms)
	r.noteUse()
	f := &pendingCommit{replaced: r.blocks(ms)}
	f.elements, err = r.Apply(ms, at, now)
	if err != nil && (!errors.Is(err, presence.ErrNoSession) || len(ms) != 1 || ms[0].Op != presence.Clear) {
		return nil, err
	}
	f.elements = r.leaveStamp(ms, at, f.elements)
	return f, err
}

// publishStamp returns the stamp of the elements that a publish changes, and reports whether the
// publish has been applied before.
func (r *record) publishStamp(m *messages.Publish, ms []presence.Mutation, now time.Time) (at presence.Stamp, repeated bool, err error) {
	var stored presence.Stamp
	var floor presence.Version
	for i := range ms {
		if e, _ := r.Get(ms[i].Key); e.Stamp.Compare(stored) > 0 {
			stored = e.Stamp
		}
		if kind, _ := ms[i].Key.Split(); kind == presence.KindBlock {
			floor = r.clock.Last() // the stamp of a block is the version of the state that its viewer sees
		}
	}
	known := knownStamp(m)
	ownerIsBehind := known.Version != 0 && stored.Compare(known) < 0 // all nodes that stored the session may have died
	switch {
	case ownerIsBehind && m.Again:
		r.advance(known.Version, now)
		return known, false, nil
	case ownerIsBehind:
		return at, false, presence.ErrNoSession // the endpoint publishes the session again
	case onlyLeases(m):
		return order.Successor(stored), false, nil
	}
	return r.checkWrite(writeStampOf(m, stored, r.user.sys.seed), storedElement{stored, floor, func() bool {
		return r.holds(ms, order.Successor(stored), now)
	}})
}

// holds reports whether mutations would leave every value as it is. The time at which a session was
// used does not count, since the owner fills it in.
func (r *record) holds(ms []presence.Mutation, at presence.Stamp, now time.Time) bool {
	trial := r.Clone()
	changed, err := trial.Apply(ms, at, now)
	if err != nil {
		return ms[0].Op == presence.Clear && errors.Is(err, presence.ErrNoSession)
	}
	return !slices.ContainsFunc(changed, func(e presence.Element) bool {
		old, _ := r.Get(e.Key)
		s, isSession := e.Value.(presence.Session)
		if o, wasSession := old.Value.(presence.Session); isSession && wasSession {
			s.LastActive, s.Known = o.LastActive, o.Known
			e.Value = s
		}
		return !sameContent(e, old)
	})
}

// writeStampOf returns the stamp of a publish. A gateway of an earlier release sends only the time of
// arrival, which orders its publishes as well.
func writeStampOf(m *messages.Publish, stored presence.Stamp, seed uint64) *messages.WriteStamp {
	if m.Write != nil || m.Received <= 0 {
		return m.Write
	}
	at := presence.Stamp{Version: order.VersionAt(receivedAt(m)), Node: seed}
	if at.Version == stored.Version { // another owner has applied it
		at = stored
	}
	return fromStamp(at)
}

// leaveStamp adds to changed the elements that a Put or Clear has left as they were, under the
// write's stamp. Otherwise an older write that is still on its way would replace them.
func (r *record) leaveStamp(ms []presence.Mutation, at presence.Stamp, changed []presence.Element) []presence.Element {
	for i := range ms {
		m := &ms[i]
		if m.Op != presence.Put && m.Op != presence.Clear || slices.ContainsFunc(changed, func(e presence.Element) bool { return e.Key == m.Key }) {
			continue
		}
		e, _ := r.Get(m.Key)
		if e.Key, e.Stamp = m.Key, at; e.Check() == nil {
			r.Merge(e)
			changed = append(changed, e)
		}
	}
	return changed
}

// receivedAt returns the time at which a publish reached its gateway. The ids of an endpoint are times too.
func receivedAt(m *messages.Publish) time.Time {
	if m.Id != 0 {
		return time.UnixMicro(int64(m.Id))
	}
	return time.Unix(0, m.Received)
}

// knownStamp returns the stamp under which the endpoint knows its session to be stored, or zero.
func knownStamp(m *messages.Publish) presence.Stamp {
	return presence.Stamp{Version: presence.Version(m.Stamp), Node: m.StampNode}
}

func onlyLeases(m *messages.Publish) bool {
	return !slices.ContainsFunc(m.Mutations, func(x *messages.Mutation) bool {
		return presence.Op(x.GetOp()) != presence.Lease
	})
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
