package actors

import (
	"slices"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

// onRegisters hands the registrations of one endpoint to the users that it wants to show. The
// endpoint repeats those that get no answer.
func (s *System) onRegisters(m *messages.Registers) {
	each := make([]messages.Register, len(m.Wanted))
	var msg any = &messages.Unregister{Gateway: m.Gateway, Endpoint: m.Endpoint}
	for i, w := range m.Wanted {
		if r := &each[i]; !m.Over {
			r.Viewer, r.Gateway, r.Endpoint, r.Have, r.Newest = m.Viewer, m.Gateway, m.Endpoint, w.Have, w.Newest
			msg = r
		}
		u, err := messages.ToUser(w.User)
		if err != nil || s.node.Tell(cluster.User(u), msg) != nil {
			s.metrics.dropped.Inc()
		}
	}
}

// onRegister decides what the viewer may see and sends it unless the endpoint
// has it. A gateway that knows a newer version than this owner raises the clock,
// so that no client ever sees a version go back.
func (w *watchers) onRegister(m *messages.Register) {
	u := w.user
	if !u.sys.member(m.Gateway) {
		u.sys.metrics.dropped.Inc()
		return // that process has ended
	}
	viewer := viewerID(m.Viewer)
	g := w.of(m.Gateway)
	i, known := g.find(m.Endpoint)
	if !known {
		if w.count() >= u.rules().Quotas.Watchers {
			u.sys.metrics.publisherFull.Inc()
			u.sys.endpoints.deliver(m.Gateway, &Update{Publisher: u.id, Version: 1}, []uint32{m.Endpoint})
			w.gateways = slices.DeleteFunc(w.gateways, func(g gatewayWatchers) bool { return len(g.watchers) == 0 })
			return
		}
		g.insert(i)
		g.gateway.viewers.add(m.Endpoint, viewer)
		w.alter(g, g.endpoints+shard.SplitMix(uint64(m.Endpoint)), g.sent)
	}
	one := &g.watchers[i]
	*one = watcher{endpoint: m.Endpoint, view: w.decide(viewer)}
	have, version := presence.Version(m.Have), w.shownVersion(viewer, one.view)
	w.alter(g, g.endpoints, max(g.sent, have, presence.Version(m.Newest)))
	if have == version || w.blocksUnknown && have != 0 && viewer != u.id {
		return
	}
	if have == 0 {
		w.send(g, m.Endpoint, version, w.seen(one.view))
		return
	}
	now := u.sys.now()
	if have > version && u.record.clock.Accept(have, now) != nil {
		u.sys.metrics.clockAhead.Inc()
	}
	switch {
	case one.view == presence.Full && w.awaitDevices(now):
		w.deferred = max(w.deferred, have)
		u.record.settle(now)
		return
	case one.view == presence.Full && have > version:
		u.record.announceAbove(have)
		return
	case have > version:
		version = u.record.clock.Next(now)
		w.announced = max(w.announced, version)
	}
	w.send(g, m.Endpoint, version, w.seen(one.view))
}

// awaitDevices reports whether the user may be online although this owner knows of no device:
// during the owner's grace devices and other owners are waited for before a watcher is sent
// that the user is offline.
func (w *watchers) awaitDevices(now time.Time) bool {
	u := w.user
	return now.Before(u.sys.ownerGrace.end(u.id.Shard())) && (!u.devices.anyAlive(now) || u.record.pending != nil)
}

// announceAbove announces the state under a version above one that another owner has given out.
func (r *record) announceAbove(have presence.Version) {
	r.user.watchers.deferred = 0
	for _, f := range [...]*pendingCommit{r.pending, r.queued} {
		if f != nil && f.announceAlways && (f == r.queued || f.version > have) {
			return
		}
	}
	r.commit(&pendingCommit{announceAlways: true})
}
