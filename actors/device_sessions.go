package actors

import (
	"slices"
	"strings"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// The client and the gateway of a device know when it was used last. Each publish and each
// renewal of a lease brings that time to the owner, which stores it only when it changes what
// watchers see.

// endedSession is a session that ended with its lease. A client that does not say when its
// device was used publishes the same session again when it comes back.
type endedSession struct {
	endpoint string
	presence.Session
}

// complete adds to mutations what only the owner knows.
func (d *devices) complete(m *messages.Publish, ms []presence.Mutation) {
	for i := range ms {
		x := &ms[i]
		x.IdleAfter = d.user.rules().Rules.IdleAfter
		s, ok := x.Value.(presence.Session)
		if !ok {
			continue
		}
		e, _ := d.user.record.Get(x.Key)
		known, there := e.Value.(presence.Session)
		switch {
		case x.Op == presence.Lease && there && known.LastActive > receivedAt(m).UnixMilli():
			x.Value = nil // it was used since
		case x.Repeat && !there && s.LastActive == 0:
			s.LastActive = d.lastUsed(m.Device, s)
			x.Value = s
		}
	}
}

// lastUsed is when a device was used last whose session ended in the same state; 0: unknown.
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

// remember keeps a session whose lease has run out. The oldest one makes room.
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

// aliveSessions are the sessions, of this owner and of another, whose gateways live. An owner
// that was cut off from a gateway has ended its sessions by mistake, and under newer stamps
// than the devices' own.
func (d *devices) aliveSessions(theirs []presence.Element, hosts []*messages.Host, now time.Time) (alive []presence.Element) {
	add := func(e presence.Element, gateway string) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && e.Live(now) && d.user.sys.member(gateway) {
			alive = append(alive, e)
		}
	}
	for _, h := range d.connected {
		e, _ := d.user.record.Get(presence.SessionKey(h.endpoint))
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

// restoreSessions brings back sessions of connected devices that another owner has ended, or has
// let fade from older knowledge. It never replaces what the client itself has written.
func (d *devices) restoreSessions(alive []presence.Element, now time.Time) (restored []presence.Element) {
	u := d.user
	idleAfter := u.rules().Rules.IdleAfter
	for _, s := range alive {
		is, _ := u.record.Get(s.Key)
		faded := is.Said(idleAfter) != is.Stamp.Version.Millis()
		lastWord := max(s.Said(idleAfter), s.Value.(presence.Session).LastActive)
		if is.Stamp == s.Stamp || !leaseEnded(is) && (!faded || is.Said(idleAfter) >= lastWord) {
			continue
		}
		s.Stamp = order.Successor(is.Stamp)
		u.record.merge(s, now)
		restored = append(restored, s)
	}
	return restored
}

func (d *devices) adopt(hosts []*messages.Host, now time.Time) {
	for _, h := range hosts {
		switch {
		case d.find(h.Endpoint) != nil: // it has come here already
		case d.user.sys.member(h.Gateway):
			d.put(h.Endpoint, h.Gateway).attachedAt = h.Attached
		default: // it is gone, or not known here yet: then it renews the session
			d.shortenLease(h.Endpoint, now, now.Add(max(d.user.rules().Grace, renewEveryLease+5*time.Second)).UnixMilli())
		}
	}
}

// adoptLeases keeps the old owner's leases for devices whose gateway neither owner knows. Loading
// the user has given them a whole new lease, although their gateway may have died long ago.
func (d *devices) adoptLeases(theirs []presence.Element, now time.Time) {
	for _, e := range theirs {
		s, ok := e.Value.(presence.Session)
		if _, endpoint := e.Key.Split(); ok && s.Leased && d.find(endpoint) == nil && d.user.record.stampOf(endpoint) == e.Stamp {
			d.shortenLease(endpoint, now, max(e.Expires, now.Add(2*ownerGraceTime).UnixMilli()))
		}
	}
}

// leaseGrace is until when (unix ms) a session lives that another owner has stored. Where that
// owner has died, gateways renew the leases of their devices at once, and devices that were
// connected to the dead node get the tenant's grace.
func (d *devices) leaseGrace(now time.Time) int64 {
	u := d.user
	if !d.ownerDied(now) {
		return now.Add(LeaseTime).UnixMilli()
	}
	return now.Add(max(u.rules().Grace, 2*ownerGraceTime)).UnixMilli()
}

// ownerDied reports whether the user's previous owner has died within the time of a lease.
func (d *devices) ownerDied(now time.Time) bool {
	u := d.user
	since := now.Sub(time.UnixMilli(u.sys.ownerGrace.lostAt[u.id.Shard()].Load()))
	return since >= 0 && since <= LeaseTime
}

// withGrace extends the lease of another owner's session until its gateway has renewed it
// here. Renewals are not stored.
func (d *devices) withGrace(e presence.Element, now time.Time) presence.Element {
	if was, known := d.user.record.Get(e.Key); known && was.Stamp == e.Stamp {
		return was // what is known of its lease here is newer, also that it ends sooner
	}
	until := d.leaseGrace(now)
	if s, ok := e.Value.(presence.Session); ok && s.Leased && e.Expires != 0 && e.Expires < until {
		e.Expires = until
	}
	return e
}

// alive reports whether an endpoint has a session with a running lease.
func (d *devices) alive(endpoint string, now time.Time) bool {
	e, _ := d.user.record.Get(presence.SessionKey(endpoint))
	s, ok := e.Value.(presence.Session)
	return ok && s.Leased && e.Live(now)
}

// anyAlive reports whether any endpoint has one.
func (d *devices) anyAlive(now time.Time) bool {
	for _, e := range d.user.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && e.Live(now) {
			return true
		}
	}
	return false
}

// extendLeases extends the leases of devices whose gateway this node cannot reach: their
// renewals go to another node. A gateway that has died is soon no member, and its devices get
// the tenant's grace.
func (d *devices) extendLeases(now time.Time) {
	u := d.user
	var keys []presence.Key
	for _, e := range u.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Leased && !e.Live(now) && d.renewedElsewhere(e) {
			keys = append(keys, e.Key)
		}
	}
	for _, key := range keys {
		u.record.GraceLease(key, now.Add(LeaseTime).UnixMilli())
	}
}

