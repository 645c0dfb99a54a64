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
	s.policySync.proceed()
	for _, id := range c.New {
		if id != s.node.ID && s.policySync.complete.Load() {
			s.policySync.ask(id, nil, func(bool, error) {}) // the next comparison finds what is missing
		}
	}
	select {
	case s.gained <- struct{}{}:
	default: // a sweep is due anyway
	}
}

// control takes a message of another node, or of this one, to this node.
func (s *System) control(from string, msg proto.Message, reply func(proto.Message)) {
	if reply == nil {
		reply = func(proto.Message) {}
	}
	switch m := msg.(type) {
	case *messages.Serving:
		if set, err := shard.ParseSet(m.Shards); err == nil {
			s.ownerGrace.extend(set)
			s.reregister.add(set)
			return
		}
		s.metrics.dropped.Inc()
	case *messages.Barrier:
		s.onBarrier(m, reply)
	case *messages.Registers:
		s.onRegisters(m)
	case *messages.InterestDigest:
		reply(s.interest.answer(m))
	case *messages.InterestReset:
		s.interest.onReset(m)
	case *messages.Policies:
		s.policySync.learn(m, func(err error) { reply(&messages.PoliciesStored{Error: messages.StatusOf(err)}) })
	case *messages.PolicyDigest:
		reply(s.policySync.pageAfter(m))
	case *messages.ListRevocations:
		s.node.Go(func() { reply(s.revocations.pageAfter(string(m.After))) })
	case *messages.EndpointWatch, *messages.EndpointPublish, *messages.EndpointAck, *messages.FindEndpoint:
		s.endpoints.onForwarded(m, reply)
	case *messages.TicketUse:
		s.onTicketUse(m, reply)
	case *messages.ReadSources, *messages.ReadHistory, *messages.PullHistory, *messages.EraseHistory:
		s.histories.take(m, reply)
	case *messages.Superseded:
		s.endpoints.onSuperseded(m)
	case *messages.Survey:
		s.onSurvey(m, reply)
	case *messages.FeedRead:
		s.readFeed(m, reply)
	case *messages.ReleaseSubscription:
		s.onReleaseSubscription(m, reply)
	default:
		if s.replicator == nil || !s.replicator.Receive(from, msg) {
			s.metrics.dropped.Inc()
		}
	}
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
