package actors

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/tracing"
)

// pendingCommit is one commit and everybody who waits for it. While one is under way
// the next collects: a burst of publishes of one user is one write.
type pendingCommit struct {
	waiters        []waiter
	adopted        []*adoption
	elements       []presence.Element // to be stored; of one key the last is the newest
	blocks         []presence.Element
	replaced       []presence.Element // what blocks replaces, the oldest of a key first
	state          presence.State
	version        presence.Version
	announced      bool
	announceAlways bool  // announced even if it looks the same
	erases         bool  // the state forgets when the user was there last
	wholeRecord    bool  // elements has all of the record
	byTime         bool  // it stores what time has changed, nothing that somebody has said
	cause          cause // the oldest publish in it
}

type waiter struct {
	sender   *actor.PID
	received int64
	span     *tracing.Span
	stamp    presence.Stamp   // of the device's session, if an endpoint waits
	refusal  *messages.Status // the answer, if the commit stores only the stamp of a refused publish
}

// answer is the answer to a publish.
func (w *waiter) answer(v presence.Version, s presence.State, copies int) *messages.Published {
	if w.refusal != nil {
		return &messages.Published{Error: w.refusal}
	}
	return &messages.Published{
		Version: uint64(v), State: messages.FromState(s), Copies: uint32(copies),
		Stamp: uint64(w.stamp.Version), StampNode: w.stamp.Node,
	}
}

// unchanged answers a publish that changes nothing, as soon as the record is stored.
func (r *record) unchanged(ctx actor.Context, m *messages.Publish, w waiter) {
	switch {
	case r.maybeLost && !onlyLeases(m):
		r.commit(&pendingCommit{waiters: []waiter{w}})
	case r.queued != nil:
		r.queued.waiters = append(r.queued.waiters, w)
	case r.pending != nil:
		r.pending.waiters = append(r.pending.waiters, w)
	default:
		r.user.answerPublish(ctx, w, w.answer(r.version, r.state, 0))
	}
}

// commit stores what has changed and the state that follows from it, or joins the
// write that comes after the one under way.
func (r *record) commit(f *pendingCommit) {
	u := r.user
	if r.pending != nil {
		if r.queued == nil {
			r.queued = f
			return
		}
		r.queued.waiters = append(r.queued.waiters, f.waiters...)
		r.queued.elements = append(r.queued.elements, f.elements...)
		r.queued.blocks = append(r.queued.blocks, f.blocks...)
		r.queued.replaced = append(r.queued.replaced, f.replaced...)
		r.queued.adopted = append(r.queued.adopted, f.adopted...)
		r.queued.announceAlways = r.queued.announceAlways || f.announceAlways
		r.queued.erases = r.queued.erases || f.erases
		r.queued.byTime = r.queued.byTime && f.byTime
		if r.queued.cause.received == 0 {
			r.queued.cause = f.cause
		}
		return
	}
	now := u.sys.now()
	r.Compact(now, keepCleared)
	changed := f.elements
	if r.maybeLost { // what comes from now on is not in it, what was forgotten is in f alone
		f.elements, f.wholeRecord, r.maybeLost = slices.Concat(f.elements, r.Elements()), true, false
	}
	state, next := r.aggregate(now)
	if f.erases {
		state, next = presence.Aggregate(&r.Record, now, u.rules().Rules)
	}
	f.state, f.version = state, r.version
	f.announced = f.announceAlways || state.Visible(r.state)
	onlyBlocks := len(f.blocks) > 0 && len(f.blocks) == len(f.elements) // a first version would show them to everybody
	// Nor does a user become known by clearing what was never there.
	onlyCleared := len(f.elements) > 0 && !slices.ContainsFunc(f.elements, func(e presence.Element) bool { return e.Value != nil })
	if f.announced || r.version == 0 && !onlyBlocks && !onlyCleared {
		f.version = r.clock.Next(u.sys.latest(now)) // not below the stamp of a policy, which viewers get as a version
	}
	r.pending = f
	u.sys.store.Commit(persistence.Commit{
		User: u.id, Elements: f.elements, State: state, Version: f.version, Wake: next, History: r.historyOf(f, changed, now),
	}, f.announced, func(copies int, err error) { u.mailbox.PostOwn(commitDone{copies, err}) })
}

// onCommitted answers, then fans out, then starts the write that waited.
func (r *record) onCommitted(ctx actor.Context, m commitDone) {
	u := r.user
	f := r.pending
	r.pending = nil
	if m.err != nil {
		r.undo(ctx, f, m.err)
		return
	}
	r.state, r.version = f.state, f.version
	if len(f.blocks) > 0 {
		u.watchers.recheck() // a block holds by its answer, and for the changes that were stored with it
	}
	r.acknowledge(ctx, f, m.copies)
	if f.announced {
		u.sys.metrics.visible.Inc()
		u.watchers.announce(f.cause)
	}
	if next := r.queued; next != nil {
		r.queued = nil
		r.commit(next)
	}
	for _, a := range f.adopted {
		r.adopted(ctx, a, nil)
	}
	r.settle(u.sys.now())
	u.tryHandoff()
}

func (r *record) acknowledge(ctx actor.Context, f *pendingCommit, copies int) {
	u := r.user
	now := u.sys.now()
	for _, w := range f.waiters {
		u.sys.metrics.publishes.Inc()
		if w.received > 0 {
			u.sys.metrics.committed.Observe(now.Sub(time.Unix(0, w.received)).Seconds())
		}
		u.answerPublish(ctx, w, w.answer(f.version, f.state, copies))
	}
}

// undo refuses the changes of a failed commit, and of the queued one, and reads the record
// from the store again.
func (r *record) undo(ctx actor.Context, f *pendingCommit, err error) {
	u := r.user
	u.sys.metrics.storeErrors.Inc()
	r.maybeLost = r.maybeLost || f.wholeRecord || errors.Is(err, messages.ErrUnconfirmed)
	waiters, adopted := f.waiters, f.adopted
	if r.queued != nil {
		waiters, adopted = append(waiters, r.queued.waiters...), append(adopted, r.queued.adopted...)
		r.queued = nil
	}
	for _, a := range adopted {
		r.adopted(ctx, a, err)
	}
	refusal := &messages.Published{Error: messages.StatusOf(persistence.ClientError(err))}
	for _, w := range waiters {
		u.answerPublish(ctx, w, refusal)
	}
	u.sys.wheel.Stop(&u.timer)
	u.load(loading{afterFailure: true})
}
