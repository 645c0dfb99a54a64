package user

import (
	"iter"
	"slices"
	"time"

	"rollcall/actors/interest"
	"rollcall/actors/online"
	"rollcall/actors/owed"
	"rollcall/actors/write"
	"rollcall/messages"
	"rollcall/presence"
)

// sessions passes the events of a user's devices to package online, and keeps the results in the record.
type sessions struct {
	record  *record
	holders *holders

	inquirer online.Inquirer
	guessed  int64 // see online.Facts

	counted []heldSession   // what the sessions have added to their gateways' checksums
	ended   *[]endedSession // oldest first; nil if there was none
}

type heldSession struct {
	holder *holder
	share  uint64
}

// open yields the sessions that the user's devices have.
func (s *sessions) open() iter.Seq[online.Session] {
	return func(yield func(online.Session) bool) {
		for _, e := range s.record.Kind(presence.KindSession) {
			if one := online.Decode(e); one.State.IsOpen() && !yield(one) {
				return
			}
		}
	}
}

// present yields the sessions that have not ended, each with whether its device is connected. That includes the sessions that
// are held back, or a user would seem to have no device until the gateways have answered.
func (s *sessions) present(now time.Time) iter.Seq2[presence.Session, bool] {
	return func(yield func(presence.Session, bool) bool) {
		for _, e := range s.record.Kind(presence.KindSession) {
			one := online.Decode(e)
			if !one.State.IsOpen() && !e.Live(now) {
				continue
			}
			if f := s.factsOf(one, now); !yield(one.Device, one.IsConnected(&f)) {
				return
			}
		}
	}
}

// of returns the session with a key, which may be absent.
func (s *sessions) of(k presence.Key) online.Session {
	e, _ := s.record.Get(k)
	return online.Decode(e)
}

func (s *sessions) count() (n int) {
	for range s.open() {
		n++
	}
	return n
}

// facts returns what the owner knows besides a session that names the given gateway, or none.
func (s *sessions) facts(gateway string, now time.Time) online.Facts {
	r, policy := s.record, s.record.policy()
	f := online.Facts{
		Now:          now,
		Lead:         r.env.Latest(now).Sub(now).Milliseconds(),
		Node:         r.env.Seed,
		Grace:        policy.Grace,
		IdleAfter:    policy.Rules.IdleAfter,
		LoginsUntil:  s.holders.loginsUntil.Load(),
		MendingUntil: s.holders.mendingUntil.Load(),
		Guessed:      s.guessed,
	}
	if gateway != "" {
		// The user must hear of this gateway's loss from now on.
		r.mailbox.Mark(gatewayMark(gateway))
		known := s.holders.of(gateway).known()
		f.GatewayLost = known.Lost
		f.GatewaySilent = known.Silent
	}
	return f
}

func (s *sessions) factsOf(one online.Session, now time.Time) online.Facts {
	return s.facts(one.Statement().Gateway, now)
}

// apply passes an event to a session, and carries out the effects that need no commit and no answer.
func (s *sessions) apply(one online.Session, event online.Event, now time.Time) (online.Session, online.Effects) {
	f := s.facts(online.GatewayOf(one, event), now)
	next, effects := online.Next(one, event, &f)
	if one.State.IsOpen() && next.State == online.Ended {
		s.record.noteUse()
	}
	if next.Stamp().Version != one.Stamp().Version {
		s.record.advance(next.Stamp().Version, now)
	}
	if next != one {
		s.record.setSession(next.Element())
	}
	s.guessed = max(s.guessed, effects.Guessed)
	s.inquirer.Note(effects.Ask, now)
	if effects.Confirmed {
		s.confirm(next.Statement())
	}
	return next, effects
}

// applyToAll passes an event that needs no commit to each open session.
func (s *sessions) applyToAll(event online.Event, now time.Time) {
	for one := range s.open() {
		s.apply(one, event, now)
	}
}

// setSession replaces a session, even by one that would lose a merge.
func (r *record) setSession(e presence.Element) {
	list := r.Kind(presence.KindSession)
	i := slices.IndexFunc(list, func(old presence.Element) bool { return old.Key == e.Key })
	if i < 0 {
		r.Merge(e)
		return
	}
	list[i] = e
}

// confirm records that a gateway has just spoken about one of the sessions.
func (s *sessions) confirm(word presence.Statement) {
	s.holders.hear(word.Gateway, time.UnixMicro(word.At).UnixMilli())
	if s.count() == 1 {
		s.inquirer.Trust()
	}
}

// hear applies a gateway's word on a device. It returns the commit that this needs, or nil.
func (s *sessions) hear(one online.Session, event online.Stated, now time.Time) (_ *pendingCommit, republish bool) {
	next, effects := s.apply(one, event, now)
	if effects.Store == online.StoreNothing {
		return nil, effects.Republish
	}
	f := &pendingCommit{elements: []presence.Element{s.record.asReported(next.Element())}}
	switch effects.Store {
	case online.StoreStatement:
		f.origin = bookkeeping
	case online.StoreRefutation:
		f.duty = owed.IfOnline
	}
	return f, effects.Republish
}

// onHello lets a session follow its device to a new connection. It reports whether it has.
func (s *sessions) onHello(m *messages.Subscribe, now time.Time) bool {
	one := s.of(presence.SessionKey(m.Endpoint))
	if !one.State.IsOpen() || m.Gateway == "" || m.End {
		return false
	}
	_, effects := s.apply(one, online.Greeted{Gateway: m.Gateway, Opened: m.Attached}, now)
	return effects.Ask != online.AskNothing
}

