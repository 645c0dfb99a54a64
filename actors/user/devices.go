package user

import (
	"slices"
	"strings"
	"time"

	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/topology"
	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// devices tracks the gateways and publish rates of a user's devices. This state is kept only in memory.
type devices struct {
	record   *record
	gateways *gateways

	connected []deviceGateway // oldest first
	rates     *rates          // nil until the user publishes
}

// deviceGateway records which gateway holds a device's connection, so that it can be told when the device moves.
type deviceGateway struct {
	endpoint   string
	gateway    *gateway
	attachedAt int64 // when the device connected to the gateway, in unix ms; 0 if unknown
}

// maxDevices bounds the connected devices and the ended sessions remembered per user. The oldest entry is dropped
// first.
const maxDevices = 32

func (d *devices) find(endpoint string) *deviceGateway {
	for i := range d.connected {
		if d.connected[i].endpoint == endpoint {
			return &d.connected[i]
		}
	}
	return nil
}

// movedOn reports whether a device has since connected to a different gateway than the given one. attached is when its
// connection to the given gateway began, in unix ms.
func (d *devices) movedOn(endpoint, gateway string, attached int64) bool {
	h := d.find(endpoint)
	return h != nil && gateway != "" && h.gateway.name != gateway && attached < h.attachedAt
}

// note records the gateway that an applied publish came from. A new session always counts, even if its connection looks
// older, because that gateway's clock may be slow.
func (d *devices) note(m *write.Message) {
	if m.Gateway == "" || !d.record.env.IsMember(m.Gateway) {
		return
	}
	putsSession := func(x presence.Mutation) bool {
		return x.Op == presence.Put && x.Key == presence.SessionKey(m.Device)
	}
	if !d.movedOn(m.Device, m.Gateway, m.Attached) || slices.ContainsFunc(m.Mutations, putsSession) {
		h := d.put(m.Device, m.Gateway)
		h.attachedAt = max(h.attachedAt, m.Attached)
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
		d.record.mailbox.Mark(gatewayMark(name))
		h.gateway, h.attachedAt = d.gateways.of(name), 0
	}
	return h
}

// onAttached records the gateway of an endpoint. If the endpoint has moved, it notifies the previous gateway, which may
// not know yet that the client has left.
func (d *devices) onAttached(m *messages.Subscribe) {
	h := d.find(m.Endpoint)
	switch {
	case d.movedOn(m.Endpoint, m.Gateway, m.Attached):
		return
	case m.End:
		d.connected = slices.DeleteFunc(d.connected, func(h deviceGateway) bool { return h.endpoint == m.Endpoint })
		return
	case m.Gateway == "":
		return
	case h != nil && h.gateway.name != m.Gateway:
		d.supersede(m.Endpoint, h.gateway.name, m.Attached)
	}
	h = d.put(m.Endpoint, m.Gateway)
	h.attachedAt = max(h.attachedAt, m.Attached)
}

// supersede tells a gateway that an endpoint has connected to another one at the time attached (unix ms).
func (d *devices) supersede(endpoint, gateway string, attached int64) {
	e := d.record.env
	over := &messages.Superseded{User: messages.FromUser(d.record.id), Endpoint: endpoint, Attached: attached}
	if e.IsMember(gateway) && e.Node.TellNode(topology.NodeOf(gateway), over) != nil {
		e.Metrics.Dropped.Inc() // the old gateway will notice when the connection stays silent
	}
}

// forget drops the connections to gateways that are lost.
func (d *devices) forget(names []string) {
	d.connected = slices.DeleteFunc(d.connected, func(h deviceGateway) bool { return slices.Contains(names, h.gateway.name) })
}

// adopt takes over the gateways that the previous owner knew. If both owners have served a device, as during a hang or a
// partition, its later connection stays.
func (d *devices) adopt(hosts []*messages.Host) {
	for _, h := range hosts {
		own := d.find(h.Endpoint)
		switch {
		case own != nil && (own.gateway.name == h.Gateway || own.attachedAt == 0 || h.Attached == 0):
		case d.movedOn(h.Endpoint, h.Gateway, h.Attached):
			d.supersede(h.Endpoint, h.Gateway, own.attachedAt)
		case d.record.env.IsMember(h.Gateway):
			if own != nil {
				d.supersede(h.Endpoint, own.gateway.name, h.Attached)
			}
			d.put(h.Endpoint, h.Gateway).attachedAt = h.Attached
		}
	}
}

// rates holds a user's publish rate limiters: one overall, and one per device or application.
type rates struct {
	all     limit.Bucket
	devices []deviceRate
}

type deviceRate struct {
	name   string
	bucket limit.Bucket
}

// maxRateLimited bounds the per-device limiters of a user. The oldest one is dropped first.
const maxRateLimited = 32

// admit returns an error if a publish exceeds the tenant's rate limits. Two kinds of publish are not counted: activity
// reports, which timers already limit, and the end of the device's own session or its move to the background, since its
// start was counted.
func (d *devices) admit(ms []presence.Mutation, device string, now time.Time) error {
	counts := false
	for i := range ms {
		counts = counts || !d.free(&ms[i], device)
	}
	if !counts {
		return nil
	}
	if d.rates == nil {
		d.rates = &rates{}
	}
	q := &d.record.policy().Quotas
	if ok, wait := d.rates.of(device).Take(now, perMinute(q.DevicePublish)); !ok {
		return messages.ErrPublishRate.After(wait)
	}
	if ok, wait := d.rates.all.Take(now, perMinute(q.UserPublish)); !ok {
		return messages.ErrPublishRate.After(wait)
	}
	return nil
}

func (d *devices) free(m *presence.Mutation, device string) bool {
	switch m.Op {
	case presence.Touch:
		return true
	case presence.Clear:
		e, _ := d.record.Get(m.Key)
		return m.Key == presence.SessionKey(device) && e.Value != nil
	case presence.Put:
		e, _ := d.record.Get(m.Key)
		s, isSession := m.Value.(presence.Session)
		return isSession && s.InBackground() && online.Decode(e).State.IsOpen()
	}
	return false
}

func perMinute(r presence.Rate) limit.Rate {
	return limit.Rate{Count: r.PerMinute, Per: time.Minute, Burst: r.Burst}
}

func (r *rates) of(device string) *limit.Bucket {
	for i := range r.devices {
		if r.devices[i].name == device {
			return &r.devices[i].bucket
		}
	}
	if len(r.devices) == maxRateLimited {
		r.devices = slices.Delete(r.devices, 0, 1)
	}
	r.devices = append(r.devices, deviceRate{name: device})
	return &r.devices[len(r.devices)-1].bucket
}
