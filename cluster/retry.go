package cluster

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
)

// maxHops limits how often a message is relayed or retried. The delays in between add up to about two seconds.
const maxHops = 12

// maxResends limits the number of messages that wait for a retry.
const maxResends = 100_000

// fail sends err to the caller that waits for p's reply. If there is no such caller, it counts p as dropped.
func (n *Node) fail(p *packet, err error) {
	if p.caller != "" && errors.Is(err, messages.ErrTooLarge) && n.route(&packet{msg: messages.StatusOf(err), caller: p.caller, call: p.call}) == nil {
		return
	}
	if p.sender == nil {
		n.metrics.dropped.Inc()
		return
	}
	n.calls.SendUserMessage(p.sender, messages.StatusOf(err))
}

// retryLater routes p again after a short, growing delay, since members do not all learn of a change at the same time.
func (n *Node) retryLater(p *packet) {
	p.hops++
	if p.hops > maxHops || n.resends.Add(1) > maxResends {
		if p.hops <= maxHops {
			n.resends.Add(-1)
		}
		n.fail(p, messages.ErrMoved)
		return
	}
	n.metrics.resent.Inc()
	wait := min(time.Millisecond<<p.hops, 256*time.Millisecond)
	now := n.Now()
	r := &resend{node: n, packet: p}
	r.timer.Target = r
	n.Wheel.Schedule(&r.timer, now.Add(wheel.Jitter(wait, uint64(now.UnixNano())^uint64(p.hops))))
}

// resend is a packet that waits for a retry.
type resend struct {
	node   *Node
	packet *packet
	timer  wheel.Timer
}

func (r *resend) Fire(*wheel.Timer, time.Time) {
	defer r.node.panics.One(r.packet.name)
	r.node.resends.Add(-1)
	if r.packet.expired(r.node.Now()) {
		r.node.fail(r.packet, messages.ErrTimeout)
	} else {
		r.node.routeOrFail(r.packet)
	}
}

// ownCall returns the id of the call that waits for p's reply, and whether that call was made on this node.
func (c *calls) ownCall(p *packet) (id uint64, own bool, err error) {
	if p.sender == nil || p.sender.Address != callSpace {
		return 0, false, nil
	}
	from, id, err := parseCall(p.sender.Id)
	return id, err == nil && from == c.node.Name, err
}

// owns reports whether p is the request of a waiting call of this node.
func (c *calls) owns(p *packet) (same bool) {
	if id, own, _ := c.ownCall(p); own {
		c.Visit(id, func(request **packet) { same = *request == p })
	}
	return same
}

// follow records p as the current request of the call that waits for its reply, if that call was made on this node. It
// returns false if the call has ended, in which case p need not be sent.
func (c *calls) follow(p *packet) bool {
	id, own, err := c.ownCall(p)
	if !own {
		return err == nil
	}
	return c.Visit(id, func(request **packet) { p.deadline, *request = (*request).deadline, p })
}

// takeBack returns the request of call id after a member has sent it back. It returns nil if the call has ended, or if
// the request has since been sent to a different member.
func (c *calls) takeBack(id uint64, from string) (p *packet) {
	c.Visit(id, func(request **packet) {
		if (*request).takeBackFrom(from) {
			p = *request
		}
	})
	return p
}

// resend retries the calls that were sent to members that are gone. A call addressed to such a member
// itself fails, because no other member can answer it.
func (c *calls) resend(gone map[string]bool) {
	for id, p := range c.Select(func(p *packet) bool {
		at := p.sentTo.Load()
		return at != nil && gone[*at] && p.takeBack()
	}) {
		if p.node != "" {
			c.Finish(id, nil, messages.ErrMoved)
		} else {
			c.node.retryLater(p)
		}
	}
}

// reroute takes the calls that wait for a suspected member and sends them at once to the replica that stands in for it.
// Calls for which there is no such replica keep waiting.
func (c *calls) reroute(member string) {
	t := c.node.Table()
	for _, p := range c.Select(func(p *packet) bool {
		return p.node == "" && !p.handoff && c.node.suspects.bypasses(t, p.to.Shard(), member) && p.takeBackFrom(member)
	}) {
		c.node.routeOrFail(p)
	}
}

// reroute routes a message again because the activation that it was meant for has ended.
func (n *Node) reroute(to mailbox.Address, envelope any) {
	_, msg, sender := actor.UnwrapEnvelope(envelope)
	if local, ok := msg.(Local); ok {
		local.Undelivered()
		return
	}
	p := &packet{to: to, msg: msg, sender: sender}
	// An Adopt message must be marked as part of a handoff. If it were relayed like other messages, it could go back to
	// the node that sent it.
	_, p.handoff = msg.(*messages.Adopt)
	if n.calls.follow(p) {
		n.routeOrFail(p)
	}
}

func (n *Node) routeOrFail(p *packet) {
	if err := n.route(p); err != nil {
		n.fail(p, err)
	}
}

// proxy repeats another node's request as a call of this node and passes the reply back. This node then resends the
// request if the member that received it dies or becomes suspected.
func (c *calls) proxy(p *packet) {
	n := c.node
	left := futureTimeout
	if !p.deadline.IsZero() {
		left = p.deadline.Sub(n.Now())
	}
	q := &packet{to: p.to, name: p.name, body: p.body, from: p.from, hops: p.hops}
	n.calls.ask(q, left, func(answer any, err error) {
		if err != nil {
			n.fail(p, err)
			return
		}
		n.calls.SendUserMessage(p.sender, answer)
	})
}

// takeBack reclaims a packet that was sent to a member. Of concurrent callers only one gets true, and that caller is
// then responsible for the packet.
func (p *packet) takeBack() bool {
	at := p.sentTo.Load()
	return at != nil && p.sentTo.CompareAndSwap(at, nil)
}

// takeBackFrom is like takeBack, but fails unless the packet was last sent to the given member.
func (p *packet) takeBackFrom(member string) bool {
	at := p.sentTo.Load()
	return at != nil && *at == member && p.sentTo.CompareAndSwap(at, nil)
}