// renewedElsewhere reports whether the renewals of a session may go to another node: its gateway is
// suspected, or the gateway or the user's owner flaps. Nodes end their hold-downs at different
// times. Of a session that another owner has stored, only the stamp names the gateway.
func (d *devices) renewedElsewhere(session presence.Element) bool {
	node := d.user.sys.node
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
	owner, _ := node.Table().Owner(d.user.id.Shard())
	return (h == nil || !h.leaving) && slices.ContainsFunc(append(gateways, owner.ID), node.Flaps)
}

const (
	// loginWaitStep is the time by which a lease is extended while logins are queued.
	loginWaitStep = 2 * time.Second
	// maxLoginWait bounds the sum of these extensions.
	maxLoginWait = time.Minute
)

// awaitLogins extends the leases that have run out while gateways keep logins waiting. The device
// may be among them, and its Offline and return would add two fan-outs to the overload.
func (d *devices) awaitLogins(now time.Time) {
	u := d.user
	if !u.sys.logins.queued(now) {
		d.overdueAt = 0
		return
	}
	for _, e := range u.record.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); !ok || !s.Leased || e.Live(now) {
			continue
		}
		if d.overdueAt == 0 {
			d.overdueAt = now.UnixMilli()
		}
		if now.Sub(time.UnixMilli(d.overdueAt)) >= maxLoginWait {
			d.overdueAt = 0
			return
		}
		u.record.GraceLease(e.Key, now.Add(loginWaitStep).UnixMilli())
	}
}

// shortenLease ends the lease of a session whose gateway is gone at until (unix ms) at the
// latest.
func (d *devices) shortenLease(endpoint string, now time.Time, until int64) {
	u := d.user
	key := presence.SessionKey(endpoint)
	if e, _ := u.record.Get(key); !d.alive(endpoint, now) || e.Expires <= until {
		return
	}
	stamp := presence.Stamp{Version: u.record.clock.Next(now), Node: u.sys.seed}
	_, err := u.record.Apply([]presence.Mutation{{Op: presence.Lease, Key: key, Expires: until}}, stamp, now)
	if err != nil {
		u.sys.log.Error("a lease could not be shortened", "error", err)
	}
}
