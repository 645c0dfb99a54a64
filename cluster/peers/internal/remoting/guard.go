package remoting

import (
	"context"
	"fmt"
	"runtime/debug"
	"strconv"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/cluster/peers/internal/link"
	"rollcall/messages"
)

const (
	addresseeHeader = "rollcall-to"       // the name of the process that the sender wants to reach, since a new process may have the same address
	versionHeader   = "rollcall-protocol" // the sender's protocol version
)

// defaultVersion is the protocol version of a release that sends no versionHeader.
const defaultVersion = 2

const receiveMethod = "/remote.Remoting/Receive"

var frameType = string((&messages.Frame{}).ProtoReflect().Descriptor().FullName())

// guard intercepts incoming gRPC calls before protoactor sees them. It recovers from panics and lets only frames for
// the ingress through. It drops and counts everything else that protoactor's remote offers: stopping, watching and
// spawning actors, messages to other actors, and unknown types, which would crash the process.
type guard struct{ config *Config }

func (g *guard) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) (err error) {
	from := source(ss.Context())
	defer func() {
		if r := recover(); r != nil {
			g.config.Owner.Refused("panic")
			g.config.Log.Error("reading a peer's stream panicked", "peer", from,
				"reason", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = status.Error(codes.Internal, "the reader has failed")
		}
	}()
	if info.FullMethod != receiveMethod {
		g.config.Owner.Refused("call")
		return status.Error(codes.Unimplemented, "not offered")
	}
	to, version := readHeaders(ss.Context())
	if refusal := g.config.Owner.CheckCaller(from, to, version); refusal != "" {
		return status.Error(codes.FailedPrecondition, refusal)
	}
	in := actor.NewPID(g.config.System.Address(), ingressName)
	return next(srv, &guarded{ServerStream: ss, guard: g, from: from, target: []*actor.PID{in}})
}

// readHeaders returns the process that a stream is addressed to, and its sender's protocol version.
func readHeaders(ctx context.Context) (to string, version uint64) {
	if names := metadata.ValueFromIncomingContext(ctx, addresseeHeader); len(names) == 1 {
		to = names[0]
	}
	version = defaultVersion
	if numbers := metadata.ValueFromIncomingContext(ctx, versionHeader); len(numbers) > 0 {
		version, _ = strconv.ParseUint(numbers[0], 10, 32) // a version that is not a number becomes 0, and is refused as too old
	}
	return to, version
}

// unary refuses every unary call, because protoactor's handlers for them panic.
func (g *guard) unary(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
	g.config.Owner.Refused("call")
	return nil, status.Error(codes.Unimplemented, "not offered")
}

// source returns the host that a stream comes from.
func source(ctx context.Context) string {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return "unknown"
	}
	return link.Host(p.Addr)
}

type guarded struct {
	grpc.ServerStream
	guard  *guard
	from   string
	target []*actor.PID
	greet  bool // the peer's ConnectRequest has been answered
}

// RecvMsg skips messages until it has read a batch that contains a frame for the ingress.
func (s *guarded) RecvMsg(into any) error {
	m, ok := into.(*remote.RemoteMessage)
	if !ok {
		return status.Errorf(codes.Internal, "read into %T", into)
	}
	for {
		if err := s.ServerStream.RecvMsg(m); err != nil {
			return err
		}
		switch t := m.MessageType.(type) {
		case *remote.RemoteMessage_ConnectRequest:
			if err := s.welcome(); err != nil {
				return err
			}
		case *remote.RemoteMessage_MessageBatch:
			if s.filter(t.MessageBatch) {
				return nil
			}
		default:
			s.drop("message")
		}
		m.Reset()
	}
}

// welcome answers the peer's ConnectRequest. The request is not left to protoactor, whose handler reads protoactor's
// list of blocked members without a lock.
func (s *guarded) welcome() error {
	if s.greet {
		s.drop("message")
		return nil
	}
	s.greet = true
	return s.SendMsg(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_ConnectResponse{
		ConnectResponse: &remote.ConnectResponse{MemberId: s.guard.config.System.ID},
	}})
}

// filter removes everything but frames for the ingress from a batch, and reports whether any frame remains.
func (s *guarded) filter(b *remote.MessageBatch) bool {
	kept := b.GetEnvelopes()[:0]
	for _, e := range b.GetEnvelopes() {
		if reason := objection(b, e); reason != "" {
			s.drop(reason)
			continue
		}
		kept = append(kept, &remote.MessageEnvelope{TypeId: e.TypeId, MessageData: e.MessageData})
	}
	if len(kept) == 0 {
		return false
	}
	b.Envelopes, b.Targets, b.Senders = kept, s.target, nil
	return true
}

// objection returns the reason for dropping an element of a batch, or "" if the element may pass.
func objection(b *remote.MessageBatch, e *remote.MessageEnvelope) string {
	types, targets := b.TypeNames, b.Targets
	switch {
	case e == nil || e.TypeId < 0 || int(e.TypeId) >= len(types) || e.Target < 0 || int(e.Target) >= len(targets):
		return "batch"
	case types[e.TypeId] != frameType || e.SerializerId != 0:
		return "type"
	case targets[e.Target].GetId() != ingressName:
		return "target"
	case !wellFormed(e.MessageData):
		return "batch"
	}
	return ""
}

// wellFormed reports whether b consists of valid protobuf fields. A frame that cannot be decoded would end the stream.
func wellFormed(b []byte) bool {
	for len(b) > 0 {
		_, _, n := protowire.ConsumeField(b)
		if n < 0 {
			return false
		}
		b = b[n:]
	}
	return true
}

func (s *guarded) drop(reason string) {
	s.guard.config.Owner.Refused(reason)
	s.guard.config.Warnings.Warn(s.from, "a message that nodes do not exchange was dropped: "+reason)
}

// ingress is the protoactor process that receives frames. It runs in the goroutine that reads the peer's stream.
type ingress struct{ owner Owner }

const ingressName = "in"

func (g ingress) SendUserMessage(_ *actor.PID, envelope any) {
	_, msg, _ := actor.UnwrapEnvelope(envelope)
	f, ok := msg.(*messages.Frame)
	if !ok {
		g.owner.Refused("type")
		return
	}
	g.owner.Receive(f.Envelope)
}

func (g ingress) SendSystemMessage(*actor.PID, any) { g.owner.Refused("type") }
func (g ingress) Stop(*actor.PID)                   { g.owner.Refused("type") }
