package endpoint

import (
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/internal/base/peerversion"
	"rollcall/messages"
)

// Owners of release 1.0.0 and earlier ignore statements, and go by the lease that each one carries. While the cluster
// has such a member, an endpoint repeats its statement to renew that lease.

// renewLease is called at each heartbeat.
func (d *deviceSession) renewLease() {
	e := d.endpoint
	if !e.gw.UsesLeases() || !d.word().Here() {
		return
	}
	if d.renewed = !d.renewed; d.renewed || e.gw.HasMemberBefore(peerversion.Subscriptions) { // 0.1.0 expects one every 30 s
		d.state()
	}
}

// leaseExpiry returns the expiry that corresponds to the endpoint's statement, in unix ms.
func (d *deviceSession) leaseExpiry(now time.Time) int64 {
	if c := &d.endpoint.client; c.conn == nil || c.absent() {
		return max(c.graceEnd(now).UnixMilli(), d.keptUntil)
	}
	return now.Add(env.LeaseTime + PingEvery).UnixMilli()
}

func (g *Gateway) onRenewInFull(_ string, m *messages.RenewInFull, _ func(proto.Message)) {
	g.postTo(m.User, m.Endpoint, restate{})
}
