package cluster

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/internal/local"
	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
)

// ingress handles the messages that arrive from other nodes.
type ingress struct{ node *Node }

// Receive takes an envelope of a member. It runs in the goroutine that reads
// the peer's stream and never blocks it. A message for a shard that is not served here
// goes back to the sender, which has, or will have, the newer table.
func (n *Node) Receive(from string, e *messages.Envelope) {
	n.shards.learnEpoch(e.Epoch, e.Table)
	for _, r := range e.Routed {
		if e.Sent >= lateAfter && e.Protocol < StampedWrites && n.ingress.mayBeAnswered(r) {
			n.ingress.askIfWanted(from, r)
			continue
		}
		n.ingress.receive(from, r)
	}
	for _, r := range e.Returned {
		n.ingress.returned(from, r, e.Epoch)
	}
	for _, m := range e.Notifies {
		if n.hooks.Notify != nil {
			n.ingress.notify(m)
		}
	}
}

func (in *ingress) notify(m *messages.Notify) {
	defer in.node.panics.One("rollcall.v1.Notify")
	in.node.hooks.Notify(m)
}

// StampedWrites is the first version of the protocol between nodes in which every write carries its
// stamp. A late message of such a member is harmless, so only those of older members are checked.
const StampedWrites = 5

// lateAfter is below the time after which a sender suspects this node, in ms.
const lateAfter = 250

// mayBeAnswered reports whether a late message may have been answered by another member,
// and would undo what was done since. It is not asked for a second time: a slow network
// would send everything to and fro. Where no other member has the shard nobody can have
// answered, and asking would burden an owner that is behind.
func (in *ingress) mayBeAnswered(r *messages.Routed) bool {
	return r.ReplyNode != "" && r.Actor != nodeActor && r.Actor != "" && !r.Handoff && !r.Wanted &&
		in.node.Table().Copies() > 1
}

// askIfWanted asks the sender of a late message whether it is still wanted. If it is, it is
// sent again.
func (in *ingress) askIfWanted(from string, r *messages.Routed) {
	in.node.metrics.late.Inc()
	r.Owner = ""
	links := in.node.links.Load()
	if links == nil || (*links).Return(from, r) != nil {
		in.node.metrics.dropped.Inc()
	}
}

// receive handles one message. If that panics the message is refused, and the others of
// its envelope are handled.
func (in *ingress) receive(from string, r *messages.Routed) {
	handled := false
	defer func() {
		if !handled && r.ReplyNode != "" && r.Actor != "" {
			if p, err := fromWire(from, r, in.node.Now); err == nil {
				in.node.fail(p, messages.ErrInternal)
			}
		}
	}()
	defer in.node.panics.One(r.Type)
	in.handle(from, r)
	handled = true
}

func (in *ingress) handle(from string, r *messages.Routed) {
	p, err := fromWire(from, r, in.node.Now)
	if err != nil {
		in.skip(from, r.Type, err)
		return
	}
	switch r.Actor {
	case "":
		if err := p.decode(); err != nil {
			in.skip(from, r.Type, err)
			return
		}
		if r.ReplyNode == in.node.Name {
			in.node.calls.answered(r.ReplyId, p.msg)
		}
	case nodeActor:
		in.control(p)
	default:
		if err := in.take(p, r); err != nil {
			in.skip(from, r.Type, err)
		}
	}
}

// take delivers a message for a shard that this node serves, keeps or relays
// it, and returns it otherwise.
func (in *ingress) take(p *packet, r *messages.Routed) error {
	n := in.node
	shard := p.to.Shard()
	if p.hops >= maxHops {
		n.fail(p, ErrMoved)
		return nil
	}
	if p.handoff {
		n.shards.progress(shard)
	}
	err := local.ErrNotServed
	switch state := n.shards.of(shard); {
	case state == stateWaiting && p.handoff, state == stateImporting && p.handoff, state == stateServing, state == stateHolding && !p.handoff:
		err = n.deliver(p, p.handoff)
	case state == stateImporting:
		var kept bool
		if kept, err = n.shards.keep(p); !kept && err == nil {
			err = local.ErrNotServed
		}
	case state == stateWaiting:
		p.hops++
		err = n.route(p)
	case p.failover && !p.handoff:
		err = in.takeAsBackup(p)
	}
	if errors.Is(err, local.ErrNotServed) {
		in.sendBack(p, r)
		return nil
	}
	if err != nil && p.sender != nil {
		n.fail(p, err)
	}
	var refusal *messages.Error
	if errors.As(err, &refusal) {
		return nil // it was understood
	}
	return err
}

