package actors

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/shard"
)

// Cluster is this node as a member: the way to the others and the shards of each.
func (s *System) Cluster() *cluster.Node { return s.node }

// Table is the shard table in force.
func (s *System) Table() *topology.Table { return s.node.Table() }

// Owned are the shards of this node.
func (s *System) Owned() shard.Set { return s.node.Owned(s.node.ID) }

// Messages to all actors of a kind about members.
type (
	// gatewaysLost names dead gateway processes, and the shards that they owned.
	gatewaysLost struct {
		names []string
		lost  shard.Set
	}
	// forgetGateway drops what a gateway has registered in some shards.
	forgetGateway struct {
		name   string
		shards shard.Set
	}
)

// changed follows another list of members.
func (s *System) changed(c cluster.Change) {
	s.ownerGrace.ownersLost(c.Lost)
	if len(c.Gone) > 0 {
		s.gateways.forget(c.Gone)
		s.node.Each(cluster.UserKind, gatewaysLost{c.Gone, c.Lost})
	}
	if len(c.Gone) > 0 || len(c.New) > 0 {
		// Registrations can be lost while the members' tables differ.
		s.interest.compareAfter(registerAgainWithin)
	}
	s.ownerGrace.noteMoved(s.Owned()) // gateways may still have registrations to repeat from an earlier loss
	s.ownerGrace.extend(c.Lost)
	if met := len(c.New) > 0 && !slices.Contains(c.New, s.node.ID); met {
		s.ownerGrace.extend(s.Owned()) // those who come may know better, above all after a partition
	}
	s.reregister.add(c.Lost)
	s.tables.MembersChanged(c.New)
	select {
	case s.gained <- struct{}{}:
	default: // a sweep is due anyway
	}
}

// handleMessages registers the handlers for messages that concern this node's actors but are
// addressed to the node itself.
func (s *System) handleMessages() {
	type replyFunc = func(proto.Message)
	n := s.node
	cluster.Handle(n, func(_ string, m *messages.Serving, _ replyFunc) { s.onServing(m) })
	cluster.Handle(n, func(_ string, m *messages.Barrier, reply replyFunc) { s.onBarrier(m, reply) })
	cluster.Handle(n, func(_ string, m *messages.Registers, _ replyFunc) { s.onRegisters(m) })
	cluster.Handle(n, func(_ string, m *messages.InterestDigest, reply replyFunc) { reply(s.interest.answer(m)) })
	cluster.Handle(n, func(_ string, m *messages.InterestReset, _ replyFunc) { s.interest.onReset(m) })
	cluster.Handle(n, func(_ string, m *messages.Superseded, _ replyFunc) { s.endpoints.onSuperseded(m) })
	cluster.Handle(n, func(_ string, m *messages.ReleaseSubscription, reply replyFunc) { s.onReleaseSubscription(m, reply) })
	cluster.HandleAll(n, func(_ string, m proto.Message, reply replyFunc) { s.endpoints.onForwarded(m, reply) },
		&messages.EndpointWatch{}, &messages.EndpointPublish{}, &messages.EndpointAck{}, &messages.FindEndpoint{})
}

func (s *System) onServing(m *messages.Serving) {
	set, err := shard.ParseSet(m.Shards)
	if err != nil {
		s.metrics.dropped.Inc()
		return
	}
	s.ownerGrace.extend(set)
	s.reregister.add(set)
}

// onUnhandled receives the messages that have no handler, because their service has not started or
// does not run on this node. It refuses a request, so that the sender does not wait for a timeout.
func (s *System) onUnhandled(_ string, _ proto.Message, reply func(proto.Message)) {
	if reply == nil {
		s.metrics.dropped.Inc()
		return
	}
	reply(messages.StatusOf(messages.ErrClosing))
}

// member says whether a gateway process is one of the present members.
func (s *System) member(name string) bool {
	if name == s.node.Name {
		return true
	}
	m, ok := s.node.Table().Member(topology.NodeOf(name))
	return ok && m.Name() == name
}

// controlTime bounds a request to another node itself.
const controlTime = 5 * time.Second

// afterFirstRelease is the version of the protocol between nodes that came after that of
// the first release, which keeps no subscriptions and wants to hear of devices more often.
const afterFirstRelease = 3

// besideFirstRelease says whether another member is of the first release.
func (s *System) besideFirstRelease() bool { return s.besideProtocolBefore(afterFirstRelease) }

// besideProtocolBefore reports whether another member speaks an older protocol than version.
func (s *System) besideProtocolBefore(version uint32) bool {
	return slices.ContainsFunc(s.node.Table().Members, func(m topology.Member) bool {
		return m.Protocol < version && m.ID != s.node.ID
	})
}
