package actors

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

// watchers are the live endpoints that show a user, and the versions that they were sent.
type watchers struct {
	user      *user
	gateways  []gatewayWatchers
	announced presence.Version // the newest that was sent to watchers without being stored
	deferred  presence.Version // a watcher has this newer one; a still newer one is announced at the end of the owner's grace
	// blocksUnknown says that other nodes may know of blocks that are not known here. Nobody
	// but the user is shown anything new meanwhile.
	blocksUnknown bool
	alertedFor    int64 // the move of the shard (unix ms) after which the gateways were alerted
	pace          *pacing
}

// gatewayWatchers are the endpoints of one gateway that show the user, sorted by number. They
// are soft state: gateways register again when they are lost.
type gatewayWatchers struct {
	gateway   *gateway
	watchers  []watcher
	endpoints uint64           // sum of the watchers' spread numbers
	sent      presence.Version // the newest that the gateway was sent
	shown     *watchedUser     // the user as this node's own gateway has it; nil or released: not looked up
}

// watcher is kept small, since a user may have thousands. Its user is in the gateway's viewers.
type watcher struct {
	endpoint uint32
	view     presence.View
}

// shownVersion is the version of the state that a viewer sees. A change of permission has a
// version too, that of the block or the policy. All of them are stored, so that a client never
// sees a version go back, whichever owner answers. A viewer without trust must not learn when
// a block was made.
func (w *watchers) shownVersion(v presence.UserID, view presence.View) presence.Version {
	u := w.user
	p := u.sys.policies
	version := max(1, p.Of(v.Tenant).Version, p.Of(u.id.Tenant).Version)
	if view != presence.Unknown {
		version = max(version, u.record.block(v).Stamp.Version)
	}
	if view == presence.Full {
		return max(version, u.record.version)
	}
	return max(version, w.announced)
}

// releaseAll makes all watching endpoints register again.
func (w *watchers) releaseAll() {
	for i := range w.gateways {
		g := &w.gateways[i]
		w.forget(g)
		w.user.sys.endpoints.release(g.gateway.name, w.user.id, g.numbers())
	}
	w.gateways = nil
}

func (g *gatewayWatchers) numbers() []uint32 {
	to := make([]uint32, len(g.watchers))
	for i := range g.watchers {
		to[i] = g.watchers[i].endpoint
	}
	return to
}

// forget takes a gateway's registrations with this user out of the gateway's sums and viewers.
func (w *watchers) forget(g *gatewayWatchers) {
	w.alter(g, 0, 0)
	for i := range g.watchers {
		g.gateway.viewers.remove(g.watchers[i].endpoint)
	}
}

// alter keeps the sums of the gateway's registrations.
func (w *watchers) alter(g *gatewayWatchers, endpoints uint64, sent presence.Version) {
	u := w.user
	if endpoints == g.endpoints && sent == g.sent {
		return
	}
	from := sumShare(u.hash, g.endpoints, g.sent)
	g.endpoints, g.sent = endpoints, sent
	g.gateway.sums.change(uint16(u.hash%shard.Count), from, sumShare(u.hash, endpoints, sent))
}

// drop forgets the registrations of gateways.
func (w *watchers) drop(which func(*gateway) bool) {
	w.gateways = slices.DeleteFunc(w.gateways, func(g gatewayWatchers) bool {
		if !which(g.gateway) {
			return false
		}
		w.forget(&g)
		return true
	})
}

func (w *watchers) onUnregister(m *messages.Unregister) {
	for i := range w.gateways {
		g := &w.gateways[i]
		if g.gateway.name != m.Gateway {
			continue
		}
		if at, ok := g.find(m.Endpoint); ok {
			g.watchers = slices.Delete(g.watchers, at, at+1)
			g.gateway.viewers.remove(m.Endpoint)
			w.alter(g, g.endpoints-shard.SplitMix(uint64(m.Endpoint)), g.sent)
		}
		if len(g.watchers) == 0 {
			w.gateways = slices.Delete(w.gateways, i, i+1)
		}
		return
	}
}

// recheck decides again what every watcher may see, and sends a state to those for whom that
// has changed.
func (w *watchers) recheck() {
	u := w.user
	if w.blocksUnknown {
		return // nobody is shown anything
	}
	for i := range w.gateways {
		g := &w.gateways[i]
		sent := g.sent
		for j := range g.watchers {
			one := &g.watchers[j]
			viewer := g.gateway.viewers.at(one.endpoint)
			view := w.decide(viewer)
			if view == one.view {
				continue
			}
			one.view = view
			version := w.shownVersion(viewer, view)
			if version <= max(sent, w.announced) { // a policy that looks older than what was sent
				u.record.clock.Observe(sent)
				version = u.record.clock.Next(u.sys.now())
				w.announced = version
			}
			w.send(g, one.endpoint, version, w.seen(view))
		}
	}
}

