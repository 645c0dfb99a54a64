package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster/internal/local"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// PIDs with one of these addresses live on every node: the first space is that
// of virtual actors, the second that of calls waiting for an answer.
const (
	virtualSpace = "v"
	callSpace    = "c"
)

// PageBytes is how much of a list goes into one message to another node.
const PageBytes = 1 << 20

// User returns the address of the actor that owns u's presence.
func User(u presence.UserID) Address { return local.User(u) }

// Tenant returns the address of the actor that owns t's policy.
func Tenant(t presence.TenantID) Address { return local.Tenant(t) }

// ParseAddress parses the result of Address.String. Any other string gives ErrAddress.
func ParseAddress(s string) (Address, error) { return local.ParseAddress(s) }

// PostAll posts msg to up to 64 mailboxes of one node, and locks each run queue only once. It calls
// refused with the index of each mailbox that is nil or has not accepted the message.
func PostAll(boxes []*Mailbox, msg any, refused func(i int)) { local.PostAll(boxes, msg, refused) }

// Tell sends a message to a virtual actor wherever it lives. Between nodes it
// must be a message of package messages; one that is under way to a node that
// dies is lost.
func (n *Node) Tell(a Address, msg any) error {
	// A login tells each contact, and an actor of this node needs no packet.
	if shard := a.Shard(); !n.closed.Load() && n.shards.takes(shard, false) {
		if err := n.actors.Deliver(a, shard, msg, false); !errors.Is(err, local.ErrNotServed) {
			return err
		}
	}
	return n.route(&packet{to: a, msg: msg})
}

// Ask sends a message and calls done once: with the answer, with the refusal
// that the actor or the way to it gave, or with ErrTimeout. done runs in the
// answering actor's turn or on the timing wheel: it must not block. When the
// owner dies before it answers the message goes to the next one, so an actor
// may get it twice, and after later messages: a write must carry a stamp (package order).
func (n *Node) Ask(a Address, msg any, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{to: a, msg: msg}, timeout, done)
}

// AskNode is Ask for a member itself. It is not sent to another when that one
// dies.
func (n *Node) AskNode(id string, msg proto.Message, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{node: id, msg: msg}, timeout, done)
}

// TellNode sends a message to a member itself.
func (n *Node) TellNode(id string, msg proto.Message) error {
	return n.route(&packet{node: id, msg: msg})
}

// Towards is the member to which a message for a shard goes now. One message for many
// users may go there, to be handed to each of them there.
func (n *Node) Towards(shard uint16) string {
	if st := n.shards.of(shard); st == stateAbsent || st == stateExporting {
		if to, _, ok := n.suspects.first(n.Table(), shard); ok {
			return to.ID
		}
	}
	return n.ID
}

// HandOver is Ask for a message that is part of a handoff: it goes to the new
// owner of the shard, which takes it before it serves the shard.
func (n *Node) HandOver(a Address, msg any, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{to: a, msg: msg, handoff: true}, timeout, done)
}

// Request is Ask for a goroutine that may wait: an HTTP handler, a tool. The
// caller's deadline bounds the wait.
func (n *Node) Request(ctx context.Context, a Address, msg any) (any, error) {
	return n.calls.request(ctx, &packet{to: a, msg: msg})
}

// RequestNode is AskNode for a goroutine that may wait.
func (n *Node) RequestNode(ctx context.Context, id string, msg proto.Message) (any, error) {
	return n.calls.request(ctx, &packet{node: id, msg: msg})
}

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

// envelope is the message as a mailbox takes it.
func (p *packet) envelope() any {
	if p.sender == nil {
		return p.msg
	}
	return &actor.MessageEnvelope{Message: p.msg, Sender: p.sender}
}

// calls matches replies to the requests of this node. It is also the protoactor process behind the
// PID of every call, and forwards the reply to another node's call to that node.
type calls struct {
	*local.Calls[*packet]
	node *Node
}

func (c *calls) ask(p *packet, timeout time.Duration, done func(any, error)) {
	p.deadline = c.node.Now().Add(timeout)
	id, err := c.Add(p, p.deadline, done)
	if err != nil {
		done(nil, err)
		return
	}
	p.sender = c.pid(id)
	if err := c.node.route(p); err != nil {
		c.Finish(id, nil, err)
	}
}

