package actors

import (
	"slices"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// deliver sends one state to endpoints of one gateway process.
func (t *endpoints) deliver(gateway string, u *Update, to []uint32) {
	if gateway == t.sys.node.Name {
		t.fanOut(u, to)
		return
	}
	state, err := u.encoded()
	if err != nil {
		t.sys.metrics.dropped.Inc()
		t.sys.log.Error("a state could not be encoded for another node", "user", u.Publisher, "err", err)
		return
	}
	t.sys.node.Notify(gateway, &messages.Notify{
		Publisher: messages.FromUser(u.Publisher), Version: uint64(u.Version),
		State: state, Endpoints: to, Received: u.received, Due: u.due, Trace: u.trace,
	})
}

// snapshot sends a state that no publish has caused to one endpoint of this gateway. It returns the publisher as the
// gateway has it, or nil: as known it spares the next call a search.
func (t *endpoints) snapshot(endpoint uint32, publisher presence.UserID, known *watchedUser, v presence.Version, s presence.State) *watchedUser {
	u := t.sys.watchedUsers.onSnapshot(publisher, known, v, s)
	t.post(u, publisher, []uint32{endpoint})
	return u.of
}

// release tells endpoints of one gateway process that the publisher's list of
// them is gone.
func (t *endpoints) release(gateway string, publisher presence.UserID, to []uint32) {
	if gateway == t.sys.node.Name {
		t.post(registrationLost{publisher}, publisher, to)
		return
	}
	t.sys.node.Notify(gateway, &messages.Notify{Publisher: messages.FromUser(publisher), Endpoints: to, Released: true})
}

// onNotify takes a publisher's state from another node.
func (t *endpoints) onNotify(n *messages.Notify) {
	publisher, err := messages.ToUser(n.Publisher)
	if err != nil {
		t.sys.metrics.dropped.Inc()
		return
	}
	if n.Released && len(n.Endpoints) == 0 {
		t.onAlert(publisher)
		return
	}
	if n.Released {
		t.post(registrationLost{publisher}, publisher, n.Endpoints)
		return
	}
	var state messages.State
	if err := state.UnmarshalVT(n.State); err != nil {
		t.sys.metrics.dropped.Inc()
		return
	}
	if len(n.Endpoints) == 1 && n.Received == 0 && n.Trace == "" {
		t.snapshot(n.Endpoints[0], publisher, nil, presence.Version(n.Version), messages.ToState(&state))
		return
	}
	t.fanOut(&Update{
		Publisher: publisher, Version: presence.Version(n.Version),
		State: messages.ToState(&state), cause: cause{n.Received, n.Trace}, due: n.Due,
	}, n.Endpoints)
}

// fanOut posts the update to endpoints of this gateway. One whose mailbox is
// full is told by a flag that it has to catch up.
func (t *endpoints) fanOut(u *Update, to []uint32) {
	u.of = t.sys.watchedUsers.onVersion(u.Publisher, u.Version, len(to))
	u.arrived = t.sys.now()
	if u.trace != "" {
		u.span = t.sys.tracer.Child(u.trace, spanDeliver, u.arrived)
		u.span.SetInt("rollcall.watchers", len(to))
	}
	if len(to) > relaySize && u.of != nil {
		t.relay(u, to)
		return
	}
	t.post(u, u.Publisher, to)
}

// post hands a publisher's message to endpoints. Those that are no more are
// taken off the publisher's list.
func (t *endpoints) post(msg any, publisher presence.UserID, to []uint32) {
	var room [64]*cluster.Mailbox
	for part := range slices.Chunk(to, len(room)) {
		cluster.PostAll(t.mailboxes(room[:0], part), msg, func(i int) {
			if e := t.numbered(part[i]); e == nil {
				t.unregister(publisher, part[i])
			} else if !e.overflowed.Swap(true) {
				e.mailbox.PostOwn(endpointTick{}) // also when no other message comes
			}
		})
	}
}

// unregister takes an endpoint off a publisher's list.
func (t *endpoints) unregister(publisher presence.UserID, endpoint uint32) {
	msg := &messages.Unregister{Gateway: t.sys.node.Name, Endpoint: endpoint}
	if t.sys.node.Tell(cluster.User(publisher), msg) != nil {
		t.sys.metrics.dropped.Inc() // the next update finds it out
	}
}