// decide applies the tenants' policies and this user's blocks.
func (w *watchers) decide(v presence.UserID) presence.View {
	u := w.user
	if v == u.id {
		return presence.Full
	}
	if w.blocksUnknown {
		return presence.Unknown
	}
	block := u.record.block(v)
	blocked := block.Value != nil && block.Live(u.sys.now()) // the clock is the dearest part
	return presence.Decide(v, u.id, u.sys.policies.Trust(v.Tenant), u.sys.policies.Trust(u.id.Tenant), blocked)
}

// viewerID reads a viewer that the front end has made from a token.
func viewerID(m *messages.User) (id presence.UserID) {
	copy(id.Tenant[:], m.GetTenant())
	id.MRI = m.GetMri()
	return id
}

// seen is the committed state as a viewer may see it. A user without a record is offline.
func (w *watchers) seen(v presence.View) presence.State {
	return w.user.record.state.Public().Seen(v)
}

func (w *watchers) onRead(ctx actor.Context, m *messages.Read, sender *actor.PID) {
	u := w.user
	a := &messages.Presence{User: messages.FromUser(u.id), Version: uint64(u.record.version)}
	view := w.decide(viewerID(m.Viewer))
	state := w.seen(view)
	if viewerID(m.Viewer) == u.id && u.record.version != 0 {
		state, _ = u.record.aggregate(u.sys.now())
		if state.Visible(u.record.state) {
			state = u.record.state
		}
	}
	if view != presence.Full {
		a.Version = 0 // a version would tell when somebody hidden changed
	}
	a.State = messages.FromState(state)
	u.answer(ctx, sender, a)
}

// send gives one endpoint one state.
func (w *watchers) send(g *gatewayWatchers, endpoint uint32, v presence.Version, s presence.State) {
	w.alter(g, g.endpoints, max(g.sent, v))
	u := w.user
	if g.gateway.name != u.sys.node.Name {
		u.sys.endpoints.deliver(g.gateway.name, &Update{Publisher: u.id, Version: v, State: s}, []uint32{endpoint})
		return
	}
	g.shown = u.sys.endpoints.snapshot(endpoint, u.id, g.shown, v, s)
}

func (w *watchers) of(name string) *gatewayWatchers {
	for i := range w.gateways {
		if w.gateways[i].gateway.name == name {
			return &w.gateways[i]
		}
	}
	w.gateways = append(w.gateways, gatewayWatchers{gateway: w.user.sys.gateways.of(name)})
	return &w.gateways[len(w.gateways)-1]
}

// find looks at the end first: a new endpoint has the highest number.
func (g *gatewayWatchers) find(endpoint uint32) (int, bool) {
	if n := len(g.watchers); n == 0 || g.watchers[n-1].endpoint < endpoint {
		return n, false
	}
	return slices.BinarySearchFunc(g.watchers, endpoint, func(w watcher, e uint32) int {
		return int(int64(w.endpoint) - int64(e))
	})
}

// insert makes room for one more; lists grow by an eighth, since there is one
// for every user that is watched.
func (g *gatewayWatchers) insert(i int) {
	if len(g.watchers) == cap(g.watchers) {
		grown := make([]watcher, len(g.watchers), len(g.watchers)+len(g.watchers)/8+2)
		copy(grown, g.watchers)
		g.watchers = grown
	}
	g.watchers = slices.Insert(g.watchers, i, watcher{})
}

func (w *watchers) count() (n int) {
	for i := range w.gateways {
		n += len(w.gateways[i].watchers)
	}
	return n
}

// fanOut sends the committed state to everybody who may see it: one update per
// gateway, whatever the number of its endpoints. held is how long pacing has kept it.
func (w *watchers) fanOut(c cause, held time.Duration) {
	u := w.user
	if u.record.version > w.deferred {
		w.deferred = 0
	}
	up := &Update{Publisher: u.id, Version: u.record.version, State: u.record.state.Public(), cause: c}
	if c.received > 0 {
		up.due = c.received + int64(held)
	}
	if c.trace != "" {
		span := u.sys.tracer.Child(c.trace, spanFanOut, u.sys.now().Add(-held))
		defer span.End()
		span.SetInt("rollcall.held_ms", int(held.Milliseconds()))
		up.trace = cmp.Or(span.ID(), c.trace)
	}
	for i := range w.gateways {
		g := &w.gateways[i]
		to := make([]uint32, 0, len(g.watchers))
		for j := range g.watchers {
			if g.watchers[j].view == presence.Full {
				to = append(to, g.watchers[j].endpoint)
			}
		}
		if len(to) > 0 {
			w.alter(g, g.endpoints, max(g.sent, u.record.version))
			u.sys.endpoints.deliver(g.gateway.name, up, to)
		}
	}
}