func (c *calls) pid(id uint64) *actor.PID {
	return actor.NewPID(callSpace, c.node.Name+"/"+strconv.FormatUint(id, 10))
}

func (c *calls) request(ctx context.Context, p *packet) (any, error) {
	type answer struct {
		msg any
		err error
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	got := make(chan answer, 1)
	timeout := 10 * time.Second
	if d, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(d), 0)
	}
	c.ask(p, timeout, func(m any, err error) { got <- answer{m, err} })
	select {
	case r := <-got:
		return r.msg, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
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

// SendUserMessage delivers the reply to the call that pid names.
func (c *calls) SendUserMessage(pid *actor.PID, envelope any) {
	n := c.node
	_, msg, _ := actor.UnwrapEnvelope(envelope)
	from, id, err := parseCall(pid.Id)
	if err != nil {
		n.metrics.dropped.Inc()
		return
	}
	if from == n.Name {
		c.answered(id, msg)
		return
	}
	p := &packet{msg: msg, caller: from, call: id}
	if err := n.route(p); err != nil {
		n.fail(p, err)
	}
}

func (c *calls) SendSystemMessage(*actor.PID, any) { c.node.metrics.dropped.Inc() }
func (c *calls) Stop(*actor.PID)                   { c.node.metrics.dropped.Inc() }

// answered ends a call with its reply. A reply that is a bare Status becomes the call's error.
func (c *calls) answered(id uint64, msg any) {
	if refusal, ok := msg.(*messages.Status); ok {
		c.Finish(id, nil, refusal.Err())
		return
	}
	c.Finish(id, msg, nil)
}

// route brings a packet one step further: into a mailbox of this node, to the messages
// that are kept until a handoff ends, or to another node. After an error it is nowhere.
func (n *Node) route(p *packet) error {
	if n.closed.Load() {
		return ErrClosed
	}
	switch {
	case p.node != "":
		return n.routeToNode(p)
	case p.caller != "":
		return n.routeToCaller(p)
	}
	shard := p.to.Shard()
	for range 3 { // the state may change under our hands
		if err := n.routeHere(p, shard); !errors.Is(err, local.ErrNotServed) {
			return err
		}
		if st := n.shards.of(shard); p.handoff || (st == stateAbsent || st == stateExporting) && !n.shards.serveAsBackup(shard) {
			break
		}
	}
	return n.routeToOwner(p, shard)
}

// routeHere returns local.ErrNotServed where this node has nothing to do with the shard.
func (n *Node) routeHere(p *packet, shard uint16) error {
	if p.handoff {
		return local.ErrNotServed
	}
	switch n.shards.of(shard) {
	case stateServing, stateHolding:
		return n.deliver(p, false)
	case stateImporting:
		if kept, err := n.shards.keep(p); kept || err != nil {
			return err
		}
	case stateWaiting:
		if holder := n.shards.holder(shard, p.from); holder != "" {
			if n.suspects.has(holder) { // its shards are about to be served elsewhere
				n.retryLater(p)
				return nil
			}
			if p.sender != nil && !n.calls.owns(p) {
				n.calls.proxy(p)
				return nil
			}
			n.metrics.relayed.Inc()
			return n.forwardOrReroute(holder, p)
		}
	}
	return local.ErrNotServed
}

// routeToOwner sends a packet to the owner of its shard, or to the first replica where the
// owner is suspected. A part of a handoff goes to the owner only.
func (n *Node) routeToOwner(p *packet, shard uint16) error {
	t := n.Table()
	to, owner, ok := n.suspects.first(t, shard)
	if p.handoff {
		to, ok = t.Owner(shard)
		owner = true
	}
	switch {
	case ok && to.ID != n.ID:
		p.failover = !owner
		return n.forwardOrReroute(to.ID, p)
	case ok && p.handoff:
		return ErrMoved // the shard has come back to the one that hands it over
	}
	n.retryLater(p)
	return nil
}

// forwardOrReroute is forward for a packet that goes elsewhere if the member was suspected
// in the meantime: calls.reroute may have missed it.
func (n *Node) forwardOrReroute(to string, p *packet) error {
	suspected := n.suspects.has(to)
	call := p.sender != nil && !p.handoff
	if err := n.forward(to, p); err != nil || suspected || !call || !n.suspects.has(to) {
		return err
	}
	if n.suspects.bypasses(n.Table(), p.to.Shard(), to) && n.calls.owns(p) && p.takeBackFrom(to) {
		return n.route(p)
	}
	return nil
}

// deliver gives the packet to its actor's mailbox on this node; with handoff also while
// the shard is not served yet.
func (n *Node) deliver(p *packet, handoff bool) error {
	if p.msg == nil {
		if err := n.withoutPanic(p.decode); err != nil {
			return err
		}
	}
	return n.actors.Deliver(p.to, p.to.Shard(), p.envelope(), handoff)
}

// withoutPanic encodes or decodes a message. A panic refuses that message alone: its sender
// may hold a lock, or have others to send.
func (n *Node) withoutPanic(do func() error) (err error) {
	err = messages.ErrInternal
	defer n.panics.One("the form of a message")
	return do()
}

func (n *Node) forward(to string, p *packet) error {
	if err := n.withoutPanic(p.encode); err != nil {
		return err
	}
	r, err := p.toWire(n.Now())
	if err != nil {
		return err
	}
	links := n.links.Load()
	if links == nil {
		return ErrNoRoute
	}
	p.sentTo.Store(&to)
	err = (*links).Send(to, r)
	switch {
	case err == nil, !p.takeBack(): // it is on its way, or another goroutine goes on with it
		return nil
	case errors.Is(err, ErrOverloaded):
		return err
	case errors.Is(err, messages.ErrTooLarge):
		n.metrics.tooLarge.Inc()
		n.warnings.Warn(to, "a "+p.name+" is larger than nodes take from each other: it was not sent", "bytes", len(p.body))
		return err
	}
	if p.node != "" {
		return ErrMoved
	}
	n.retryLater(p) // it is no peer yet, or no more
	return nil
}

// routeToCaller sends a reply to the process that made the call. It fails if a newer process has
// replaced that one. An unknown caller is not an error: the call may have come through a third node.
func (n *Node) routeToCaller(p *packet) error {
	id := topology.NodeOf(p.caller)
	if to, ok := n.Table().Member(id); ok && to.Name() != p.caller {
		return ErrMoved
	}
	return n.forward(id, p)
}

func (n *Node) routeToNode(p *packet) error {
	if p.node != n.ID {
		return n.forward(p.node, p)
	}
	p.from = n.ID
	n.ingress.control(p)
	return nil
}

// Notify sends a state to endpoints of another gateway process. It is dropped,
// and found again by the gateway's own check, where that process is no longer a
// member.
func (n *Node) Notify(gateway string, m *messages.Notify) {
	links := n.links.Load()
	to, ok := n.Table().Member(topology.NodeOf(gateway))
	if links == nil || !ok || to.Name() != gateway || (*links).Notify(to.ID, m) != nil {
		n.metrics.dropped.Inc()
	}
}

// resolve gives protoactor the process behind a PID of the two spaces that
// live on every node. It must be registered before remote's own resolver.
func (n *Node) resolve(pid *actor.PID) (actor.Process, bool) {
	switch pid.Address {
	case virtualSpace:
		return (*virtual)(n), true
	case callSpace:
		return &n.calls, true
	}
	return nil, false
}

// virtual is the process behind the PID of any virtual actor.
type virtual Node

// futureTimeout bounds a request that came by a PID of protoactor: its own
// deadline is not known here.
const futureTimeout = 10 * time.Second

func (v *virtual) SendUserMessage(pid *actor.PID, envelope any) {
	n := (*Node)(v)
	_, msg, sender := actor.UnwrapEnvelope(envelope)
	a, err := ParseAddress(pid.Id)
	if err != nil {
		n.metrics.dropped.Inc()
		return
	}
	p := &packet{to: a, msg: msg}
	if sender == nil || sender.Address == callSpace {
		p.sender = sender
		if n.route(p) != nil {
			n.metrics.dropped.Inc()
		}
		return
	}
	n.calls.ask(p, futureTimeout, func(answer any, err error) {
		if err != nil {
			answer = messages.StatusOf(err)
		}
		n.System.Root.Send(sender, answer)
	})
}

func (v *virtual) SendSystemMessage(*actor.PID, any) { v.metrics.dropped.Inc() }
func (v *virtual) Stop(*actor.PID)                   { v.metrics.dropped.Inc() }