// complete fills in the parts of the mutations that only the owner knows: the tenant's idle timeout, the device's last
// activity, and the statement that holds.
func (s *sessions) complete(m *write.Message, ms []presence.Mutation) {
	for i := range ms {
		x := &ms[i]
		x.IdleAfter = s.record.policy().Rules.IdleAfter
		device, isSession := x.Value.(presence.Session)
		if !isSession {
			continue
		}
		if x.Repeat && device.LastActive == 0 && !s.record.Has(x.Key) {
			device.LastActive = s.lastUsed(x.Key, device)
		}
		if device.Leased {
			online.Attach(x, device, s.of(x.Key), m.Statement)
		} else {
			device.Statement = presence.Statement{}
			x.Value = device
		}
	}
}

// published completes the sessions after a publish was applied. before has their earlier elements.
func (s *sessions) published(m *write.Message, before []presence.Element, now time.Time) {
	list := s.record.Kind(presence.KindSession)
	for i, e := range list {
		one := online.Decode(e)
		written := slices.ContainsFunc(m.Mutations, func(x presence.Mutation) bool { return x.Key == e.Key })
		switch {
		case e.Value == nil:
			// A sign-out's tombstone has taken over the session's expiry.
			list[i] = s.export(e, now)
		case written && one.State.IsOpen():
			event := online.Published{Word: m.Statement}
			if old := slices.IndexFunc(before, func(x presence.Element) bool { return x.Key == e.Key }); old >= 0 {
				event.Replaced = online.Decode(before[old])
			}
			s.apply(one, event, now)
		}
	}
}

// export returns an element as it is stored and sent.
func (s *sessions) export(e presence.Element, now time.Time) presence.Element {
	if !online.NeedsExport(e) {
		return e
	}
	f := s.factsOf(online.Decode(e), now)
	return online.Export(e, &f)
}

// loaded takes over the sessions of a record that was just read from the store.
func (s *sessions) loaded(now time.Time) {
	list := s.record.Kind(presence.KindSession)
	for i := range list {
		list[i] = online.AsIfConfirmed(list[i])
	}
	s.applyToAll(online.Loaded{Shown: s.record.state}, now)
	s.holdBackUnshown(now)
}

// mergeStored merges a stored copy of a session or of its tombstone, and returns what must be stored to correct it.
func (s *sessions) mergeStored(e presence.Element, shown presence.State, now time.Time) []presence.Element {
	next, effects := s.apply(s.of(e.Key), online.Copied{Copy: online.DecodeCopy(e), Shown: shown}, now)
	if effects.Store == online.StoreNothing {
		return nil
	}
	return []presence.Element{next.Element()}
}

// adopt merges an element of the kind session from the previous owner's memory. It reports whether the result must be stored.
func (s *sessions) adopt(e presence.Element, m *messages.Adopt, now time.Time) (_ presence.Element, store bool) {
	handed := online.DecodeCopy(e)
	if handed.State.IsOpen() {
		handed.Device.Known = m.Reported[string(e.Key)]
	}
	next, effects := s.apply(s.of(e.Key), online.HandedOver{Copy: handed}, now)
	return next.Element(), effects.Store != online.StoreNothing
}

// trust says how far the sessions can be trusted.
func (s *sessions) trust(now time.Time) owed.Devices {
	d := owed.Devices{AllLeft: true}
	shownOnline := s.record.state.Availability != presence.Offline
	for one := range s.open() {
		f := s.factsOf(one, now)
		if one.IsInDoubt(&f) {
			d.InDoubt = true
		}
		if shownOnline && one.IsOverdue(&f) {
			d.MayHaveLeft = true
		}
		if !one.HasLeft() {
			d.AllLeft = false
		}
	}
	d.MayAppear = d.InDoubt && s.onlineIfConfirmed(now)
	return d
}

// inDoubt reports whether another owner may show the user differently, until a gateway has answered this one.
func (s *sessions) inDoubt(now time.Time) bool {
	for one := range s.open() {
		if one.State == online.Shown {
			continue // the usual case, which needs no facts
		}
		if f := s.factsOf(one, now); one.IsInDoubt(&f) {
			return true
		}
	}
	return false
}

// overdue reports whether a session is past its deadline.
func (s *sessions) overdue(now time.Time) bool {
	for one := range s.open() {
		if f := s.factsOf(one, now); one.IsOverdue(&f) {
			return true
		}
	}
	return false
}

// onlineIfConfirmed reports whether the user would be shown as online if all open sessions counted.
func (s *sessions) onlineIfConfirmed(now time.Time) bool {
	confirmed := *s.record
	confirmed.Record = s.record.Clone()
	list := confirmed.Kind(presence.KindSession)
	for i := range list {
		list[i] = online.AsIfConfirmed(list[i])
	}
	state, _ := confirmed.aggregate(now)
	return state.Availability != presence.Offline
}

// recount brings the gateways' checksums up to date.
func (s *sessions) recount(hash uint64) {
	var buffer [4]heldSession
	held := buffer[:0]
	for one := range s.open() {
		if word := one.Statement(); word.Here() {
			held = append(held, heldSession{s.holders.of(word.Gateway), interest.SessionShare(hash, word)})
		}
	}
	s.setCounted(held)
}

func (s *sessions) setCounted(held []heldSession) {
	if slices.Equal(held, s.counted) {
		return
	}
	shard := s.record.id.Shard()
	for _, h := range s.counted {
		h.holder.sums.Change(shard, h.share, 0)
	}
	for _, h := range held {
		h.holder.sums.Change(shard, 0, h.share)
	}
	s.counted = append(s.counted[:0], held...)
}
