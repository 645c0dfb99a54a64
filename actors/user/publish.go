package user

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"rollcall/actors/online"
	"rollcall/actors/owed"
	"rollcall/actors/write"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/presence"
)

var errNoEndpoint = messages.ErrBadRequest.With("a device's session is published only through its endpoint")

func (u *user) onRemotePublish(ctx actor.Context, wire *messages.Publish) (applied bool) {
	m, err := write.FromWire(wire)
	if err != nil {
		ctx.Respond(&messages.Published{Error: write.Status(err)})
		return false
	}
	return u.onPublish(ctx, m)
}

// onPublish applies a publish to the record. The sender gets its answer once the change is stored.
func (u *user) onPublish(ctx actor.Context, m *write.Message) (applied bool) {
	now := u.owner.Now()
	w := waiter{sender: ctx.Sender(), span: u.owner.Tracer.Child(m.Trace, write.SpanCommit, now)}
	if m.IsStatement() {
		w.statement = true
		u.onStatement(ctx, m, w, now)
		return true
	}
	outdated, signedOut := u.outdatedRepeat(m)
	if outdated {
		w.signedOut = signedOut
		u.unchanged(ctx, m, w)
		return false
	}
	u.endClearedPlans(now) // settle has not run if the record was read again after a failed commit
	f, err := u.publish(m, now)
	if err != nil && f == nil {
		w.reply(ctx, &messages.Published{Error: write.Status(err)})
		return false
	}
	u.devices.note(m)
	w.received, w.refusal = m.Received, write.Status(err)
	if m.Gateway != "" {
		w.stamp = u.record.stampOf(m.Device)
	}
	if len(f.elements) > 0 {
		f.elements = append(f.elements, u.record.endSurplus(now)...)
		f.waiters, f.choices = []waiter{w}, choicesOf(f.elements)
		u.record.renames.due = u.record.renames.due || len(f.choices) > 0
		f.cause = cause{received: m.Received, trace: cmp.Or(w.span.ID(), m.Trace)}
		u.commit(f)
	} else {
		u.unchanged(ctx, m, w)
	}
	return true
}

// onStatement handles a gateway's statement, and answers once it is stored.
func (u *user) onStatement(ctx actor.Context, m *write.Message, w waiter, now time.Time) {
	s := &u.sessions
	session := s.of(presence.SessionKey(m.Device))
	if session.State.IsOpen() {
		u.devices.note(m)
	}
	holds := session.Accepts(m.Statement)
	if holds {
		s.confirm(m.Statement)
	}
	told, _ := m.Mutations[0].Value.(presence.Session)
	f, republish := s.hear(session, online.Stated{Word: m.Statement, LastActive: told.LastActive, Heard: m.Heard, Known: m.Known}, now)
	if republish {
		w.refusal = write.Status(presence.ErrNoSession)
	}
	if holds && m.Statement.Here() && m.Known.Version == 0 {
		// The device has resumed at a gateway that does not know its session yet.
		w.session = messages.FromElement(s.of(session.Key).Element())
	}
	if f == nil {
		u.unchanged(ctx, m, w)
		return
	}
	f.waiters = []waiter{w}
	u.commit(f)
}

// outdatedRepeat reports whether m is an endpoint's repetition of a session that the owner has, or that has been signed
// out. Such a publish is answered without changing the record.
func (u *user) outdatedRepeat(m *write.Message) (outdated, signedOut bool) {
	if !m.Again {
		return false, false
	}
	if u.devices.movedOn(m.Device, m.Gateway, m.Attached) {
		return true, false
	}
	e, _ := u.record.Get(presence.SessionKey(m.Device))
	if m.Known.Version != 0 && e.Stamp.Compare(m.Known) < 0 {
		return false, false
	}
	state := online.Decode(e).State
	signedOut = state == online.SignedOut && e.Expires != 0 && m.Known.Version != 0
	return signedOut || e.Value != nil && !state.IsContested(), signedOut
}

// publish applies a publish to the record and returns the commit that it needs.
//
// In one case it returns both a commit and an error: a Clear that fails because its element does not exist. That error
// tells the client that the element is gone. The commit stores the Clear's stamp, so that an older write cannot bring
// the element back.
func (u *user) publish(m *write.Message, now time.Time) (*pendingCommit, error) {
	r := &u.record
	if m.LacksStatement() {
		return nil, errNoEndpoint
	}
	if u.devices.movedOn(m.Device, m.Gateway, m.Attached+presence.MaxAhead.Milliseconds()) {
		// The device has connected to another gateway since, even allowing for clock skew. So this publish is stale.
		return nil, write.ErrNewerConnection
	}
	ms := r.Resolve(slices.Clone(m.Mutations), now)
	at, repeated, err := r.publishStamp(m, ms, now)
	if err != nil {
		return nil, err
	}
	if repeated {
		return &pendingCommit{elements: r.leaveStamp(ms, at, nil), replaced: r.choices(ms)}, nil
	}
	if err := cmp.Or(u.devices.admit(ms, m.Device, now), r.admitBlocks(ms, now), r.admitPlans(ms, now), r.admitCalendars(ms, now)); err != nil {
		return nil, err
	}
	u.sessions.complete(m, ms)
	r.noteUse()
	f := &pendingCommit{replaced: r.choices(ms)}
	if r.clearsErased(ms) {
		f.origin = bookkeeping
	}
	sessions := slices.Clone(r.Kind(presence.KindSession))
	wasInDoubt := u.sessions.inDoubt(now)
	f.elements, err = r.Apply(ms, at, now)
	if err != nil && (!errors.Is(err, presence.ErrNoSession) || len(ms) != 1 || ms[0].Op != presence.Clear) {
		return nil, err
	}
	f.elements = r.leaveStamp(ms, at, f.elements)
	u.sessions.published(m, sessions, now)
	if wasInDoubt && !u.sessions.inDoubt(now) {
		// The other owner has announced the session's end.
		f.duty = owed.IfOnline
	}
	return f, err
}

