package cluster

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/messages"
)

// PIDs with one of these addresses live on every node: the first space is that
// of virtual actors, the second that of calls waiting for an answer.
const (
	virtualSpace = "v"
	callSpace    = "c"
)

// PageBytes is how much of a list goes into one message to another node.
const PageBytes = 1 << 20

// Tell sends a message to a virtual actor wherever it lives. Between nodes it
// must be a message of package messages; one that is under way to a node that
// dies is lost.
func (n *Node) Tell(a Address, msg any) error {
	// A login tells each contact, and an actor of this node needs no packet.
	if shard := a.Shard(); !n.closed.Load() && n.shards.takes(shard, false) {
		if err := n.dir.deliver(a, shard, msg, false); !errors.Is(err, errNotServed) {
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
	n.ask(&packet{to: a, msg: msg}, timeout, done)
}

// AskNode is Ask for a member itself. It is not sent to another when that one
// dies.
func (n *Node) AskNode(id string, msg proto.Message, timeout time.Duration, done func(any, error)) {
	n.ask(&packet{node: id, msg: msg}, timeout, done)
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
	n.ask(&packet{to: a, msg: msg, handoff: true}, timeout, done)
}

func (n *Node) ask(p *packet, timeout time.Duration, done func(any, error)) {
	p.deadline = n.Now().Add(timeout)
	id, err := n.calls.add(done, p)
	if err != nil {
		done(nil, err)
		return
	}
	p.sender = n.callPID(id)
	if err := n.route(p); err != nil {
		n.calls.finish(id, nil, err)
	}
}

func (n *Node) callPID(id uint64) *actor.PID {
	return actor.NewPID(callSpace, n.Name+"/"+strconv.FormatUint(id, 10))
}

// Request is Ask for a goroutine that may wait: an HTTP handler, a tool. The
// caller's deadline bounds the wait.
func (n *Node) Request(ctx context.Context, a Address, msg any) (any, error) {
	return n.request(ctx, &packet{to: a, msg: msg})
}

// RequestNode is AskNode for a goroutine that may wait.
func (n *Node) RequestNode(ctx context.Context, id string, msg proto.Message) (any, error) {
	return n.request(ctx, &packet{node: id, msg: msg})
}

func (n *Node) request(ctx context.Context, p *packet) (any, error) {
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
	n.ask(p, timeout, func(m any, err error) { got <- answer{m, err} })
	select {
	case r := <-got:
		return r.msg, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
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
		return n.answer(p)
	}
	shard := p.to.Shard()
	for range 3 { // the state may change under our hands
		if err := n.routeHere(p, shard); !errors.Is(err, errNotServed) {
			return err
		}
		if st := n.shards.of(shard); p.handoff || (st == stateAbsent || st == stateExporting) && !n.serveAsBackup(shard) {
			break
		}
	}
	return n.routeToOwner(p, shard)
}

// routeHere returns errNotServed where this node has nothing to do with the shard.
func (n *Node) routeHere(p *packet, shard uint16) error {
	if p.handoff {
		return errNotServed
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
				n.proxyCall(p)
				return nil
			}
			n.metrics.relayed.Inc()
			return n.forwardOrReroute(holder, p)
		}
	}
	return errNotServed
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
	if err := n.withoutPanic(p.decode); err != nil {
		return err
	}
	return n.dir.deliver(p.to, p.to.Shard(), p.envelope(), handoff)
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

func (n *Node) routeToNode(p *packet) error {
	if p.node != n.ID {
		return n.forward(p.node, p)
	}
	p.from = n.ID
	n.control(p)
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
		return (*answers)(n), true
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
	n.ask(p, futureTimeout, func(answer any, err error) {
		if err != nil {
			answer = messages.StatusOf(err)
		}
		n.System.Root.Send(sender, answer)
	})
}

func (v *virtual) SendSystemMessage(*actor.PID, any) { v.metrics.dropped.Inc() }
func (v *virtual) Stop(*actor.PID)                   { v.metrics.dropped.Inc() }

func messageName(msg any) string {
	if e, ok := msg.(*actor.MessageEnvelope); ok {
		msg = e.Message
	}
	if msg == nil {
		return ""
	}
	return reflect.TypeOf(msg).String()
}
