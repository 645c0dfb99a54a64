package actors

import (
	"slices"
	"sync"
	"time"

	"rollcall/shard"
	"rollcall/wheel"
)

// registerAgainWithin is the time in which a gateway's endpoints turn to a new owner, if it has no backlog.
const registerAgainWithin = 500 * time.Millisecond

// shardsLost says that the registrations with users of these shards are gone.
type shardsLost struct{ shards shard.Set }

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
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting.Join(&shards); !r.running && shards.Len() > 0 {
		r.running = true
		r.sys.node.Go(r.round)
	}
}

func (r *reregistration) round() {
	if m := r.take(); m != nil {
		r.tell(m, r.sys.endpoints.all())
	}
}

func (r *reregistration) take() *shardsLost {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running = r.waiting.Len() > 0; !r.running {
		return nil
	}
	m := &shardsLost{r.waiting}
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

// onShardsLost registers again with the users of shards whose owner knows of no registrations,
// and renews the lease of the device's session. The session itself is published again only if
// the owner does not know it: its record has copies, and the client may have left this endpoint.
func (ws *endpointWatches) onShardsLost(m *shardsLost) {
	e := ws.endpoint
	soon := e.sys.now().Add(wheel.Jitter(registerAgainWithin/2, uint64(e.number)))
	if e.client.conn != nil && m.shards.Has(e.key.User.Shard()) && soon.Before(e.client.checkAt) {
		e.client.checkAt, e.session.renewAt = soon, time.Time{}
	}
	lost := func(p *watchedUser) bool { return m.shards.Has(p.shard()) && p.id.Tracked() }
	ws.wave.pending = slices.DeleteFunc(ws.wave.pending, lost) // of an earlier loss
	for i := range ws.list {
		if p := e.sys.watchedUsers.at(ws.list[i].number); lost(p) {
			ws.wave.pending = append(ws.wave.pending, p)
		}
	}
	if a := &ws.wave; len(a.pending) > 0 && !a.held {
		a.held = true
		e.sys.registrationPacer.add(e)
	}
}
