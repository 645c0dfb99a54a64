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

	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
)

// Address parts of the PIDs that are valid on every node: one for virtual actors, one for calls that await a reply.
const (
	virtualSpace = "v"
	callSpace    = "c"
)

// PageBytes is the size limit for the part of a long list that is sent to another node in one message.
const PageBytes = 1 << 20

// PostAll posts msg to up to 64 mailboxes of one node, and locks each run queue only once. For each mailbox that is nil
// or rejects the message, it calls refused(i) with the mailbox's index.
func PostAll(boxes []*mailbox.Mailbox, msg any, refused func(i int)) {
	mailbox.PostAll(boxes, msg, refused)
}

// Tell sends a message to a virtual actor on any node. To cross to another node, msg must be a type of package
// messages. It is lost if that node dies while the message is in transit.
func (n *Node) Tell(a mailbox.Address, msg any) error {
	// Deliver directly to a local actor, without allocating a packet. This path is hot, because a login sends one
	// message to each watched user.
	if err := n.deliverHere(a, a.Shard(), msg); !errors.Is(err, mailbox.ErrNotServed) {
		return err
	}
	return n.route(&packet{to: a, msg: msg})
}

// Local is a message that cannot leave this node.
type Local interface {
	// Undelivered is called if the message's actor is not served here, refuses it, or moves away before it has handled
	// it. It must not block.
	Undelivered()
}

// TellHere sends a message to a virtual actor of this node. shard must be that of a.
func (n *Node) TellHere(a mailbox.Address, shard uint16, msg Local) {
	if n.deliverHere(a, shard, msg) != nil {
		msg.Undelivered()
	}
}

func (n *Node) deliverHere(a mailbox.Address, shard uint16, msg any) error {
	if n.closed.Load() || a.Kind == mailbox.RoomKind || !n.shards.takes(shard, false) {
		return mailbox.ErrNotServed
	}
	return n.actors.Deliver(a, shard, msg, false)
}

// Ask sends a request to a virtual actor and calls done exactly once, with the reply, a refusal or ErrTimeout. done
// runs in the goroutine of the replying actor or of the timing wheel, and must not block.
//
// If the owner dies before it replies, the request is resent to the next owner. An actor may therefore receive a
// request twice, or after later messages. So a write must carry a stamp that orders it (see package order).
func (n *Node) Ask(a mailbox.Address, msg any, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{to: a, msg: msg}, timeout, done)
}

// AskNode is like Ask, but addresses the member itself. The request is not resent if that member dies.
func (n *Node) AskNode(id string, msg proto.Message, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{node: id, msg: msg}, timeout, done)
}

// TellNode sends a message to a member itself rather than to one of its actors.
func (n *Node) TellNode(id string, msg proto.Message) error {
	return n.route(&packet{node: id, msg: msg})
}

// Towards returns the id of the member to which messages for a shard are currently sent. Callers use it to combine the
// messages for many users into one message per member.
func (n *Node) Towards(shard uint16) string {
	if st := n.shards.of(shard); st == stateAbsent || st == stateExporting {
		if to, _, ok := n.suspects.first(n.Table(), shard); ok {
			return to.ID
		}
	}
	return n.ID
}

// HandOver is like Ask for a message that is part of a handoff. The message goes to the shard's new owner, which
// accepts it even though it does not serve the shard yet.
func (n *Node) HandOver(a mailbox.Address, msg any, timeout time.Duration, done func(any, error)) {
	n.calls.ask(&packet{to: a, msg: msg, handoff: true}, timeout, done)
}

// Request is like Ask, but blocks until the reply arrives or ctx ends. An actor must not call it, because actors must
// not block.
func (n *Node) Request(ctx context.Context, a mailbox.Address, msg any) (any, error) {
	return n.calls.request(ctx, &packet{to: a, msg: msg})
}

// RequestNode is like AskNode, but blocks until the reply arrives or ctx ends.
func (n *Node) RequestNode(ctx context.Context, id string, msg proto.Message) (any, error) {
	return n.calls.request(ctx, &packet{node: id, msg: msg})
}

// packet is a message and its destination: a virtual actor, a node itself, or the caller that awaits a reply. One
// goroutine at a time handles a packet. Once it is in the table of calls, other goroutines may read its destination,
// its handoff flag and its deadline, so those fields must not change.
type packet struct {
	to       mailbox.Address
	node     string // if set, the id of the member that the message is addressed to
	caller   string // if set, the message is a reply to a call of the process with this name
	call     uint64
	msg      any        // nil until body is decoded
	sender   *actor.PID // nil if no reply is expected
	name     string     // the protobuf type name of body; empty until msg is encoded
	body     []byte
	from     string // the id of the member that sent the packet here; empty if it began on this node
	hops     uint32
	deadline time.Time              // when the caller gives up; zero if unknown
	failover bool                   // sent to a replica because the sender suspects the owner
	handoff  bool                   // part of a handoff, so it is accepted before the shard is served
	sentTo   atomic.Pointer[string] // the id of the member that it was last sent to; nil while this node has it
}

// envelope returns the message in the form that a mailbox expects: wrapped with its sender, if it has one.
func (p *packet) envelope() any {
	if p.sender == nil {
		return p.msg
	}
	return &actor.MessageEnvelope{Message: p.msg, Sender: p.sender}
}

