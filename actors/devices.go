package actors

import (
	"slices"
	"strings"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// devices are a user's devices, as their owner knows them: soft state.
type devices struct {
	user      *user
	connected []deviceGateway // in the order in which they came
	ended     *[]endedSession // in the order in which they ended; nil: there was none
	overdueAt int64           // unix ms at which a lease was first kept for a queued login; 0: none is
	rates     *rates          // nil until the user publishes
}

// deviceGateway is the gateway process that holds a device's connection. It is soft state:
// with it a session ends soon after its gateway has died.
type deviceGateway struct {
	endpoint   string
	gateway    *gateway
	attachedAt int64 // unix ms of its connection there, as far as it is known
	leaving    bool  // the gateway has shortened the lease: the device is gone or silent
}

// maxDevices bounds what is kept of a user's devices. The oldest one makes room.
const maxDevices = 32

func (d *devices) find(endpoint string) *deviceGateway {
	for i := range d.connected {
		if d.connected[i].endpoint == endpoint {
			return &d.connected[i]
		}
	}
	return nil
}

// movedOn reports whether a device has a newer connection than the one at gateway, which began at
// attached (unix ms).
func (d *devices) movedOn(endpoint, gateway string, attached int64) bool {
	h := d.find(endpoint)
	return h != nil && gateway != "" && h.gateway.name != gateway && attached < h.attachedAt
}

// outdatedUpkeep reports whether a publish must be answered without a change. This concerns only what
// an endpoint sends by itself to keep its session: a renewal, or the session again.
func (d *devices) outdatedUpkeep(m *messages.Publish, now time.Time) bool {
	if !m.Again && !onlyLeases(m) {
		return false
	}
	if d.movedOn(m.Device, m.Gateway, m.Attached) {
		return true
	}
	e, _ := d.user.record.Get(presence.SessionKey(m.Device))
	known := knownStamp(m)
	if !m.Again || known.Version != 0 && e.Stamp.Compare(known) < 0 {
		return false
	}
	endedByClient := e.Value == nil && e.Expires != 0 && !leaseEnded(e)
	return d.alive(m.Device, now) || endedByClient && known.Version != 0
}

// note keeps the gateway that an applied publish came from. A new session shows where the device is
// even if its connection looks older, as it may at a gateway with a slow clock.
func (d *devices) note(m *messages.Publish) {
	if m.Gateway == "" || !d.user.sys.member(m.Gateway) {
		return
	}
	putsSession := func(x *messages.Mutation) bool {
		return presence.Op(x.GetOp()) == presence.Put && presence.Key(x.GetElement().GetKey()) == presence.SessionKey(m.Device)
	}
	if !d.movedOn(m.Device, m.Gateway, m.Attached) || slices.ContainsFunc(m.Mutations, putsSession) {
		h := d.put(m.Device, m.Gateway)
		h.attachedAt = max(h.attachedAt, m.Attached)
		h.leaving = slices.ContainsFunc(m.Mutations, func(x *messages.Mutation) bool {
			return presence.Op(x.GetOp()) == presence.Lease && x.GetElement().GetExpires() < receivedAt(m).Add(LeaseTime).UnixMilli()
		})
	}
}

func (d *devices) put(endpoint, name string) *deviceGateway {
	h := d.find(endpoint)
	if h == nil {
		if len(d.connected) == maxDevices {
			d.connected = slices.Delete(d.connected, 0, 1)
		}
		d.connected = append(d.connected, deviceGateway{endpoint: strings.Clone(endpoint)})
		h = &d.connected[len(d.connected)-1]
	}
	if h.gateway == nil || h.gateway.name != name {
		h.gateway, h.attachedAt = d.user.sys.gateways.of(name), 0
	}
	return h
}

// onAttached follows an endpoint to another gateway and tells the one before, which may not
// know yet that the client has left.
func (d *devices) onAttached(m *messages.Subscribe) {
	u := d.user
	h := d.find(m.Endpoint)
	switch {
	case d.movedOn(m.Endpoint, m.Gateway, m.Attached):
		return
	case m.End:
		d.connected = slices.DeleteFunc(d.connected, func(h deviceGateway) bool { return h.endpoint == m.Endpoint })
		return
	case m.Gateway == "":
		return
	case h != nil && h.gateway.name != m.Gateway && u.sys.member(h.gateway.name):
		over := &messages.Superseded{User: messages.FromUser(u.id), Endpoint: m.Endpoint, Attached: m.Attached}
		if u.sys.node.TellNode(topology.NodeOf(h.gateway.name), over) != nil {
			u.sys.metrics.dropped.Inc() // it finds out when the connection is silent
		}
	}
	h = d.put(m.Endpoint, m.Gateway)
	if m.Attached > h.attachedAt {
		h.attachedAt, d.overdueAt = m.Attached, 0
	}
}

// onGatewaysGone drops the registrations of dead gateways and gives their devices the tenant's
// grace to connect to another. Where the owner has died too, the gateway of a device is not
// known; live gateways renew the leases of their devices at once.
func (d *devices) onGatewaysGone(m *gatewaysLost) {
	u := d.user
	u.watchers.drop(func(g *gateway) bool { return slices.Contains(m.names, g.name) })
	now := u.sys.now()
	until := now.Add(u.rules().Grace).UnixMilli()
	found := false
	d.connected = slices.DeleteFunc(d.connected, func(h deviceGateway) bool {
		gone := slices.Contains(m.names, h.gateway.name)
		if gone {
			d.shortenLease(h.endpoint, now, until)
			found = true
		}
		return gone
	})
	if m.lost.Has(u.id.Shard()) {
		d.shortenUnknownLeases(now, max(until, d.leaseGrace(now)))
		found = true
	}
	if found {
		u.record.settle(now)
	}
}

// shortenUnknownLeases ends the sessions whose gateway is not known at until (unix ms) at the latest.
func (d *devices) shortenUnknownLeases(now time.Time, until int64) {
	for _, e := range slices.Clone(d.user.record.Kind(presence.KindSession)) {
		if _, endpoint := e.Key.Split(); d.find(endpoint) == nil {
			d.shortenLease(endpoint, now, until)
		}
	}
}
