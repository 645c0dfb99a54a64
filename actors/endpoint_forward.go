package actors

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
)

// A load balancer sends an HTTP request for an endpoint to any gateway. This file forwards it to the
// gateway that holds the endpoint, whose half is in endpoint_remote.go. A write is stamped here, where it
// has arrived, and only here may it get a new stamp.

const (
	// ForwardProtocol is the first version of the protocol between nodes that forwards
	// acknowledgements, device publishes and tickets. An older member drops them without an answer.
	ForwardProtocol = 6
	// findTimeout bounds the wait for gateways that may hold an endpoint.
	findTimeout = 2 * time.Second
)

var (
	// The next attempt may reach the older node itself, so the wait is short.
	errOlderGateway = messages.ErrOldMember.After(messages.ErrMoved.RetryAfter).With(
		"the endpoint may be at a node of an earlier release, which takes this request only from the client: send it again")
	errGatewaySilent = messages.ErrMoved.After(time.Second).With("the node that may hold the endpoint does not answer, send it again")
)

// WatchAt changes what the endpoint with an address watches, also if another
// gateway holds it. Errors are those of Endpoint and Link.WatchWait.
func (s *System) WatchAt(ctx context.Context, u presence.UserID, a trouter.Address, c WatchChange) (Answer, error) {
	if _, remote := s.otherMember(a.Node); !remote {
		l, err := s.Endpoint(u, a)
		if err != nil {
			return Answer{}, err
		}
		return l.WatchWait(ctx, c)
	}
	w, err := s.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		return Answer{}, err
	}
	answer, err := forwardWrite[*messages.EndpointWatched](ctx, s, w, a.Node, func(at *messages.WriteStamp) proto.Message {
		return &messages.EndpointWatch{
			User: messages.FromUser(u), Endpoint: a.Endpoint, Write: at,
			Add: messages.FromUsers(c.Add), Remove: messages.FromUsers(c.Remove), Replace: c.Replace,
		}
	})
	return Answer{Watching: int(answer.GetWatching()), Refused: answer.GetRefused()}, err
}

// AckAt is Link.Ack for the endpoint with an address, at any gateway.
func (s *System) AckAt(ctx context.Context, u presence.UserID, a trouter.Address, seq uint64) error {
	m, remote := s.otherMember(a.Node)
	if !remote {
		l, err := s.Endpoint(u, a)
		if err != nil {
			return err
		}
		return l.Ack(seq)
	}
	if m.Protocol < ForwardProtocol {
		return errOlderGateway
	}
	_, err := forward[*messages.EndpointAcked](ctx, s, a.Node, &messages.EndpointAck{User: messages.FromUser(u), Endpoint: a.Endpoint, Seq: seq})
	return err
}

// PublishAt is Link.PublishWait for the endpoint that has one of the ids, at any gateway. The ids are
// spellings of one id, and p changes the session of the first.
func (s *System) PublishAt(ctx context.Context, u presence.UserID, ids []string, p Publish) (Snapshot, error) {
	w, err := s.NewWrite(inbound.FromContext(ctx)) // before the search, which takes time
	if err != nil {
		return Snapshot{}, err
	}
	at, err := s.locate(ctx, &messages.FindEndpoint{User: messages.FromUser(u), Ids: ids})
	if err != nil {
		return Snapshot{}, err
	}
	p.Device, p.Mutations = at.Id, slices.Clone(p.Mutations)
	for i := range p.Mutations {
		if m := &p.Mutations[i]; m.Key == presence.SessionKey(ids[0]) {
			m.Key = presence.SessionKey(at.Id)
		}
	}
	if at.node == s.node.ID {
		l, err := s.EndpointOf(EndpointKey{User: u, ID: at.Id})
		if err != nil {
			return Snapshot{}, err
		}
		return l.publishWait(ctx, w, p)
	}
	s.tracePublish(ctx, u, &p)
	answer, err := forwardWrite[*messages.Published](ctx, s, w, at.node, func(stamp *messages.WriteStamp) proto.Message {
		return &messages.EndpointPublish{User: messages.FromUser(u), Endpoint: at.Endpoint, Publish: p.message(stamp).(*messages.Publish)}
	})
	endSpan(p.span, answer, err)
	if err != nil {
		return Snapshot{}, err
	}
	return publishedAs(u, answer), nil
}

// endpointLocation is a gateway's answer to FindEndpoint. EndpointFound is nil if there was no answer.
type endpointLocation struct {
	node string
	*messages.EndpointFound
}

// locate finds the gateway at which an endpoint is connected, or else was connected last. It asks all
// gateways, because the user's owner forgets an endpoint that has published nothing.
func (s *System) locate(ctx context.Context, m *messages.FindEndpoint) (endpointLocation, error) {
	best := endpointLocation{s.node.ID, s.endpoints.find(m)}
	if best.Connected {
		return best, nil
	}
	answers, asked, notFound := s.askGateways(m)
	for range asked {
		select {
		case <-ctx.Done():
			return best, errGatewaySilent
		case a := <-answers:
			switch {
			case a.EndpointFound == nil:
				notFound = errGatewaySilent
			case a.Connected:
				return a, nil
			case a.Opened > best.Opened:
				best = a
			}
		}
	}
	if best.Endpoint == "" {
		return best, notFound
	}
	return best, nil
}

// askGateways sends m to the other gateways. notFound is the error to report if none of those that
// were asked has the endpoint.
func (s *System) askGateways(m *messages.FindEndpoint) (answers chan endpointLocation, asked int, notFound error) {
	members := s.node.Table().Members
	answers, notFound = make(chan endpointLocation, len(members)), errNotConnected
	for _, to := range members {
		switch {
		case to.ID == s.node.ID || to.Roles&topology.Gateway == 0:
		case to.Protocol < ForwardProtocol:
			notFound = errOlderGateway
		default:
			asked++
			s.node.AskNode(to.ID, m, findTimeout, func(a any, _ error) {
				found, _ := a.(*messages.EndpointFound)
				answers <- endpointLocation{to.ID, found}
			})
		}
	}
	return answers, asked, notFound
}

// otherMember returns the member with an id, unless that is this node.
func (s *System) otherMember(id string) (topology.Member, bool) {
	m, ok := s.node.Table().Member(id)
	return m, ok && id != s.node.ID
}

// forward sends a request to another gateway and waits for the answer.
func forward[A any](ctx context.Context, s *System, node string, m proto.Message) (none A, err error) {
	got, err := s.node.RequestNode(ctx, node, m)
	switch answer, ok := got.(A); {
	case err != nil && ctx.Err() != nil:
		return none, messages.ErrTimeout
	case err != nil:
		return none, err
	case !ok:
		return none, messages.ErrInternal
	default:
		return answer, nil
	}
}

// forwardWrite is writeStamped for a write that goes through an endpoint of another gateway.
func forwardWrite[A writeAnswer](ctx context.Context, s *System, w order.Write, node string, request func(*messages.WriteStamp) proto.Message) (A, error) {
	for {
		a, err := forward[A](ctx, s, node, request(fromStamp(w.Stamp)))
		if err != nil {
			return a, err
		}
		next, again := s.restamp(w, a.GetError())
		if !again || ctx.Err() != nil {
			return a, a.GetError().Err()
		}
		w = next
	}
}

// writeError is the reverse of writeStatus: it keeps the version that an owner offers with a refusal.
func writeError(status *messages.Status) error {
	if status.GetRestamp() != 0 {
		return refusedStamp{presence.Version(status.Restamp)}
	}
	return status.Err()
}
