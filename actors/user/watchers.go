package user

import (
	"cmp"
	"slices"
	"time"

	"rollcall/actors/interest"
	"rollcall/actors/numbering"
	"rollcall/actors/owed"
	"rollcall/actors/write"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// watchers holds the endpoints that are registered for a user's changes, grouped by gateway.
type watchers struct {
	record    *record
	processes *gateways
	hash      uint64 // the hash of the user's ID
	local     interest.Handle

	gateways   []gatewayWatchers
	offers     numbering.Offers
	debt       owed.Debt
	hiding     bool  // the user is hiding, and so may see nobody else; see setHiding
	alertedFor int64 // the time of the shard move for which alertGateways last ran, in unix ms
	pace       *pacing
	blocks     *blockList // the cached blocks that are sent to observers; nil until one needs them
}

// gatewayWatchers holds one gateway's watchers of the user, sorted by endpoint number. They are not stored: if they are
// lost, the gateway registers them again.
type gatewayWatchers struct {
	gateway  *gateway
	watchers []watcher
	sent     presence.Version // the newest version sent to the gateway
}

// watcher is one registered endpoint. A user may have thousands, so the viewer's ID is kept once per gateway, in
// viewers.
type watcher struct {
	endpoint uint32
	bits     uint32 // from the lowest: the content that the endpoint has, ownBit, and the view
}

const (
	ownBit    = 1 << numbering.ContentBits // the endpoint is the user's own
	viewShift = numbering.ContentBits + 1
)

func (w *watcher) content() numbering.Content { return numbering.Content(w.bits % ownBit) }

func (w *watcher) own() bool { return w.bits&ownBit != 0 }

func (w *watcher) view() presence.View { return presence.View(w.bits >> viewShift) }

func (w *watcher) setView(v presence.View) { w.bits = w.bits%(1<<viewShift) | uint32(v)<<viewShift }

// setContent returns the amount by which the change alters the gateway's checksum.
func (w *watcher) setContent(user uint64, c numbering.Content) uint64 {
	was := w.content()
	w.bits = w.bits&^(ownBit-1) | uint32(c)%ownBit
	return interest.Share(user, w.endpoint, w.content()) - interest.Share(user, w.endpoint, was)
}

// of returns a gateway's entry, and adds it if necessary. It returns nil for a new gateway that is no member. The loss of
// one that has an entry reaches the user as gatewaysLost.
func (w *watchers) of(name string) *gatewayWatchers {
	for i := range w.gateways {
		if w.gateways[i].gateway.name == name {
			return &w.gateways[i]
		}
	}
	w.record.mailbox.Mark(gatewayMark(name))
	if !w.record.env.IsMember(name) {
		return nil
	}
	w.gateways = append(w.gateways, gatewayWatchers{gateway: w.processes.of(name)})
	return &w.gateways[len(w.gateways)-1]
}

// find returns an endpoint's position and whether it is present. It checks the end first, because a new endpoint has
// the highest number.
func (g *gatewayWatchers) find(endpoint uint32) (int, bool) {
	if n := len(g.watchers); n == 0 || g.watchers[n-1].endpoint < endpoint {
		return n, false
	}
	return slices.BinarySearchFunc(g.watchers, endpoint, func(w watcher, e uint32) int {
		return int(int64(w.endpoint) - int64(e))
	})
}

// insert adds an empty watcher at position i. The slice grows by only an eighth, to save memory across all watched
// users.
func (g *gatewayWatchers) insert(i int) {
	if len(g.watchers) == cap(g.watchers) {
		grown := make([]watcher, len(g.watchers), len(g.watchers)+len(g.watchers)/8+2)
		copy(grown, g.watchers)
		g.watchers = grown
	}
	g.watchers = slices.Insert(g.watchers, i, watcher{})
}

func (g *gatewayWatchers) numbers() []uint32 {
	to := make([]uint32, len(g.watchers))
	for i := range g.watchers {
		to[i] = g.watchers[i].endpoint
	}
	return to
}

func (w *watchers) count() (n int) {
	for i := range w.gateways {
		n += len(w.gateways[i].watchers)
		if w.gateways[i].observed() {
			n--
		}
	}
	return n
}

// register adds a watcher, or updates it, with the content that it has. It returns nil if the watcher is refused.
func (w *watchers) register(m *messages.Register, o *offer) (*gatewayWatchers, *watcher) {
	r := w.record
	g := w.of(m.Gateway)
	if g == nil {
		r.env.Metrics.Dropped.Inc()
		return nil, nil
	}
	i, known := g.find(m.Endpoint)
	if !known {
		if m.Endpoint != interest.Observer && w.count() >= r.policy().Quotas.Watchers {
			r.env.Metrics.PublisherFull.Inc()
			w.processes.deliver(m.Gateway, &update{Change: interest.Change{Publisher: r.id, Version: numbering.Lowest}}, []uint32{m.Endpoint})
			w.gateways = slices.DeleteFunc(w.gateways, func(g gatewayWatchers) bool { return len(g.watchers) == 0 })
			return nil, nil
		}
		g.insert(i)
		g.watchers[i].endpoint = m.Endpoint
		if o.viewer == r.id {
			g.watchers[i].bits = ownBit
		}
		g.gateway.viewers.add(m.Endpoint, o.viewer)
		g.gateway.sums.Add(w.hash, interest.Share(w.hash, m.Endpoint, 0))
	}
	one := &g.watchers[i]
	one.setView(o.view)
	w.setContent(g, one, numbering.Content(m.Content))
	g.sent = max(g.sent, presence.Version(max(m.Have, m.Newest)))
	return g, one
}

func (w *watchers) onUnregister(m *messages.Unregister) {
	for i := range w.gateways {
		g := &w.gateways[i]
		if g.gateway.name != m.Gateway {
			continue
		}
		if at, ok := g.find(m.Endpoint); ok {
			w.discount(g, g.watchers[at])
			g.watchers = slices.Delete(g.watchers, at, at+1)
		}
		if len(g.watchers) == 0 {
			w.gateways = slices.Delete(w.gateways, i, i+1)
		}
		return
	}
}

// setContent records the content that a watcher has.
func (w *watchers) setContent(g *gatewayWatchers, one *watcher, c numbering.Content) {
	g.gateway.sums.Add(w.hash, one.setContent(w.hash, c))
}

// discount takes a registration out of its gateway's sums and viewers.
func (w *watchers) discount(g *gatewayWatchers, one watcher) {
	g.gateway.viewers.remove(one.endpoint)
	g.gateway.sums.Add(w.hash, -interest.Share(w.hash, one.endpoint, one.content()))
}

// forget takes a gateway's registrations with this user out of the gateway's sums and viewers.
func (w *watchers) forget(g *gatewayWatchers) {
	for _, one := range g.watchers {
		w.discount(g, one)
	}
}

// drop removes the registrations of every gateway for which the function returns true.
func (w *watchers) drop(which func(*gateway) bool) {
	w.gateways = slices.DeleteFunc(w.gateways, func(g gatewayWatchers) bool {
		if !which(g.gateway) {
			return false
		}
		w.forget(&g)
		return true
	})
}

// detach drops all registrations. It returns a function that makes their endpoints register again, and
// that may be called from any goroutine.
func (w *watchers) detach() (release func()) {
	processes, id, watching := w.processes, w.record.id, slices.Clone(w.gateways)
	w.drop(func(*gateway) bool { return true })
	return func() {
		for i := range watching {
			processes.release(watching[i].gateway.name, id, watching[i].numbers())
		}
	}
}

// releaseAll makes all watching endpoints register again.
func (w *watchers) releaseAll() {
	for i := range w.gateways {
		g := &w.gateways[i]
		w.forget(g)
		w.processes.release(g.gateway.name, w.record.id, g.numbers())
	}
	w.gateways = nil
}

// maxHandedWatchers bounds the registrations that move with a user, so that they fit into one message.
const maxHandedWatchers = 2000

// registrations returns the watchers as Register messages for the user's next owner. It returns nil if there are too
// many watchers, or if some may lack the current state. The endpoints must then register with the next owner
// themselves.
func (w *watchers) registrations() []*messages.Register {
	count := w.count()
	mayLackState := w.record.incomplete || w.debt.IsDeferred() || w.debt.HoldsAny() || w.isPaced()
	if count > maxHandedWatchers || mayLackState {
		return nil
	}
	list := make([]*messages.Register, 0, count)
	for i := range w.gateways {
		g := &w.gateways[i]
		for _, one := range g.watchers {
			o := w.offerTo(g.gateway.viewers.at(one.endpoint))
			if o.content != one.content() {
				return nil // the watcher has not been sent the effect of a new policy
			}
			list = append(list, &messages.Register{
				Viewer: messages.FromUser(o.viewer), Gateway: g.gateway.name, Endpoint: one.endpoint,
				Have: uint64(min(o.version, g.sent)), Newest: uint64(g.sent), Content: uint32(o.content),
			})
		}
	}
	return list
}

func (w *watchers) list(gateway string) *messages.Watchers {
	a := &messages.Watchers{
		Version: uint64(w.record.version), Paced: w.isPaced(), Unsure: w.record.incomplete || w.debt.IsDeferred(),
	}
	for i := range w.gateways {
		if g := &w.gateways[i]; g.gateway.name == gateway {
			a.Endpoints = g.numbers()
			for _, one := range g.watchers {
				a.Views = append(a.Views, byte(one.view()))
			}
		}
	}
	return a
}

// decide returns the view that v has of this user, according to both tenants' policies and the user's blocks.
func (w *watchers) decide(v presence.UserID) presence.View {
	if v == w.record.id {
		return presence.Full
	}
	if w.record.incomplete || w.record.beingErased() {
		return presence.Unknown
	}
	if v == interest.ObserverID {
		return presence.Full // the observer's gateway applies the user's blocks for each viewer
	}
	block := w.record.block(v)
	blocked := block.Value != nil && block.Live(w.record.env.Now()) // test for a value first, since reading the clock is the most expensive step
	if blocked && w.record.withheld() {
		// Everybody else sees this user as unknown. Showing the blocked viewer Offline would reveal the block.
		return presence.Unknown
	}
	return presence.Decide(v, w.record.id, w.record.env.Policies.Trust(v.Tenant), w.record.env.Policies.Trust(w.record.id.Tenant), blocked)
}

// viewerID converts a viewer without validating it, because the front end took it from a verified token.
func viewerID(m *messages.User) (id presence.UserID) {
	copy(id.Tenant[:], m.GetTenant())
	id.MRI = m.GetMri()
	return id
}

// seen returns the committed state as it appears in the given view.
func (w *watchers) seen(v presence.View) presence.State {
	if w.record.withheld() {
		v = presence.Unknown
	} else if w.record.gone && v == presence.Full { // the commit of that may have failed
		v = presence.Hidden
	}
	return w.record.state.Public().Seen(v)
}

// read sets s, except for its User, to what a viewer may see. With times it includes Since and the like.
func (w *watchers) read(viewer presence.UserID, times bool, s *write.Snapshot) {
	r := w.record
	view := w.decide(viewer)
	s.Version = r.version
	s.State = w.seen(view)
	if viewer == r.id && r.version != 0 {
		s.State, _ = r.aggregate(r.env.Now())
		if s.State.Visible(r.state) {
			s.State = r.state
		}
	}
	switch {
	case view == presence.Unknown || r.withheld() || view == presence.Hidden && !r.hidesLastSeen():
		s.Version = 0 // a version would reveal when a hidden user last changed
	case r.version != 0 && w.masks(viewer, view):
		s.Version = w.mask(w.public().version)
	}
	if times && view == presence.Full && !r.withheld() && !r.gone {
		r.addTimes(s, viewer, r.env.Now())
	}
	s.State.Since, s.State.Basis = 0, presence.Basis{}
	s.State.Hiding = w.hiding && viewer == r.id
}

// send delivers an offer to a single endpoint.
func (w *watchers) send(g *gatewayWatchers, one *watcher, o *offer) {
	g.sent = max(g.sent, o.version)
	w.setContent(g, one, o.content)
	w.gave(one, o)
	s := o.state
	s.Hiding = w.hiding && one.own()
	switch e := w.record.env; {
	case one.endpoint == interest.Observer:
		c := interest.Change{Publisher: w.record.id, Version: o.version, State: s, Blocked: w.blockedFor(one.endpoint)}
		w.processes.deliver(g.gateway.name, &update{Change: c}, []uint32{one.endpoint})
	case g.gateway.name == e.Node.Name:
		w.local = w.processes.local.Snapshot(one.endpoint, w.record.id, w.local, o.version, s)
	default:
		e.Node.Notify(g.gateway.name, messages.NotifyOne(w.record.id, o.version, &s, one.endpoint))
	}
}

// fanOut sends the committed state to all watchers who may see it, with one message per gateway. held is the time by
// which pacing has delayed it.
func (w *watchers) fanOut(c cause, held time.Duration) {
	o := w.public()
	w.debt.Announced(w.record.version)
	up := &update{Change: interest.Change{
		Publisher: w.record.id, Version: o.version, State: o.state, Received: c.received, Trace: c.trace,
	}}
	if c.received > 0 {
		up.Due = c.received + int64(held)
	}
	if c.trace != "" {
		span := w.record.env.Tracer.Child(c.trace, write.SpanFanOut, w.record.env.Now().Add(-held))
		defer span.End()
		span.SetInt("rollcall.held_ms", int(held.Milliseconds()))
		up.Trace = cmp.Or(span.ID(), c.trace)
	}
	for i := range w.gateways {
		g := &w.gateways[i]
		to := make([]uint32, 0, len(g.watchers))
		var sum uint64
		for j := range g.watchers {
			switch one := &g.watchers[j]; {
			case one.view() != presence.Full:
				// What this viewer sees does not change with the state.
			case w.hiding && one.own():
				// Its state says that the user is hiding, so it cannot share the others'.
				w.send(g, one, &o)
			case one.endpoint == interest.Observer:
				to = append(to, one.endpoint)
				sum += one.setContent(w.hash, numbering.ContentOf(&o.state, w.blockList().hashes))
			default:
				to = append(to, one.endpoint)
				sum += one.setContent(w.hash, o.content)
			}
		}
		if len(to) > 0 {
			g.gateway.sums.Add(w.hash, sum)
			g.sent = max(g.sent, o.version)
			up.Blocked = w.blockedFor(to[len(to)-1])
			w.processes.deliver(g.gateway.name, up, to)
		}
	}
}

// update is a change with its wire encoding, which is made at most once for all gateways.
type update struct {
	interest.Change
	state []byte
}

// deliver sends a change to endpoints of one gateway.
func (g *gateways) deliver(name string, u *update, to []uint32) {
	if name == g.env.Node.Name {
		g.local.FanOut(u.Change, to)
		return
	}
	if u.state == nil {
		state, err := messages.FromState(u.State).MarshalVT()
		if err != nil {
			g.env.Metrics.Dropped.Inc()
			g.env.Log.Error("a state could not be encoded for another node", "user", u.Publisher, "err", err)
			return
		}
		u.state = state
	}
	g.env.Node.Notify(name, &messages.Notify{
		Publisher: messages.FromUser(u.Publisher), Version: uint64(u.Version),
		State: u.state, Endpoints: to, Received: u.Received, Due: u.Due, Trace: u.Trace, Blocked: u.Blocked,
	})
}

// After a node fails, every endpoint has registrations to repeat, but only those with users who change
// are urgent. A new owner therefore alerts all gateways to a user's first change. They repeat that
// user's registrations at once, and the others in the background.
const (
	// alertTime is how long after a shard has moved the first change of each of its users is reported to all gateways.
	// Even at the minimum rate, 360,000 endpoints of one gateway can register again in this time.
	alertTime = time.Hour
	// undeliveredTime is how long before a shard's move its old owner may have stored a change without delivering it.
	undeliveredTime = 5 * time.Second
)

// alertGateways notifies every gateway of the user's first change after its shard has moved.
func (w *watchers) alertGateways() {
	moved := w.processes.movedAt[w.record.id.Shard()].Load()
	after := time.Duration(w.record.version.Millis()-moved) * time.Millisecond
	if moved == w.alertedFor || after < -undeliveredTime || after > alertTime {
		return
	}
	w.alertedFor = moved
	members := w.record.env.Node.Table().Members
	for i := range members {
		switch m := &members[i]; {
		case m.ID == w.record.env.Node.ID:
			w.processes.local.Alert(w.record.id)
		case m.Roles&topology.Gateway != 0:
			w.record.env.Node.Notify(m.Name(), &messages.Notify{Publisher: messages.FromUser(w.record.id), Released: true})
		}
	}
}
