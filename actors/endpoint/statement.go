package endpoint

import (
	"cmp"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/online"
	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// maxRetryDoublings bounds the back-off of a statement that is not acknowledged.
const maxRetryDoublings = 3

// Messages that are posted to an endpoint.
type (
	// restate asks for the endpoint's statement, at some time within spread.
	restate struct{ spread time.Duration }
	// inquired tells an endpoint that an owner has its device's session.
	inquired struct{ contested bool }
	// stated is the owner's answer to a statement.
	stated struct {
		word    presence.Statement
		session *messages.Element
		err     error
	}
)

// word returns what the endpoint says of its device. Any goroutine may call it.
func (d *deviceSession) word() presence.Statement {
	if w := d.statement.Load(); w != nil {
		return *w
	}
	return presence.Statement{}
}

// answer is like word, but corrects the end of a grace if the cluster's clock has since jumped to that of a new member.
func (d *deviceSession) answer() presence.Statement {
	w, now := d.word(), d.endpoint.gw.Now()
	if jump := d.endpoint.gw.Latest(now).Sub(now).Milliseconds() - int64(d.lead.Load()); w.Until != 0 && jump >= SilentCheckEvery.Milliseconds() {
		w.Until += jump
	}
	return w
}

// revise derives the endpoint's statement from its connection, and reports whether it has changed.
//
// The departure of a device that a shutdown sends away is stated only at the end of its grace. If this gateway is gone by
// then, the device gets the grace of a lost gateway, which after a stop of all nodes begins when they run again.
func (d *deviceSession) revise() bool {
	e, c := d.endpoint, &d.endpoint.client
	now, old := e.gw.Now(), d.word()
	at := e.gw.Latest(now)
	// The endpoint's statements stay in order, even if its connections were opened in another.
	w := presence.Statement{Gateway: e.gw.Node.Name, Opened: max(c.openedAt, old.Opened), At: old.At, Cause: uint8(c.ending()), Quiet: c.statesQuiet()}
	switch rest := c.graceEnd(now).Sub(now) - SilentCheckEvery; {
	case !c.absent() && c.conn != nil:
		d.keptUntil = 0
	case !c.absent() && c.sentAway && !e.ended && rest > time.Millisecond:
		d.stateAfter(rest)
	case d.sleepEnd != 0 && !c.sleptAt.IsZero() && c.sleptAt.Sub(time.UnixMilli(c.attachedAt)) < online.AnswerTime:
		w.Until = d.sleepEnd
	case old.Until != 0 && d.keptUntil <= old.Until:
		return false // the first departure counts
	default:
		w.Until = max(c.graceEnd(now).UnixMilli(), d.keptUntil) + at.Sub(now).Milliseconds()
		w.Heard = c.clusterTime(c.lastHeard(), now)
	}
	if w == old {
		return false
	}
	w.At = max(at.UnixMicro(), old.At+1)
	d.statement.Store(new(w))
	d.lead.Store(int32(at.Sub(now).Milliseconds()))
	return true
}

// report tells the user's owner if the device has come or left.
func (d *deviceSession) report() {
	if d.revise() {
		d.state()
	}
}

// reportReturn is like report for a new connection. A return well within the grace changes nothing for watchers, so it
// waits for the others of its period, with which it then shares a write to the disk.
func (d *deviceSession) reportReturn(now time.Time) {
	const period = 100 * time.Millisecond
	graceEnd := d.word().Until
	switch {
	case !d.revise():
	case d.sleepEnd != 0:
		// A client that still sleeps says so after the welcome. The answer to an earlier ping would publish its session again.
		d.stateAfter(period)
	case graceEnd < d.endpoint.gw.Latest(now).Add(online.AnswerTime).UnixMilli():
		d.state()
	default:
		d.stateAfter(now.Truncate(period).Add(period).Sub(now))
	}
}

// state sends the endpoint's statement, if its device has a session. It is repeated until it is acknowledged.
func (d *deviceSession) state() {
	e := d.endpoint
	d.stateAt = 0
	if d.revise(); !d.alive {
		return
	}
	now := e.gw.Now()
	m := presence.Mutation{Op: presence.Lease, Key: presence.SessionKey(e.key.ID)}
	if used := d.lastUsed.Load(); used != 0 {
		m.Value = presence.Session{LastActive: used}
	}
	p, word := d.publication(m, now), d.word()
	if p.Statement, p.Heard = word, max(e.client.proof(now), d.proof.Load()); d.last != nil {
		p.Known = d.last.stamp
	}
	e.gw.Node.Ask(mailbox.User(e.key.User), p.Message(nil), env.RequestTimeout, func(a any, err error) {
		answer, _ := a.(*messages.Published)
		if err == nil {
			err = answer.GetError().Err()
		}
		if err != nil && !errors.Is(err, messages.ErrNoSession) {
			e.gw.CompareSessions() // the endpoint may end before it succeeds
		}
		e.mailbox.PostOwn(stated{word, answer.GetSession(), err})
	})
}

// stateAfter makes the endpoint send its statement after a delay at the latest.
func (d *deviceSession) stateAfter(delay time.Duration) {
	if at := d.endpoint.gw.Now().Add(delay).UnixMilli(); d.alive && (d.stateAt == 0 || at < d.stateAt) {
		d.stateAt = at
	}
}

func (d *deviceSession) retryStatement() {
	d.stateAfter(wheel.Jitter(online.RetryTime<<d.failures, uint64(d.endpoint.number)))
	d.failures = min(d.failures+1, maxRetryDoublings)
}

func (d *deviceSession) onRestate(m restate) {
	switch {
	case !d.word().Here():
	case m.spread == 0:
		d.state()
	default:
		d.stateAfter(env.RegisterAgainWithin/4 + time.Duration(shard.SplitMix(uint64(d.endpoint.number))%uint64(m.spread)))
	}
}

func (d *deviceSession) onStated(m stated) {
	if m.session != nil && d.last == nil { // the device has published it through another gateway
		if s, err := messages.ToElement(m.session); err == nil {
			d.last = &publishedSession{Mutation: presence.Mutation{Op: presence.Put, Key: s.Key, Value: s.Value}, stamp: s.Stamp}
		}
	}
	switch {
	case m.word != d.word():
	case errors.Is(m.err, messages.ErrNoSession):
		d.alive = d.alive && d.last != nil
		d.prove()
	case m.err != nil:
		d.retryStatement()
	default:
		d.failures = 0
		d.quietStored = m.word.Quiet
	}
}

// continueSleep records the deadline of the sleep that the device began on an earlier connection, or 0. A client that
// reconnects in its sleep says at once that it sleeps, and that must not begin another grace.
func (d *deviceSession) continueSleep(until int64) {
	if d.lastUsed.Load() < d.endpoint.client.attachedAt {
		d.sleepEnd = cmp.Or(d.sleepEnd, until)
	}
}

// continueEndedSleep is continueSleep for a session that its owner has ended. Another owner may still have it, and would take
// a new grace from this endpoint's answer.
func (d *deviceSession) continueEndedSleep() {
	g := d.endpoint.gw
	d.continueSleep(g.Latest(g.Now()).UnixMilli())
	d.report()
}

// inherit takes over a session that the device has published through another gateway. Most clients publish right after
// their hello, which makes a statement of its own needless.
func (d *deviceSession) inherit() {
	if d.alive || d.last != nil {
		return
	}
	d.alive = true
	if d.word().Here() {
		d.stateAfter(online.RetryTime)
		return
	}
	d.state()
}

func (d *deviceSession) onInquired(m inquired) {
	if d.inherit(); m.contested {
		d.state()
	}
}

// recount brings the gateway's checksum of sessions up to date.
func (d *deviceSession) recount() {
	e, word := d.endpoint, d.statement.Load()
	if !d.alive || e.ended {
		word = nil
	}
	if word == d.counted {
		return
	}
	share := func(w *presence.Statement) uint64 {
		if w == nil {
			return 0
		}
		return interest.SessionShare(e.key.User.Hash(), *w)
	}
	e.gw.sessionSums.Change(e.key.User.Shard(), share(d.counted), share(word))
	d.counted = word
}

// SessionSums returns the checksums of the sessions that are here at this gateway.
func (g *Gateway) SessionSums() *interest.Sums { return &g.sessionSums }

// Restate makes the endpoints of the shards' users repeat their statements.
func (g *Gateway) Restate(shards shard.Set) {
	g.tell(func(u presence.UserID) bool { return shards.Has(u.Shard()) }, restate{restateSpread(g.endpoints.count(), &shards)})
}

// restateSpread returns the time over which those of a gateway's endpoints whose users are in the shards repeat their
// statements, since each may make an owner load a user.
func restateSpread(endpoints int, shards *shard.Set) time.Duration {
	const perSecond, longest = 2000, 10 * time.Second // screens must be true within 15 s
	return min(max(time.Duration(endpoints*shards.Len()/shard.Count)*time.Second/perSecond, env.RegisterAgainWithin/2), longest)
}

// onInquiry answers an owner's questions. It runs among the actors, so a gateway whose actors hang gives no answer.
func (g *Gateway) onInquiry(_ string, m *messages.SessionInquiry, reply func(proto.Message)) {
	g.Node.Go(func() {
		report := &messages.SessionReport{Gateway: g.Node.Name, LoginsExpectedMs: g.Admission.LoginsExpected().Milliseconds()}
		report.LostGateways = g.LostGateways()
		for i, q := range m.Questions {
			u, err := messages.ToUser(q.User)
			if e := g.endpoints.keyed(EndpointKey{User: u, ID: q.Endpoint}); err == nil && e != nil {
				word := e.session.answer()
				a := &messages.SessionAnswer{Question: uint32(i), Statement: messages.FromStatement(word), LastActive: e.session.lastUsed.Load()}
				if report.Answers = append(report.Answers, a); word.Here() {
					e.mailbox.PostOwn(inquired{q.Contested})
				} else {
					a.Heard = e.session.proof.Load()
				}
			}
		}
		reply(report)
	})
}