func (in *ingress) sendBack(p *packet, r *messages.Routed) {
	n := in.node
	n.metrics.misrouted.Inc()
	if owner, ok := n.Table().Owner(p.to.Shard()); ok {
		r.Owner = owner.ID
	}
	links := n.links.Load()
	if links == nil || (*links).Return(p.from, r) != nil {
		n.metrics.dropped.Inc()
	}
}

// returned sends a message again that another node has not taken: at once to the owner
// by that node's table, if it is the newer one, and after a moment otherwise.
func (in *ingress) returned(from string, r *messages.Routed, epoch uint64) {
	n := in.node
	defer n.panics.One(r.Type)
	p, err := fromWire("", r, n.Now)
	if err != nil || r.Actor == "" || r.Actor == nodeActor {
		n.metrics.dropped.Inc()
		return
	}
	if r.Owner != "" { // it was not only late
		n.shards.refused(p.to.Shard(), from)
	}
	if r.ReplyNode == n.Name {
		if p = n.calls.takeBack(r.ReplyId, from); p == nil {
			return // the call has ended, or its message was sent elsewhere
		}
		p.hops = r.Hops
	}
	p.wanted = r.Owner == ""
	t := n.Table()
	if _, known := t.Member(r.Owner); known && epoch > t.Epoch && r.Owner != n.ID && p.hops < 2 && !n.suspects.has(r.Owner) {
		p.hops++
		p.failover = false
		if n.forwardOrReroute(r.Owner, p) == nil {
			return
		}
	}
	n.retryLater(p)
}

// Undelivered takes back messages that were queued for a member that has gone. Those of
// this node's own calls are sent again by SetMembers.
func (n *Node) Undelivered(_ string, queued []*messages.Routed) {
	for _, r := range queued {
		if p, err := fromWire("", r, n.Now); err == nil && r.Actor != "" && r.Actor != nodeActor && r.ReplyNode != n.Name {
			n.retryLater(p)
		} else if r.ReplyNode != n.Name {
			n.metrics.dropped.Inc()
		}
	}
}

// control handles a message to this node itself.
func (in *ingress) control(p *packet) {
	n := in.node
	if err := p.decode(); err != nil {
		in.skip(p.from, p.name, err)
		return
	}
	msg, ok := p.msg.(proto.Message)
	if !ok {
		n.metrics.dropped.Inc()
		return
	}
	var reply func(proto.Message)
	if to := p.sender; to != nil {
		reply = func(m proto.Message) { n.calls.SendUserMessage(to, m) }
	}
	var answer proto.Message
	switch m := msg.(type) {
	case *messages.HandoffBegin:
		state := n.shards.onHandoffBegin(p.from, m)
		if state != 0 && n.replicas != nil {
			n.replicas.MarkOutOfSync(uint16(m.Shard))
		}
		answer = &messages.HandoffState{State: state}
	case *messages.HandoffEnd:
		n.shards.onHandoffEnd(p.from, m)
		answer = &messages.HandoffState{State: 1}
	case *messages.Holdings:
		answer = &messages.HandoffState{}
		if n.shards.onInventory(p.from, m) {
			answer = n.shards.inventory() // so that both members have the other's, whichever got the new table first
		}
	default:
		if n.handlers.dispatch(p.from, msg, reply) {
			return
		}
		if n.hooks.Control == nil {
			n.metrics.dropped.Inc()
			return
		}
		n.hooks.Control(p.from, msg, reply)
	}
	if answer != nil && reply != nil {
		reply(answer)
	}
}

// skip counts a message that this node does not understand: it is invalid, or of a newer
// node.
func (in *ingress) skip(from, name string, err error) {
	in.node.metrics.unknown.Inc()
	in.node.log.Warn("skipped a message from another node", "from", from, "type", ratelog.Truncate(name), "err", err)
}

// takeAsBackup takes a message whose sender suspects the owner of the shard. A node that
// does not suspect the owner asks it in the sender's place: each change of the serving
// node costs the watchers a registration.
func (in *ingress) takeAsBackup(p *packet) error {
	n := in.node
	shard, t := p.to.Shard(), n.Table()
	if !t.Holds(shard, n.ID) {
		return local.ErrNotServed
	}
	p.hops++
	if to, _, _ := n.suspects.first(t, shard); to.ID != n.ID {
		return in.relay(p, t, to)
	}
	return n.route(p)
}

// relay asks a member in the place of a sender that suspects it.
func (in *ingress) relay(p *packet, t *topology.Table, to topology.Member) error {
	in.node.metrics.relayed.Inc()
	if p.sender == nil {
		owner, _ := t.Owner(p.to.Shard())
		p.failover = to.ID != owner.ID
		return in.node.forward(to.ID, p)
	}
	in.node.calls.proxy(p)
	return nil
}
