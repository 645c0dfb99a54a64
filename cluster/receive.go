package cluster

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/ratelog"
	"rollcall/messages"
)

// Receive takes an envelope of a member. It runs in the goroutine that reads
// the peer's stream and never blocks it. A message for a shard that is not served here
// goes back to the sender, which has, or will have, the newer table.
func (n *Node) Receive(from string, e *messages.Envelope) {
	n.learnEpoch(e.Epoch, e.Table)
	for _, r := range e.Routed {
		if e.Sent >= lateAfter && e.Protocol < StampedWrites && n.mayBeAnswered(r) {
			n.askIfWanted(from, r)
			continue
		}
		n.receive(from, r)
	}
	for _, r := range e.Returned {
		n.returned(from, r, e.Epoch)
	}
	for _, m := range e.Notifies {
		if n.hooks.Notify != nil {
			n.notify(m)
		}
	}
}

func (n *Node) notify(m *messages.Notify) {
	defer n.panics.One("rollcall.v1.Notify")
	n.hooks.Notify(m)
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
func (n *Node) mayBeAnswered(r *messages.Routed) bool {
	return r.ReplyNode != "" && r.Actor != nodeActor && r.Actor != "" && !r.Handoff && !r.Wanted &&
		n.Table().Copies() > 1
}

// askIfWanted asks the sender of a late message whether it is still wanted. If it is, it is
// sent again.
func (n *Node) askIfWanted(from string, r *messages.Routed) {
	n.metrics.late.Inc()
	r.Owner = ""
	links := n.links.Load()
	if links == nil || (*links).Return(from, r) != nil {
		n.metrics.dropped.Inc()
	}
}

// learnEpoch raises the epoch of this node's table to that of others with the same table,
// so that the next table gets a higher one everywhere.
func (n *Node) learnEpoch(epoch, hash uint64) {
	for {
		heard := n.highestEpoch.Load()
		if epoch <= heard || n.highestEpoch.CompareAndSwap(heard, epoch) {
			break
		}
	}
	if t := n.Table(); epoch <= t.Epoch || hash != t.Hash() {
		return
	}
	n.shards.mu.Lock() // no new table comes in between
	defer n.shards.mu.Unlock()
	if t := n.Table(); epoch > t.Epoch && hash == t.Hash() {
		newer := *t
		newer.Epoch = epoch
		n.table.Store(&newer)
	}
}

// receive handles one message. If that panics the message is refused, and the others of
// its envelope are handled.
func (n *Node) receive(from string, r *messages.Routed) {
	handled := false
	defer func() {
		if !handled && r.ReplyNode != "" && r.Actor != "" {
			if p, err := n.fromWire(from, r); err == nil {
				n.fail(p, messages.ErrInternal)
			}
		}
	}()
	defer n.panics.One(r.Type)
	n.handle(from, r)
	handled = true
}

func (n *Node) handle(from string, r *messages.Routed) {
	p, err := n.fromWire(from, r)
	if err != nil {
		n.skip(from, r.Type, err)
		return
	}
	switch r.Actor {
	case "":
		if err := p.decode(); err != nil {
			n.skip(from, r.Type, err)
			return
		}
		if r.ReplyNode == n.Name {
			n.answered(r.ReplyId, p.msg)
		}
	case nodeActor:
		n.control(p)
	default:
		if err := n.take(p, r); err != nil {
			n.skip(from, r.Type, err)
		}
	}
}

// take delivers a message for a shard that this node serves, keeps or relays
// it, and returns it otherwise.
func (n *Node) take(p *packet, r *messages.Routed) error {
	shard := p.to.Shard()
	if p.hops >= maxHops {
		n.fail(p, ErrMoved)
		return nil
	}
	if p.handoff {
		n.shards.progress(shard)
	}
	err := errNotServed
	switch state := n.shards.of(shard); {
	case state == stateWaiting && p.handoff, state == stateImporting && p.handoff, state == stateServing, state == stateHolding && !p.handoff:
		err = n.deliver(p, p.handoff)
	case state == stateImporting:
		var kept bool
		if kept, err = n.shards.keep(p); !kept && err == nil {
			err = errNotServed
		}
	case state == stateWaiting:
		p.hops++
		err = n.route(p)
	case p.failover && !p.handoff:
		err = n.takeAsBackup(p)
	}
	if errors.Is(err, errNotServed) {
		n.sendBack(p, r)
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

func (n *Node) sendBack(p *packet, r *messages.Routed) {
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
func (n *Node) returned(from string, r *messages.Routed, epoch uint64) {
	defer n.panics.One(r.Type)
	p, err := n.fromWire("", r)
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
		if p, err := n.fromWire("", r); err == nil && r.Actor != "" && r.Actor != nodeActor && r.ReplyNode != n.Name {
			n.retryLater(p)
		} else if r.ReplyNode != n.Name {
			n.metrics.dropped.Inc()
		}
	}
}

// control handles a message to this node itself.
func (n *Node) control(p *packet) {
	if err := p.decode(); err != nil {
		n.skip(p.from, p.name, err)
		return
	}
	msg, ok := p.msg.(proto.Message)
	if !ok {
		n.metrics.dropped.Inc()
		return
	}
	var reply func(proto.Message)
	if to := p.sender; to != nil {
		reply = func(m proto.Message) { (*answers)(n).SendUserMessage(to, m) }
	}
	switch m := msg.(type) {
	case *messages.HandoffBegin:
		state := n.onHandoffBegin(p.from, m)
		if state != 0 && n.replicas != nil {
			n.replicas.MarkOutOfSync(uint16(m.Shard))
		}
		n.replyState(reply, state)
	case *messages.HandoffEnd:
		n.replyState(reply, n.onHandoffEnd(p.from, m))
	case *messages.Holdings:
		n.replyInventory(reply, n.onInventory(p.from, m))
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
}

func (n *Node) replyState(reply func(proto.Message), s uint32) {
	if reply != nil {
		reply(&messages.HandoffState{State: s})
	}
}

// replyInventory answers with this node's inventory, so that both members know the
// other's, whichever has the newer table first.
func (n *Node) replyInventory(reply func(proto.Message), taken bool) {
	switch {
	case reply == nil:
	case taken:
		reply(n.inventory())
	default:
		reply(&messages.HandoffState{})
	}
}

// skip counts a message that this node does not understand: it is invalid, or of a newer
// node.
func (n *Node) skip(from, name string, err error) {
	n.metrics.unknown.Inc()
	n.log.Warn("skipped a message from another node", "from", from, "type", ratelog.Truncate(name), "err", err)
}
