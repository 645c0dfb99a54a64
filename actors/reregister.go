package actors

import (
	"sync"
	"time"

	"rollcall/shard"
)

// registerAgainWithin is the time in which a gateway's endpoints turn to a new owner, if it has no backlog.
const registerAgainWithin = 500 * time.Millisecond

// shardsLost says that the registrations with users of these shards are gone.
type shardsLost struct {
	shards shard.Set
	users  numberSet     // the watched users of these shards
	spread time.Duration // over which devices renew their leases
}

// Each renewal makes the new owner load a user, so a gateway spreads them by its number of
// endpoints. The longest spread is well within the shortest grace of a lease.
const (
	renewalSpacing   = 500 * time.Microsecond
	maxRenewalSpread = 3 * time.Second
)

// reregistration tells a gateway's endpoints of lost shards. A round costs a look at every watch, and losses
// come in bursts when nodes are overloaded, so all losses during one round share the next.
type reregistration struct {
	sys *System

	mu      sync.Mutex
	waiting shard.Set
	running bool
}

// add makes the endpoints register again with the users of some shards.
func (r *reregistration) add(shards shard.Set) {
	r.sys.ownerGrace.noteMoved(shards)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting.Join(&shards); !r.running && shards.Len() > 0 {
		r.running = true
		r.sys.node.Go(r.round)
	}
}

func (r *reregistration) round() {
	if m := r.take(); m != nil {
		m.users = r.sys.watchedUsers.inShards(&m.shards)
		r.tell(m, r.sys.endpoints.all())
	}
}

func (r *reregistration) take() *shardsLost {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running = r.waiting.Len() > 0; !r.running {
		return nil
	}
	spread := time.Duration(r.sys.endpoints.count()) * renewalSpacing
	m := &shardsLost{shards: r.waiting, spread: min(max(spread, registerAgainWithin/2), maxRenewalSpread)}
	r.waiting = shard.Set{}
	return m
}

// tell posts to a part of the endpoints. Other work has its turn before the next part.
func (r *reregistration) tell(m *shardsLost, to []*endpoint) {
	if len(to) == 0 {
		r.round()
		return
	}
	n := min(len(to), relaySize)
	for _, e := range to[:n] {
		e.mailbox.PostOwn(m)
	}
	r.sys.node.Go(func() { r.tell(m, to[n:]) })
}

// onShardsLost handles shards whose owner knows of no registrations. It renews the lease of the
// device's session. The session itself is published again only if the owner does not know it: its
// record has copies, and the client may have left this endpoint.
//
// Users whose state the client still lacks are asked for again soon. The other registrations wait
// for the registrationPacer.
func (ws *endpointWatches) onShardsLost(m *shardsLost) {
	e := ws.endpoint
	now := e.sys.now()
	soon := now.Add(registerAgainWithin/4 + time.Duration(shard.SplitMix(uint64(e.number))%uint64(m.spread)))
	if e.client.conn != nil && m.shards.Has(e.key.User.Shard()) {
		e.session.renewAt = time.Time{}
		if soon.Before(e.client.checkAt) {
			e.client.checkAt = soon
		}
	}
	lost := make([]uint32, 0, len(ws.list))
	var unanswered []*watchedUser
	for i := range ws.list {
		switch w := &ws.list[i]; {
		case !m.users.has(w.number):
		case w.version() == 0:
			unanswered = append(unanswered, e.sys.watchedUsers.at(w.number))
		case !w.lost():
			w.high |= lostBit
			lost = append(lost, w.number)
		}
	}
	ws.wave.askAgain(unanswered, now.Add(registerAgainWithin/2))
	if len(lost) == 0 {
		return
	}
	for _, number := range e.sys.registrationPacer.add(e, !ws.awaitsTurn, lost, now) {
		ws.wave.pending = append(ws.wave.pending, e.sys.watchedUsers.at(number))
	}
	ws.awaitsTurn = true
}
