package cluster

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"rollcall/messages"
	"rollcall/wheel"
)

// packet is a message with its way: to a virtual actor, to a node itself, or back to a
// caller. One goroutine at a time handles it. Others find it in the table of calls and read
// to, node, handoff and deadline, so these never change once it is there.
type packet struct {
	to       Address
	node     string // a member's id: the message is for the node itself
	caller   string // the name of a process: the message is the answer to its call
	call     uint64
	msg      any        // nil until it is decoded
	sender   *actor.PID // nil: no answer is wanted
	name     string     // of the encoded message, empty until it is encoded
	body     []byte
	from     string // the member that sent it here, empty for this one
	hops     uint32
	deadline time.Time              // when the caller gives up; zero: not known
	wanted   bool                   // its sender was asked and still wants it: it is taken however late it is
	failover bool                   // sent past the owner, which its sender suspects
	handoff  bool                   // part of a handoff: taken while the shard is not served yet
	sentTo   atomic.Pointer[string] // the member that has it; nil: this node has
}

// takeBack takes a packet back from the member that it was sent to. Of several callers
// one succeeds, and goes on with the packet.
func (p *packet) takeBack() bool {
	at := p.sentTo.Load()
	return at != nil && p.sentTo.CompareAndSwap(at, nil)
}

// takeBackFrom is takeBack for a packet that was sent to the given member last.
func (p *packet) takeBackFrom(member string) bool {
	at := p.sentTo.Load()
	return at != nil && *at == member && p.sentTo.CompareAndSwap(at, nil)
}

// maxHops bounds how often a message is sent on or sent again; the waits in
// between add up to about two seconds.
const maxHops = 12

// maxResends bounds the messages that wait for their next try.
const maxResends = 100_000

// errNotServed leads to another try.
var errNotServed = errors.New("cluster: the shard is not served here")

// encodable is a message of package messages.
type encodable interface {
	proto.Message
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// convertible is a message that local actors receive as it is. It is converted to a message of
// package messages only if it leaves the node.
type convertible interface{ Wire() proto.Message }

func (p *packet) decode() error {
	if p.msg != nil {
		return nil
	}
	var m encodable
	t, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(p.name))
	if err == nil {
		m, _ = t.New().Interface().(encodable)
	}
	if m == nil {
		return fmt.Errorf("cluster: message type %q is not known here", p.name)
	}
	if err := m.UnmarshalVT(p.body); err != nil {
		return fmt.Errorf("cluster: decode %s: %w", p.name, err)
	}
	p.msg = m
	return nil
}

func (p *packet) encode() error {
	if p.name != "" {
		return nil
	}
	msg := p.msg
	if local, ok := msg.(convertible); ok {
		msg = local.Wire()
	}
	m, ok := msg.(encodable)
	if !ok {
		return fmt.Errorf("cluster: %T cannot leave its node", p.msg)
	}
	body, err := m.MarshalVT()
	if err != nil {
		return fmt.Errorf("cluster: encode %T: %w", p.msg, err)
	}
	p.name, p.body = string(m.ProtoReflect().Descriptor().FullName()), body
	return nil
}

// expired reports whether nobody waits for the answer any more.
func (p *packet) expired(now time.Time) bool { return !p.deadline.IsZero() && !now.Before(p.deadline) }

// toWire is the packet as nodes send it. Each call makes a new message: an outbox may
// still have the last.
func (p *packet) toWire(now time.Time) (*messages.Routed, error) {
	if p.expired(now) {
		return nil, ErrTimeout
	}
	if err := p.encode(); err != nil {
		return nil, err
	}
	r := &messages.Routed{Type: p.name, Body: p.body, Hops: p.hops, Handoff: p.handoff, StandIn: p.failover, Wanted: p.wanted}
	if !p.deadline.IsZero() {
		r.LeftMs = uint32(min(p.deadline.Sub(now).Milliseconds()+1, math.MaxUint32))
	}
	switch {
	case p.caller != "":
		r.ReplyNode, r.ReplyId = p.caller, p.call
		return r, nil
	case p.node != "":
		r.Actor = nodeActor
	default:
		r.Actor, r.Shard = p.to.String(), uint32(p.to.Shard())
	}
	if p.sender != nil {
		var err error
		if r.ReplyNode, r.ReplyId, err = parseCall(p.sender.Id); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// nodeActor is the name of a node among actors.
const nodeActor = "node"

// fromWire reads a packet of another node. Its message is decoded by the node that takes
// it.
func (n *Node) fromWire(from string, r *messages.Routed) (*packet, error) {
	p := &packet{name: r.Type, body: r.Body, from: from, hops: r.Hops, handoff: r.Handoff, failover: r.StandIn, wanted: r.Wanted}
	if r.LeftMs != 0 {
		p.deadline = n.Now().Add(time.Duration(r.LeftMs) * time.Millisecond)
	}
	if r.ReplyNode != "" {
		p.sender = actor.NewPID(callSpace, r.ReplyNode+"/"+strconv.FormatUint(r.ReplyId, 10))
	}
	if r.Actor == nodeActor || r.Actor == "" {
		return p, nil
	}
	var err error
	p.to, err = ParseAddress(r.Actor)
	return p, err
}

// envelope is the message as a mailbox takes it.
func (p *packet) envelope() any {
	if p.sender == nil {
		return p.msg
	}
	return &actor.MessageEnvelope{Message: p.msg, Sender: p.sender}
}

// fail tells the caller that there will be no answer.
func (n *Node) fail(p *packet, err error) {
	if p.caller != "" && errors.Is(err, messages.ErrTooLarge) && n.route(&packet{msg: messages.StatusOf(err), caller: p.caller, call: p.call}) == nil {
		return
	}
	if p.sender == nil {
		n.metrics.dropped.Inc()
		return
	}
	(*answers)(n).SendUserMessage(p.sender, messages.StatusOf(err))
}

// retryLater tries again after a few milliseconds: members learn of changes one after
// another.
func (n *Node) retryLater(p *packet) {
	p.hops++
	if p.hops > maxHops || n.resends.Add(1) > maxResends {
		if p.hops <= maxHops {
			n.resends.Add(-1)
		}
		n.fail(p, ErrMoved)
		return
	}
	n.metrics.resent.Inc()
	wait := min(time.Millisecond<<p.hops, 256*time.Millisecond)
	now := n.Now()
	r := &resend{node: n, packet: p}
	r.timer.Target = r
	n.Wheel.Schedule(&r.timer, now.Add(wheel.Jitter(wait, uint64(now.UnixNano())^uint64(p.hops))))
}

// resend is a packet that waits for its next try.
type resend struct {
	node   *Node
	packet *packet
	timer  wheel.Timer
}

// Fire is called by the wheel.
func (r *resend) Fire(*wheel.Timer, time.Time) {
	defer r.node.panics.One(r.packet.name)
	r.node.resends.Add(-1)
	var err error = ErrTimeout
	if !r.packet.expired(r.node.Now()) {
		err = r.node.route(r.packet)
	}
	if err != nil {
		r.node.fail(r.packet, err)
	}
}

// parseCall splits the id of a call's PID: <member name>/<number>.
func parseCall(s string) (from string, id uint64, err error) {
	i := strings.LastIndexByte(s, '/')
	if i < 0 {
		return "", 0, fmt.Errorf("%w: call %q", ErrAddress, s)
	}
	if id, err = strconv.ParseUint(s[i+1:], 10, 64); err != nil {
		return "", 0, fmt.Errorf("%w: call %q", ErrAddress, s)
	}
	return s[:i], id, nil
}
