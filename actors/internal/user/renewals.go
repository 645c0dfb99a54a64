package user

import (
	"time"

	"google.golang.org/protobuf/proto"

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
	if h == nil || h.gateway.name != m.Gateway || h.attachedAt != m.Attached || h.leaving || d.endings.find(m.Endpoint) != nil {
		return false
	}
	e, _ := d.record.Get(key)
	s, ok := e.Value.(presence.Session)
	if !ok || !s.Leased || !e.Live(now) || e.Stamp.Compare(presence.Stamp{Version: presence.Version(m.Known), Node: m.KnownNode}) < 0 {
		return false
	}
	return m.LastActive == 0 || s.Known == 0 && max(s.LastActive-m.LastActive, m.LastActive-s.LastActive) <= activitySlack.Milliseconds()
}