// clearsErased reports whether the user has been erased and ms only clears elements that have no value. Connectors send
// such a publish when they notice that the user is gone.
func (r *record) clearsErased(ms []presence.Mutation) bool {
	return r.Erased() != 0 && !slices.ContainsFunc(ms, func(m presence.Mutation) bool { return m.Op != presence.Clear || r.Has(m.Key) })
}

// publishStamp returns the stamp of the elements that a publish changes, and reports whether the
// publish has been applied before.
func (r *record) publishStamp(m *write.Message, ms []presence.Mutation, now time.Time) (at presence.Stamp, repeated bool, err error) {
	var stored presence.Stamp
	var floor presence.Version
	for i := range ms {
		if e, _ := r.Get(ms[i].Key); e.Stamp.Compare(stored) > 0 {
			stored = e.Stamp
		}
		if ms[i].Key.Choice() {
			// A block's stamp is also the version that the blocked viewer sees, so it must exceed all earlier versions.
			floor = r.clock.Last()
		}
	}
	known := m.Known
	ownerIsBehind := known.Version > r.Erased() && stored.Compare(known) < 0 // all nodes that stored the session may have died
	switch {
	case ownerIsBehind && m.Again:
		r.advance(known.Version, now)
		return known, false, nil
	case ownerIsBehind:
		return at, false, presence.ErrNoSession // this error makes the endpoint publish its session again
	}
	return r.checkWrite(m.Write, write.Stored{Stamp: stored, Floor: floor, HoldsWrite: func() bool {
		return r.holds(ms, order.Successor(stored), now)
	}})
}

// checkWrite is like write.Stamper.Check, but also refuses writes from before the user's erasure, and advances the
// user's clock to an accepted stamp.
func (r *record) checkWrite(m *messages.WriteStamp, e write.Stored) (at presence.Stamp, repeated bool, err error) {
	e.Floor = max(e.Floor, r.erasedAt())
	at, repeated, err = r.writes.Check(m, e)
	if err == nil {
		r.clock.Observe(at.Version)
	}
	return at, repeated, err
}

// holds reports whether the record already has every value that ms would set. A session's last-used time is ignored,
// since the owner fills it in.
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
			s.LastActive, s.Known, s.Statement = o.LastActive, o.Known, o.Statement
			if e.Value = s; s.Leased {
				e.Expires = old.Expires
			}
		}
		return !sameContent(e, old)
	})
}

// sameContent reports whether two elements differ at most in their stamps.
func sameContent(a, b presence.Element) bool {
	a.Stamp = b.Stamp
	return proto.Equal(messages.FromElement(a), messages.FromElement(b))
}

// leaveStamp handles a Put or Clear that changed nothing. It still gives the element the write's stamp, and appends it
// to changed. Otherwise an older write that is still in flight could replace the element.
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

const (
	// maxBlocks bounds a user's blocks and favourites together.
	maxBlocks = 1000
	// maxBlockKeys bounds those and the plans, with the recently removed ones, whose tombstones stay for keepCleared.
	maxBlockKeys = 2 * maxBlocks
)

// countsTowardsBlocks reports whether an element counts towards maxBlocks, and whether towards maxBlockKeys.
func countsTowardsBlocks(k presence.Key) (listed, named bool) {
	kind := k.Kind()
	listed = kind == presence.KindBlock || kind == presence.KindFavourite
	return listed, listed || kind == presence.KindPlan
}

// admitBlocks returns an error if the mutations would exceed the limits on blocks. A list that is already too long is
// kept, and may shrink.
func (r *record) admitBlocks(ms []presence.Mutation, now time.Time) error {
	more, keys := 0, 0
	for i := range ms {
		listed, named := countsTowardsBlocks(ms[i].Key)
		e, known := r.Get(ms[i].Key)
		if named && !known {
			keys++
		}
		if listed && ms[i].Op == presence.Put && !e.Live(now) {
			more++
		}
	}
	if more+keys == 0 {
		return nil
	}
	live, stored := 0, 0
	for e := range r.Choices() {
		listed, named := countsTowardsBlocks(e.Key)
		if named {
			stored++
		}
		if listed && e.Live(now) {
			live++
		}
	}
	switch {
	case more > 0 && live+more > maxBlocks:
		return messages.ErrBlocks
	case keys > 0 && stored+keys > maxBlockKeys:
		return messages.ErrBlocks.With("the user has blocked and unblocked too many people within a day")
	}
	return nil
}

// choices returns the record's current element for each choice that the mutations would change.
func (r *record) choices(ms []presence.Mutation) (choices []presence.Element) {
	for i := range ms {
		if ms[i].Key.Choice() {
			e, _ := r.Get(ms[i].Key)
			e.Key = ms[i].Key
			choices = append(choices, e)
		}
	}
	return choices
}

func choicesOf(changed []presence.Element) (choices []presence.Element) {
	for _, e := range changed {
		if e.Key.Choice() {
			choices = append(choices, e)
		}
	}
	return choices
}