// calls matches replies to the requests of this node. It is also the protoactor process behind the
// PID of every call, and forwards the reply to another node's call to that node.
type calls struct {
	*mailbox.Calls[*packet]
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
		return "", 0, fmt.Errorf("%w: call %q", mailbox.ErrAddress, s)
	}
	if id, err = strconv.ParseUint(s[i+1:], 10, 64); err != nil {
		return "", 0, fmt.Errorf("%w: call %q", mailbox.ErrAddress, s)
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
	n.routeOrFail(&packet{msg: msg, caller: from, call: id})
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

// route moves a packet one step: into a local mailbox, into the queue of a shard that is being handed over, or to
// another node. If it returns an error, the packet was neither delivered nor queued.
func (n *Node) route(p *packet) error {
	if n.closed.Load() {
		return messages.ErrClosing
	}
	switch {
	case p.node != "":
		return n.routeToNode(p)
	case p.caller != "":
		return n.routeToCaller(p)
	}
	shard := p.to.Shard()
	if p.to.Kind == mailbox.RoomKind {
		// A room's actor has no stand-in. It orders the gateways' changes, and two actors could not merge that order.
		if owner, ok := n.Table().Owner(shard); ok && owner.ID != n.ID {
			return n.forward(owner.ID, p)
		}
	}
	for range 3 { // retry, because the shard's state may change concurrently
		if err := n.routeHere(p, shard); !errors.Is(err, mailbox.ErrNotServed) {
			return err
		}
		if st := n.shards.of(shard); p.handoff || (st == stateAbsent || st == stateExporting) && !n.shards.serveAsBackup(shard) {
			break
		}
	}
	return n.routeToOwner(p, shard)
}

// routeHere handles a packet whose shard this node serves or is taking over. Otherwise it returns mailbox.ErrNotServed.
func (n *Node) routeHere(p *packet, shard uint16) error {
	if p.handoff {
		return mailbox.ErrNotServed
	}
	switch n.shards.of(shard) {
	case stateServing, stateHolding:
		return n.deliver(p, false)
	case stateImporting:
		if kept, err := n.shards.keep(p); kept || err != nil {
			return err
		}
	case stateWaiting:
		from := p.from
		if p.to.Kind == mailbox.RoomKind {
			from = "" // a holder sends these to the owner while it still serves the shard
		}
		if holder := n.shards.holder(shard, from); holder != "" {
			// The member that still holds the shard is suspected, so this node is about to stop waiting for it. Try
			// again shortly.
			if n.suspects.has(holder) {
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
	return mailbox.ErrNotServed
}

// routeToOwner sends a packet to its shard's owner, or to the first unsuspected replica if the owner is suspected. A
// handoff message goes only to the owner.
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
		return messages.ErrMoved // this node owns the shard again, so there is nobody to hand it to
	}
	n.retryLater(p)
	return nil
}

// forwardOrReroute forwards a packet, and routes it again if the member became suspected during the send. Normally
// calls.reroute redirects such packets, but it may have run before this one was marked as sent.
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

// deliver posts a packet to its actor on this node. With handoff set, it does so even before the shard is served.
func (n *Node) deliver(p *packet, handoff bool) error {
	if p.msg == nil {
		if err := n.withoutPanic(p.decode); err != nil {
			return err
		}
	}
	return n.actors.Deliver(p.to, p.to.Shard(), p.envelope(), handoff)
}

// withoutPanic runs an encoding or decoding step and turns a panic into ErrInternal. Only that message should fail: its
// sender may hold a lock or have more messages to send.
func (n *Node) withoutPanic(do func() error) (err error) {
	err = messages.ErrInternal
	defer n.panics.One("the encoding of a message")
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
	case err == nil, !p.takeBack(): // it was sent, or another goroutine has taken the packet over
		return nil
	case errors.Is(err, messages.ErrOverloaded):
		return err
	case errors.Is(err, messages.ErrTooLarge):
		n.metrics.tooLarge.Inc()
		n.warnings.Warn(to, "a "+p.name+" is larger than nodes take from each other: it was not sent", "bytes", len(p.body))
		return err
	}
	if p.node != "" {
		return messages.ErrMoved
	}
	n.retryLater(p) // the member has not been added to the peers yet, or has just been removed
	return nil
}

// routeToCaller sends a reply to the process that made the call. It fails if a newer process has
// replaced that one. An unknown caller is not an error: the call may have come through a third node.
func (n *Node) routeToCaller(p *packet) error {
	id := topology.NodeOf(p.caller)
	if to, ok := n.Table().Member(id); ok && to.Name() != p.caller {
		return messages.ErrMoved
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

// Notify sends a presence state to endpoints on another gateway process. If that process is no longer a member, the
// state is dropped. Should the gateway still be running, its periodic comparison of checksums with the owners finds the
// loss.
func (n *Node) Notify(gateway string, m *messages.Notify) {
	links := n.links.Load()
	to, ok := n.Table().Member(topology.NodeOf(gateway))
	if links == nil || !ok || !to.HasName(gateway) || (*links).Notify(to.ID, m) != nil {
		n.metrics.dropped.Inc()
	}
}

// resolve returns the protoactor process for a PID in virtualSpace or callSpace. It must be registered before the
// resolver of protoactor's remote.
func (n *Node) resolve(pid *actor.PID) (actor.Process, bool) {
	switch pid.Address {
	case virtualSpace:
		return (*virtual)(n), true
	case callSpace:
		return &n.calls, true
	}
	return nil, false
}

// virtual is the protoactor process behind the PID of every virtual actor.
type virtual Node

// futureTimeout is the timeout of a request whose own deadline is unknown, such as one sent to a protoactor PID.
const futureTimeout = 10 * time.Second

func (v *virtual) SendUserMessage(pid *actor.PID, envelope any) {
	n := (*Node)(v)
	_, msg, sender := actor.UnwrapEnvelope(envelope)
	a, err := mailbox.ParseAddress(pid.Id)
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
