package endpoint

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/wheel"
)

const (
	// renewalDelay is the longest time for which a renewal waits for others. A lease outlasts its renewal by 20 s.
	renewalDelay = time.Second
	// maxRenewals is the size at which a batch is sent at once.
	maxRenewals = 256
)

// renewals batches a gateway's periodic lease renewals by owner. They need no order: an owner applies one only if
// nothing has happened to the device, and otherwise asks the endpoint again.
type renewals struct {
	env   *env.Env
	timer wheel.Timer

	mu      sync.Mutex
	batches map[string][]*messages.Renewal // by member id; the timer is set unless it is nil
}

// send reports false if the renewal must be sent as a request, which can be redirected and which every release knows.
func (r *renewals) send(u presence.UserID, m *messages.Renewal, now time.Time) bool {
	node := r.env.Node
	owner, ok := node.Table().Owner(u.Shard())
	bypassed := node.Suspected(owner.ID) && node.Towards(u.Shard()) != owner.ID
	switch {
	case !ok || bypassed || r.env.HasMemberBefore(env.RenewalProtocol):
		return false
	case owner.ID == node.ID:
		m.Gateway = node.Name
		return node.Tell(cluster.User(u), m) == nil
	}
	m.User = messages.FromUser(u)
	r.post(owner.ID, r.add(owner.ID, m, now))
	return true
}

// add returns the member's batch if m has filled it.
func (r *renewals) add(member string, m *messages.Renewal, now time.Time) (full []*messages.Renewal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.batches == nil {
		r.batches = map[string][]*messages.Renewal{}
		r.env.Wheel.Schedule(&r.timer, now.Add(renewalDelay))
	}
	if r.batches[member] = append(r.batches[member], m); len(r.batches[member]) == maxRenewals {
		full, r.batches[member] = r.batches[member], nil
	}
	return full
}

// Fire implements wheel.Target.
func (r *renewals) Fire(*wheel.Timer, time.Time) {
	r.mu.Lock()
	due := r.batches
	r.batches = nil
	r.mu.Unlock()
	for member, batch := range due {
		r.post(member, batch)
	}
}

func (r *renewals) post(member string, batch []*messages.Renewal) {
	if len(batch) > 0 && r.env.Node.TellNode(member, &messages.Renewals{Gateway: r.env.Node.Name, Renewals: batch}) != nil {
		r.env.Metrics.Dropped.Inc()
	}
}

// renew extends the lease of a present device in the cheapest way.
func (d *deviceSession) renew(until, now time.Time) {
	e := d.endpoint
	m := &messages.Renewal{Endpoint: e.key.ID, Attached: e.client.openedAt, Expires: until.UnixMilli(), LastActive: d.lastUsed}
	if d.last != nil {
		m.Known, m.KnownNode = uint64(d.last.stamp.Version), d.last.stamp.Node
	}
	if !e.gw.renewals.send(e.key.User, m, now) {
		d.lease(until)
	}
}

// renewInFull tells an endpoint that the owner has not applied its renewal.
type renewInFull struct{}

func (g *Gateway) onRenewInFull(_ string, m *messages.RenewInFull, _ func(proto.Message)) {
	g.postTo(m.User, m.Endpoint, renewInFull{})
}

func (d *deviceSession) onRenewInFull() {
	if c := &d.endpoint.client; d.alive && c.conn != nil && !c.absent() {
		d.lease(c.conn.LastHeard().Add(env.LeaseTime + PingEvery))
	}
}
