package user

import (
	"slices"
	"strings"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster/topology"
	"rollcall/internal/base/endcause"
	"rollcall/internal/base/order"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// devices tracks the gateways, leases and publish rates of a user's devices. This state is kept only in memory.
type devices struct {
	record   *record
	gateways *gateways
	grace    *grace

	connected []deviceGateway // oldest first
	ended     *[]endedSession // sessions whose lease expired, oldest first; nil if there was none
	endings   endings         // why devices are absent
	waits     *[]loginWait    // leases that are extended because of queued logins; nil if there was none
	rates     *rates          // nil until the user publishes
}

// deviceGateway records which gateway holds a device's connection, so that the session can end soon after that gateway
// dies.
type deviceGateway struct {
	endpoint   string
	gateway    *gateway
	attachedAt int64 // when the device connected to the gateway, in unix ms; 0 if unknown
	leaving    bool  // the gateway has shortened the lease because the device is disconnected or silent
	asked      bool  // the lease has expired, and the gateway has not answered the request to renew it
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

// outdatedUpkeep reports whether m is an obsolete message that an endpoint sent only to keep its session alive: a lease
// renewal, or a repeat of the session. Such a publish is answered without changing the record.
func (d *devices) outdatedUpkeep(m *write.Message, now time.Time) bool {
	if !m.Again && !onlyLeases(m) {
		return false
	}
	if d.movedOn(m.Device, m.Gateway, m.Attached) {
		return true
	}
	e, _ := d.record.Get(presence.SessionKey(m.Device))
	known := m.Known
	if !m.Again || known.Version != 0 && e.Stamp.Compare(known) < 0 {
		return false
	}
	endedByClient := e.Value == nil && e.Expires != 0 && !leaseEnded(e)
	return d.alive(m.Device, now) || endedByClient && known.Version != 0
}

// note records the gateway that an applied publish came from. A new session always counts, even if its connection looks
// older, because that gateway's clock may be slow.
func (d *devices) note(m *write.Message, now time.Time) {
	if m.Gateway == "" || !d.record.env.IsMember(m.Gateway) {
		return
	}
	putsSession := func(x presence.Mutation) bool {
		return x.Op == presence.Put && x.Key == presence.SessionKey(m.Device)
	}
	if !d.movedOn(m.Device, m.Gateway, m.Attached) || slices.ContainsFunc(m.Mutations, putsSession) {
		h := d.put(m.Device, m.Gateway)
		h.attachedAt, h.asked = max(h.attachedAt, m.Attached), false
		d.endings.note(m, now)
		h.leaving = slices.ContainsFunc(m.Mutations, func(x presence.Mutation) bool {
			return x.Op == presence.Lease && x.Expires < receivedAt(m).Add(env.LeaseTime).UnixMilli()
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

// onGatewaysLost shortens the leases of devices on dead gateways to the tenant's grace period, in which the devices can
// reconnect. If the user's previous owner died too, it also shortens the leases of devices whose gateway is unknown. A
// gateway that is alive renews such a lease at once. The result reports whether any lease may have changed.
func (d *devices) onGatewaysLost(m *gatewaysLost, now time.Time) (found bool) {
	until := now.Add(d.record.policy().Grace).UnixMilli()
	d.connected = slices.DeleteFunc(d.connected, func(h deviceGateway) bool {
		gone := slices.Contains(m.names, h.gateway.name)
		if gone {
			d.shortenLease(h.endpoint, now, until)
			d.endings.add(newEnding(h.endpoint, endcause.NodeLost, h.gateway.name, now))
			found = true
		}
		return gone
	})
	if m.lost.Has(d.record.id.Shard()) {
		d.shortenUnknownLeases(now, max(until, d.leaseGrace(now)))
		found = true
	}
	return found
}

// shortenUnknownLeases makes the sessions with an unknown gateway expire no later than until (unix ms).
func (d *devices) shortenUnknownLeases(now time.Time, until int64) {
	for _, e := range slices.Clone(d.record.Kind(presence.KindSession)) {
		if _, endpoint := e.Key.Split(); d.find(endpoint) == nil {
			d.shortenLease(endpoint, now, until)
		}
	}
}

// endedSession is a session whose lease has expired. If the client returns and publishes the same state without a time
// of last activity, the owner takes that time from the endedSession.
type endedSession struct {
	endpoint string
	presence.Session
}

// complete fills in the parts of the mutations that only the owner knows: the tenant's idle timeout and the device's
// last activity.
func (d *devices) complete(m *write.Message, ms []presence.Mutation) {
	for i := range ms {
		x := &ms[i]
		x.IdleAfter = d.record.policy().Rules.IdleAfter
		s, ok := x.Value.(presence.Session)
		if !ok {
			continue
		}
		e, _ := d.record.Get(x.Key)
		known, there := e.Value.(presence.Session)
		switch {
		case x.Op == presence.Lease && there && known.LastActive > receivedAt(m).UnixMilli():
			x.Value = nil // the owner knows of later activity, so ignore the renewal's activity time
		case x.Repeat && !there && s.LastActive == 0:
			s.LastActive = d.lastUsed(m.Device, s)
			x.Value = s
		}
	}
}

// lastUsed returns the last activity time of the endpoint's ended session if that had the same state as s, and
// otherwise 0.
func (d *devices) lastUsed(endpoint string, s presence.Session) int64 {
	if d.ended == nil {
		return 0
	}
	for _, l := range *d.ended {
		if l.endpoint == endpoint && l.Availability == s.Availability && l.Activity == s.Activity {
			return l.LastActive
		}
	}
	return 0
}

// remember records a session whose lease has expired, dropping the oldest entry if the list is full.
func (d *devices) remember(k presence.Key, s presence.Session) {
	_, endpoint := k.Split()
	if d.ended == nil {
		d.ended = &[]endedSession{}
	}
	ended := slices.DeleteFunc(*d.ended, func(l endedSession) bool { return l.endpoint == endpoint })
	if len(ended) == maxDevices {
		ended = slices.Delete(ended, 0, 1)
	}
	*d.ended = append(ended, endedSession{strings.Clone(endpoint), s})
}

// aliveSessions returns the live sessions whose gateway is still a member. It looks in the local record and in theirs,
// the elements of another owner. An owner that was cut off from a gateway may have ended such sessions by mistake, so
// the caller passes the result to restoreSessions after a merge.
func (d *devices) aliveSessions(theirs []presence.Element, hosts []*messages.Host, now time.Time) (alive []presence.Element) {
	add := func(e presence.Element, gateway string) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && e.Live(now) && d.record.env.IsMember(gateway) {
			alive = append(alive, e)
		}
	}
	for _, h := range d.connected {
		e, _ := d.record.Get(presence.SessionKey(h.endpoint))
		add(e, h.gateway.name)
	}
	for _, e := range theirs {
		i := slices.IndexFunc(hosts, func(h *messages.Host) bool { return presence.SessionKey(h.Endpoint) == e.Key })
		if i >= 0 {
			add(e, hosts[i].Gateway)
		}
	}
	return alive
}

// leaseEnded reports whether an owner has cleared a session because its lease ran out.
func leaseEnded(e presence.Element) bool {
	return e.Value == nil && e.Expires != 0 && e.Stamp.Version.Millis() >= e.Expires
}

// restoreSessions restores sessions of connected devices that another owner has ended or marked idle from outdated
// information. It never replaces a write of the client itself. It does keep the longer lease, because that write may
// have come through a connection that the client has left.
func (d *devices) restoreSessions(alive []presence.Element, now time.Time) (restored []presence.Element) {
	idleAfter := d.record.policy().Rules.IdleAfter
	for _, s := range alive {
		d.record.GraceLease(s.Key, s.Expires)
		is, _ := d.record.Get(s.Key)
		faded := is.Said(idleAfter) != is.Stamp.Version.Millis()
		lastWord := max(s.Said(idleAfter), reportedActivity(s.Value.(presence.Session)))
		if is.Stamp == s.Stamp || !leaseEnded(is) && (!faded || is.Said(idleAfter) >= lastWord) {
			continue
		}
		if leaseEnded(is) && d.missedEnd(is) {
			continue
		}
		s.Stamp = order.Successor(is.Stamp)
		d.record.merge(s, now)
		restored = append(restored, s)
	}
	return restored
}

// missedEnd reports whether this process has been paused since another owner ended a session, so that the other owner
// knew better. It then asks the device's gateway, which publishes the session again if the device is still there.
func (d *devices) missedEnd(ended presence.Element) bool {
	e := d.record.env
	if !e.Stalls.EndedAfter(time.UnixMilli(ended.Expires)) || e.HasMemberBefore(env.RenewalProtocol) {
		return false
	}
	if _, endpoint := ended.Key.Split(); d.find(endpoint) != nil {
		d.askForRenewal(endpoint, d.find(endpoint).gateway.name)
	}
	return true
}

// adopt takes over the gateways that the previous owner knew. If both owners have served a device, as during a hang or a
// partition, its later connection stays.
func (d *devices) adopt(hosts []*messages.Host, now time.Time) {
	for _, h := range hosts {
		own := d.find(h.Endpoint)
		switch {
		case own != nil && (own.gateway.name == h.Gateway || own.attachedAt == 0 || h.Attached == 0):
		case d.movedOn(h.Endpoint, h.Gateway, h.Attached):
			d.supersede(h.Endpoint, h.Gateway, own.attachedAt)
		case d.record.env.IsMember(h.Gateway):
			if own != nil {
				d.supersede(h.Endpoint, own.gateway.name, h.Attached)
				d.endings.remove(func(endpoint string) bool { return endpoint == h.Endpoint })
			}
			own = d.put(h.Endpoint, h.Gateway)
			own.attachedAt, own.leaving = h.Attached, false
		case own != nil:
		default: // the gateway is dead or not yet known here; if it is alive, it renews the lease in time
			d.shortenLease(h.Endpoint, now, now.Add(max(d.record.policy().Grace, env.RenewLeaseEvery+5*time.Second)).UnixMilli())
		}
	}
}

// adoptLeases shortens leases to the expiry that they had at the old owner, whose elements are in theirs. It applies to
// devices whose gateway neither owner knows. Loading the user here has given those devices a whole new lease, although
// their gateway may have died long ago.
func (d *devices) adoptLeases(theirs []presence.Element, now time.Time) {
	for _, e := range theirs {
		s, ok := e.Value.(presence.Session)
		if _, endpoint := e.Key.Split(); ok && s.Leased && d.find(endpoint) == nil && d.record.stampOf(endpoint) == e.Stamp {
			d.shortenLease(endpoint, now, max(e.Expires, now.Add(2*OwnerGraceTime).UnixMilli()))
		}
	}
}

// leaseGrace returns the expiry time (unix ms) for a session that was stored earlier or by another owner. Normally that
// is a whole lease. If the previous owner has just died it is only the tenant's grace period, because live gateways
// then renew their devices at once.
func (d *devices) leaseGrace(now time.Time) int64 {
	if !d.ownerDied(now) {
		return now.Add(env.LeaseTime).UnixMilli()
	}
	return now.Add(max(d.record.policy().Grace, 2*OwnerGraceTime)).UnixMilli()
}

// ownerDied reports whether the user's previous owner died within the last LeaseTime.
func (d *devices) ownerDied(now time.Time) bool {
	since := now.Sub(time.UnixMilli(d.grace.lostAt[d.record.id.Shard()].Load()))
	return since >= 0 && since <= env.LeaseTime
}

// withGrace returns another owner's session with its expiry and its fade postponed, to give the gateway time to renew it
// here. Both are outdated, because renewals and activity are not stored. shown is the other owner's state.
func (d *devices) withGrace(e presence.Element, shown presence.State, now time.Time) presence.Element {
	if was, known := d.record.Get(e.Key); known && was.Stamp == e.Stamp {
		return was // the local copy of the same write has the current lease, even if that is shorter
	}
	var theirs presence.Record
	theirs.Merge(e)
	until := d.leaseGrace(now)
	theirs.GraceLeases(until)
	theirs.GraceActivity(shown, now, until, d.record.policy().Rules.IdleAfter)
	return theirs.Elements()[0]
}

// alive reports whether an endpoint has a session with a running lease.
func (d *devices) alive(endpoint string, now time.Time) bool {
	e, _ := d.record.Get(presence.SessionKey(endpoint))
	s, ok := e.Value.(presence.Session)
	return ok && s.Leased && e.Live(now)
}

// anyAlive reports whether any endpoint has a session with a running lease.
func (d *devices) anyAlive(now time.Time) bool {
	for _, e := range d.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && e.Live(now) {
			return true
		}
	}
	return false
}

// holdLeases extends the expired leases of devices that may still be there. Call it before acting on whether a session
// is live: a lease can expire at any time, and its timer fires later.
func (d *devices) holdLeases(now time.Time) {
	d.extendLeases(now)
	d.awaitLogins(now)
	d.awaitHandover(now)
	d.awaitRenewals(now)
}

// extendLeases extends expired leases whose renewals may be going to another node, because this node cannot reach the
// gateway. If that gateway is dead, it soon leaves the cluster and onGatewaysLost shortens the leases.
func (d *devices) extendLeases(now time.Time) {
	var keys []presence.Key
	for _, e := range d.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && !e.Live(now) && d.renewedElsewhere(e) {
			keys = append(keys, e.Key)
		}
	}
	for _, key := range keys {
		d.record.GraceLease(key, now.Add(env.LeaseTime).UnixMilli())
	}
}

// renewedElsewhere reports whether a session's lease renewals may be going to another node. That is possible if this
// node suspects the session's gateway of having failed. It is also possible if that gateway or the user's owner keeps
// failing and recovering, since nodes then disagree about the route. For a session that another owner stored, the
// gateway is the node named in the session's stamp.
func (d *devices) renewedElsewhere(session presence.Element) bool {
	node := d.record.env.Node
	_, endpoint := session.Key.Split()
	gateways := []string{topology.IDOf(session.Stamp.Node)}
	h := d.find(endpoint)
	if h != nil {
		gateways = append(gateways, topology.NodeOf(h.gateway.name))
	}
	gateways = slices.DeleteFunc(gateways, func(id string) bool {
		_, member := node.Table().Member(id)
		return !member // a dead gateway renews nothing
	})
	if slices.ContainsFunc(gateways, node.Suspected) {
		return true
	}
	owner, _ := node.Table().Owner(d.record.id.Shard())
	return (h == nil || !h.leaving) && slices.ContainsFunc(append(gateways, owner.ID), node.Flaps)
}

// awaitHandover extends expired leases while two nodes may hold the user, as after a partition. The owner does not know
// yet where the devices have reconnected, and the other node no longer gets their renewals.
func (d *devices) awaitHandover(now time.Time) {
	node := d.record.env.Node
	for _, e := range d.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); !ok || !s.Leased || e.Live(now) {
			continue
		}
		_, endpoint := e.Key.Split()
		shard, h := d.record.id.Shard(), d.find(endpoint)
		owner, _ := node.Table().Owner(shard)
		missesRenewals := owner.ID != node.ID && (h == nil && !node.Suspected(owner.ID) || h != nil && !h.leaving)
		if d.grace.handingOver(shard, now) && (missesRenewals || node.HeldElsewhere(shard)) {
			d.record.GraceLease(e.Key, now.Add(OwnerGraceTime).UnixMilli())
		}
	}
}

// shortenLease makes an endpoint's session expire no later than until (unix ms).
func (d *devices) shortenLease(endpoint string, now time.Time, until int64) {
	key := presence.SessionKey(endpoint)
	if e, _ := d.record.Get(key); !d.alive(endpoint, now) || e.Expires <= until {
		return
	}
	stamp := presence.Stamp{Version: d.record.clock.Next(now), Node: d.record.env.Seed}
	_, err := d.record.Apply([]presence.Mutation{{Op: presence.Lease, Key: key, Expires: until}}, stamp, now)
	if err != nil {
		d.record.env.Log.Error("a lease could not be shortened", "error", err)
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

// admit returns an error if a publish exceeds the tenant's rate limits. Three kinds of publish are not counted: lease
// renewals and activity reports, which timers already limit, and the end of the device's own session, whose start was
// counted.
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
	case presence.Lease, presence.Touch:
		return true
	case presence.Clear:
		e, _ := d.record.Get(m.Key)
		return m.Key == presence.SessionKey(device) && e.Value != nil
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
