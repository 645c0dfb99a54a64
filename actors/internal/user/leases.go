package user

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/base/endcause"
	"rollcall/internal/base/online"
	"rollcall/internal/base/peerversion"
	"rollcall/messages"
	"rollcall/presence"
)

// Gateways of release 1.0.0 and earlier make no statements. Their sessions are leases, whose renewals are not stored. So
// are the sessions that a program publishes without an endpoint. This file translates a lease into a statement that has
// a deadline and no gateway.

// wholeLease outlasts one lost renewal.
const wholeLease = env.LeaseTime + env.RenewLeaseEvery

func (s *sessions) lease(e presence.Element, word presence.Statement, now time.Time) presence.Element {
	word.Until += s.lead(now)
	e.Expires = unending
	return online.With(e, word)
}

// leaseFrom returns the session with a whole lease for the connection that began at opened.
func (s *sessions) leaseFrom(e presence.Element, opened int64, now time.Time) presence.Element {
	return s.lease(e, presence.Statement{Opened: opened, Until: now.Add(wholeLease).UnixMilli()}, now)
}

// renewed returns the lease whose expiry the publish m has set. That of a present device outlasts a lost renewal.
func (s *sessions) renewed(e presence.Element, m *write.Message, now time.Time) presence.Element {
	word := presence.Statement{Opened: m.Attached, At: s.record.env.Latest(now).UnixMicro(), Until: e.Expires, Cause: uint8(m.Ending)}
	if m.Gateway != "" && m.Ending == endcause.Unknown && e.Expires >= receivedAt(m).Add(env.LeaseTime).UnixMilli() {
		word.Until += env.RenewLeaseEvery.Milliseconds()
	}
	return s.lease(e, word, now)
}

// storedLease gives a stored session a whole lease if it has no statement, or if an earlier release may have served the
// device since.
func (s *sessions) storedLease(e presence.Element, now time.Time) presence.Element {
	switch {
	case s.record.env.UsesLeases():
		return s.leaseFrom(e, 0, now)
	case online.StatementOf(e).Gateway == "":
		return s.lease(e, presence.Statement{Until: max(now.Add(env.LeaseTime).UnixMilli(), e.Expires)}, now)
	}
	return e
}

// adoptedLease keeps the expiry that an owner of an earlier release has handed over.
func (s *sessions) adoptedLease(e presence.Element, now time.Time) presence.Element {
	if online.StatementOf(e) != (presence.Statement{}) {
		return e
	}
	return s.lease(e, presence.Statement{Until: e.Expires}, now)
}

// endedLease gives a tombstone the stamp by which an earlier release tells an owner's end from a sign-out. Such a member
// may be cut off just now.
func (s *sessions) endedLease(e presence.Element, now time.Time) presence.Element {
	if r := s.record; r.env.UsesLeases() || r.env.Tables.Older(peerversion.Statements) != "" {
		e.Stamp = presence.Stamp{Version: r.clock.Next(now), Node: r.env.Seed}
	}
	return e
}

// loseLeases makes the leases of lost gateways end with those gateways' grace.
func (u *user) loseLeases(names []string) {
	for _, h := range u.devices.connected {
		if e := u.sessions.of(presence.SessionKey(h.endpoint)); e != nil && slices.Contains(names, h.gateway.name) {
			if word := online.StatementOf(*e); word.Gateway == "" {
				word.Gateway = h.gateway.name
				*e = online.With(*e, word)
			}
		}
	}
}

// followToLeases gives a whole lease to each session whose device has moved to a gateway of an earlier release. That
// gateway cannot be asked, and the device's publish there may have gone to another owner. It reports whether a session
// has changed.
func (u *user) followToLeases(now time.Time) (changed bool) {
	if !u.owner.UsesLeases() {
		return false
	}
	for _, h := range u.devices.connected {
		e := u.sessions.of(presence.SessionKey(h.endpoint))
		if e == nil || u.record.asleepUntil(h.endpoint) != 0 {
			continue
		}
		if word := online.StatementOf(*e); !u.devices.movedOn(h.endpoint, word.Gateway, word.Opened) {
			continue
		}
		if m, ok := u.owner.Node.Table().Member(topology.NodeOf(h.gateway.name)); ok && m.Protocol < peerversion.Statements {
			*e, changed = u.sessions.leaseFrom(*e, h.attachedAt, now), true
		}
	}
	return changed
}

// movedByStamp reports whether a running gateway of an earlier release has lately stamped a write of the session, after the
// connection in its statement began. That is the only sign of a move if the hello and the handover were lost. It is a weak
// one, since owners stamp too, so it counts only for a session that would otherwise end.
func (s *sessions) movedByStamp(e presence.Element, now time.Time) bool {
	r, word, at := s.record, online.StatementOf(e), e.Stamp.Version.Millis()
	m, ok := r.env.Node.Table().Member(topology.IDOf(e.Stamp.Node))
	if !ok || m.Protocol >= peerversion.Statements || word.Gateway == "" || word.Gateway == m.Name() {
		return false
	}
	faded := e.Said(r.policy().Rules.IdleAfter) != at
	return !faded && at > max(word.Opened, int64(m.Incarnation), r.env.Latest(now).Add(-wholeLease).UnixMilli())
}

// onRenewals passes a gateway's batch of renewals on to the actors of their users.
func (o *Owner) onRenewals(_ string, m *messages.Renewals, _ func(proto.Message)) {
	for _, r := range m.Renewals {
		r.Gateway = m.Gateway
		u, err := messages.ToUser(r.User)
		if err != nil || o.Node.Tell(cluster.User(u), r) != nil {
			o.Metrics.Dropped.Inc()
		}
	}
}

// onRenewal applies a renewal like a publish. If the owner lacks the session, it asks for a publish, which it can refuse.
func (u *user) onRenewal(ctx actor.Context, m *messages.Renewal) {
	key, known := presence.SessionKey(m.Endpoint), presence.Stamp{Version: presence.Version(m.Known), Node: m.KnownNode}
	if e := u.sessions.of(key); e != nil && !online.Contested(*e) && e.Stamp.Compare(known) >= 0 && online.StatementOf(*e).Cause == 0 {
		u.onPublish(ctx, &write.Message{
			Device: m.Endpoint, Received: u.owner.Now().UnixNano(), Origin: write.Origin{Gateway: m.Gateway, Attached: m.Attached},
			Mutations: []presence.Mutation{{Op: presence.Lease, Key: key, Expires: m.Expires, Value: presence.Session{LastActive: m.LastActive}}},
		})
		return
	}
	u.askForLease(m.Gateway, m.Endpoint)
}

// askForContestedLeases takes the place of an inquiry, which the gateway of a lease cannot answer. Its renewal is refused,
// and it publishes the session again. Until then the disks have only the other owner's end of it.
func (u *user) askForContestedLeases() {
	for _, h := range u.devices.connected {
		if e := u.sessions.of(presence.SessionKey(h.endpoint)); e != nil && online.Contested(*e) && online.StatementOf(*e).Gateway == "" {
			u.askForLease(h.gateway.name, h.endpoint)
		}
	}
}

func (u *user) askForLease(gateway, endpoint string) {
	again := &messages.RenewInFull{User: messages.FromUser(u.record.id), Endpoint: endpoint}
	if u.owner.Node.TellNode(topology.NodeOf(gateway), again) != nil {
		u.owner.Metrics.Dropped.Inc()
	}
}
