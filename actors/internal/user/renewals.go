package user

import (
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// activitySlack is how far the gateway's and the owner's times of the same activity may differ.
const activitySlack = time.Second

// onRenewals passes a gateway's batch of renewals on to the actors of their users.
func (o *Owner) onRenewals(_ string, m *messages.Renewals, _ func(proto.Message)) {
	for _, r := range m.Renewals {
		r.Gateway = m.Gateway
		u, err := messages.ToUser(r.User)
		if err != nil || o.Node.Tell(cluster.User(u), r) != nil {
			o.Metrics.Dropped.Inc()
		}
	}
}

// onRenewal extends a lease if that is all there is to do. Otherwise it asks for a publish, to which all rules apply.
func (u *user) onRenewal(m *messages.Renewal) {
	now, key := u.owner.Now(), presence.SessionKey(m.Endpoint)
	if u.devices.agrees(m, key, now) {
		u.record.GraceLease(key, m.Expires)
		u.settle(now)
		return
	}
	u.devices.askForRenewal(m.Endpoint, m.Gateway)
}

// renewalTimeout is how long an expired lease waits for the gateway's answer.
const renewalTimeout = 5 * time.Second

// awaitRenewals extends the expired lease of a present device once, and asks its gateway. A gateway does not repeat a
// renewal that was lost, refused or overtaken by a handover, and its next one would come too late. While the gateway
// lags, a missing answer proves nothing and questions add to the backlog, so the lease waits for the next renewal.
func (d *devices) awaitRenewals(now time.Time) {
	for _, e := range d.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); !ok || !s.Leased || e.Live(now) {
			continue
		}
		_, endpoint := e.Key.Split()
		h := d.find(endpoint)
		if h == nil || !d.present(h) || d.record.env.HasMemberBefore(env.RenewalProtocol) {
			continue
		}
		switch {
		case h.gateway.lags(d.record.env, now):
			h.asked = false
			d.record.GraceLease(e.Key, now.Add(env.RenewLeaseEvery).UnixMilli())
		case !h.asked:
			h.asked = true
			d.record.GraceLease(e.Key, now.Add(renewalTimeout).UnixMilli())
			d.askForRenewal(endpoint, h.gateway.name)
		}
	}
}

const (
	// probeEvery is the shortest interval between two probes of a gateway.
	probeEvery = time.Second
	// probeTimeout is the round-trip time from which a gateway lags. It ends well before renewalTimeout.
	probeTimeout = 2 * time.Second
	// lagMemory is how long a failed probe counts. It outlasts the extension of the lease that caused the probe.
	lagMemory = env.RenewLeaseEvery + probeTimeout
)

// lags reports whether a probe has recently failed to pass the queues to the gateway and back in time. It also sends
// the next probe.
func (g *gateway) lags(e *env.Env, now time.Time) bool {
	if !e.IsMember(g.name) {
		return false
	}
	if last := g.probedAt.Load(); now.Sub(time.UnixMilli(last)).Abs() >= probeEvery && g.probedAt.CompareAndSwap(last, now.UnixMilli()) {
		e.Node.AskNode(topology.NodeOf(g.name), &messages.Barrier{}, probeTimeout, func(_ any, err error) {
			if err != nil {
				g.laggedAt.Store(e.Now().UnixMilli())
			}
		})
	}
	return now.Sub(time.UnixMilli(g.laggedAt.Load())).Abs() < lagMemory
}

// present reports whether nothing suggests that the device has left its gateway.
func (d *devices) present(h *deviceGateway) bool {
	return !h.leaving && d.endings.find(h.endpoint) == nil
}

// askForRenewal asks an endpoint to renew its lease by a publish.
func (d *devices) askForRenewal(endpoint, gateway string) {
	again := &messages.RenewInFull{User: messages.FromUser(d.record.id), Endpoint: endpoint}
	if d.record.env.Node.TellNode(topology.NodeOf(gateway), again) != nil {
		d.record.env.Metrics.Dropped.Inc()
	}
}

// agrees reports whether the device is present on the renewal's connection, and its session is as the endpoint knows it.
func (d *devices) agrees(m *messages.Renewal, key presence.Key, now time.Time) bool {
	h := d.find(m.Endpoint)
	if h == nil || h.gateway.name != m.Gateway || h.attachedAt != m.Attached || h.asked || !d.present(h) {
		return false
	}
	e, _ := d.record.Get(key)
	s, ok := e.Value.(presence.Session)
	if !ok || !s.Leased || !e.Live(now) || e.Stamp.Compare(presence.Stamp{Version: presence.Version(m.Known), Node: m.KnownNode}) < 0 {
		return false
	}
	return m.LastActive == 0 || s.Known == 0 && max(s.LastActive-m.LastActive, m.LastActive-s.LastActive) <= activitySlack.Milliseconds()
}
