package user

import (
	"cmp"
	"slices"
	"time"

	"rollcall/actors/internal/interest"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
	"rollcall/wheel"
)

// watchers holds the endpoints that are registered for a user's changes, grouped by gateway.
type watchers struct {
	record    *record
	processes *gateways
	mailbox   *cluster.Mailbox // receives paceTick
	hash      uint64           // the hash of the user's ID
	local     interest.Handle

	gateways  []gatewayWatchers
	announced presence.Version // the newest version that was sent to watchers without being stored
	masked    presence.Version // the newest version that a watcher may have from mask
	// deferred is 0 unless watchers are owed an announcement. It must have a higher version than this one, and waits for
	// the end of this owner's grace period. Only sending it ends the debt, because a commit may fail.
	deferred presence.Version
	// awaited is a watcher's version whose commit this owner expects from another node. Any new choice ends the wait,
	// because it may be a block, which observers get only with the deferred announcement.
	awaited presence.Version
	// blocksUnknown is set while other replicas may have blocks that this node lacks. Meanwhile only the user's own
	// endpoints get new states.
	blocksUnknown bool
	hiding        bool  // the user is hiding, and so may see nobody else; see setHiding
	alertedFor    int64 // the time of the shard move for which alertGateways last ran, in unix ms
	pace          *pacing
	blocks        *blockList // the cached blocks that are sent to observers; nil until one needs them
}

// gatewayWatchers holds one gateway's watchers of the user, sorted by endpoint number. They are not stored: if they are
// lost, the gateway registers them again.
type gatewayWatchers struct {
	gateway   *gateway
	watchers  []watcher
	endpoints uint64           // the sum of the watchers' hashed endpoint numbers, for the checksum
	sent      presence.Version // the newest version sent to the gateway
	owed      bool             // a watcher has another version than it should have, so the checksums must differ
}

// watcher is one registered endpoint. A user may have thousands, so the viewer's ID is kept once per gateway, in
// viewers.
type watcher struct {
	endpoint uint32
	view     presence.View
	own      bool // the endpoint is the user's own
}

func (w *watchers) of(name string) *gatewayWatchers {
	for i := range w.gateways {
		if w.gateways[i].gateway.name == name {
			return &w.gateways[i]
		}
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
		if n += len(w.gateways[i].watchers); w.gateways[i].observed() {
			n--
		}
	}
	return n
}

// register adds a watcher and decides what it may see. If the watcher has no state yet, register sends it one. If the
// watcher has a different version than it should have, the caller must bring it up to date: register then returns the
// watcher's gateway, its view and the right version. In all other cases g is nil.
func (w *watchers) register(m *messages.Register) (g *gatewayWatchers, view presence.View, version presence.Version) {
	r := w.record
	if !r.env.IsMember(m.Gateway) {
		r.env.Metrics.Dropped.Inc()
		return nil, 0, 0
	}
	viewer := viewerID(m.Viewer)
	g = w.of(m.Gateway)
	i, known := g.find(m.Endpoint)
	if !known {
		if m.Endpoint != interest.Observer && w.count() >= r.policy().Quotas.Watchers {
			r.env.Metrics.PublisherFull.Inc()
			w.processes.deliver(m.Gateway, &update{Change: interest.Change{Publisher: r.id, Version: 1}}, []uint32{m.Endpoint})
			w.gateways = slices.DeleteFunc(w.gateways, func(g gatewayWatchers) bool { return len(g.watchers) == 0 })
			return nil, 0, 0
		}
		g.insert(i)
		g.gateway.viewers.add(m.Endpoint, viewer)
		w.alter(g, g.endpoints+shard.SplitMix(uint64(m.Endpoint)), g.sent)
	}
	view = w.decide(viewer)
	changed := known && view != g.watchers[i].view
	g.watchers[i] = watcher{endpoint: m.Endpoint, view: view, own: viewer == r.id}
	have, version := presence.Version(m.Have), w.shownVersion(viewer, view)
	w.alter(g, g.endpoints, max(g.sent, have, presence.Version(m.Newest)))
	if changed && have <= version { // the registration has overtaken the news of a policy, so recheck will send nothing
		version = w.newViewVersion(version, g.sent)
	}
	masks := w.masks(viewer, view)
	if masks {
		w.masked = max(w.masked, g.sent)
	}
	if have == version && m.Endpoint == interest.Observer && !w.blocksUnknown {
		// Answer an observer even if it is up to date, because it waits for answers before it sends more registrations.
		have = 0
	}
	if have == version && viewer == r.id && r.policy().Rules.Mutual {
		// Answer the user's own endpoint even if it is up to date, because w.hiding may have changed without a new
		// version.
		have = 0
	}
	if have == version || w.blocksUnknown && have != 0 && viewer != r.id {
		return nil, 0, 0
	}
	if have == 0 {
		if masks {
			version = w.mask(version)
		}
		w.send(g, m.Endpoint, version, w.seen(view))
		return nil, 0, 0
	}
	return g, view, version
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

// alter sets g.endpoints and g.sent, and updates the gateway's checksum to match.
func (w *watchers) alter(g *gatewayWatchers, endpoints uint64, sent presence.Version) {
	if endpoints == g.endpoints && sent == g.sent {
		return
	}
	from := w.share(g)
	g.endpoints, g.sent = endpoints, sent
	g.gateway.sums.Change(uint16(w.hash%shard.Count), from, w.share(g))
}

// setOwed is like alter for g.owed.
func (w *watchers) setOwed(g *gatewayWatchers, owed bool) {
	if g.owed == owed {
		return
	}
	from := w.share(g)
	g.owed = owed
	g.gateway.sums.Change(uint16(w.hash%shard.Count), from, w.share(g))
}

// share returns this user's part of a gateway's checksum.
func (w *watchers) share(g *gatewayWatchers) uint64 {
	if g.owed {
		return interest.Share(w.hash, g.endpoints, ^g.sent)
	}
	return interest.Share(w.hash, g.endpoints, g.sent)
}

// owe records that the watchers must get an announcement with a higher version than have.
func (w *watchers) owe(have presence.Version) {
	if len(w.gateways) > 0 { // the clock ignores a version from the far future, so no commit would exceed that
		w.deferred = max(w.deferred, min(have, w.record.clock.Last()), 1)
	}
}

// forget takes a gateway's registrations with this user out of the gateway's sums and viewers.
func (w *watchers) forget(g *gatewayWatchers) {
	w.alter(g, 0, 0)
	for i := range g.watchers {
		g.gateway.viewers.remove(g.watchers[i].endpoint)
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
	if count > maxHandedWatchers || w.blocksUnknown || w.deferred != 0 || w.pace != nil && w.pace.waiting {
		return nil
	}
	list := make([]*messages.Register, 0, count)
	for i := range w.gateways {
		g := &w.gateways[i]
		for _, one := range g.watchers {
			viewer := g.gateway.viewers.at(one.endpoint)
			have := min(w.shownVersion(viewer, one.view), g.sent)
			if w.decide(viewer) != one.view {
				return nil // have may be the version of a new policy, which this watcher has not been sent
			}
			list = append(list, &messages.Register{
				Viewer: messages.FromUser(viewer), Gateway: g.gateway.name, Endpoint: one.endpoint,
				Have: uint64(have), Newest: uint64(g.sent),
			})
		}
	}
	return list
}

func (w *watchers) list(gateway string) *messages.Watchers {
	a := &messages.Watchers{
		Version: uint64(w.record.version), Paced: w.pace != nil && w.pace.waiting, Unsure: w.blocksUnknown || w.deferred != 0,
	}
	for i := range w.gateways {
		if g := &w.gateways[i]; g.gateway.name == gateway {
			a.Endpoints = g.numbers()
			for _, one := range g.watchers {
				a.Views = append(a.Views, byte(one.view))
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
	if w.blocksUnknown || w.record.beingErased() {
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

// shownVersion returns the version of the state that a viewer sees. A block, policy or restore can change that state,
// so their versions count too. All these versions are stored, so a client never sees one go back, whichever owner
// answers. If the view is Unknown, blocks are ignored, because that viewer must not learn when they were made.
func (w *watchers) shownVersion(v presence.UserID, view presence.View) presence.Version {
	p := w.record.env.Policies
	version := max(1, p.Of(v.Tenant).Version, p.Of(w.record.id.Tenant).Version, w.record.env.Restores.Floor())
	if view != presence.Unknown {
		version = max(version, w.record.block(v).Stamp.Version)
	}
	if v == interest.ObserverID && view != presence.Unknown {
		version = max(version, w.blockList().version)
	}
	if view == presence.Full {
		return max(version, w.record.version)
	}
	return max(version, w.announced)
}

// recheck decides each watcher's view again, and sends a state to the watchers whose view has changed.
func (w *watchers) recheck() { w.recheckBlocks(false) }

// recheckBlocks is like recheck. If the state is unchanged, it sends nothing to a watcher who would see no difference,
// because the message alone would reveal a block.
func (w *watchers) recheckBlocks(unchanged bool) {
	unchanged = unchanged && !w.record.hiddenEarly() && !w.record.outranked && w.deferred == 0 && (w.pace == nil || !w.pace.waiting)
	w.blocks = nil
	if w.blocksUnknown {
		return // no decision is possible until all blocks are known
	}
	for i := range w.gateways {
		g := &w.gateways[i]
		sent := g.sent
		for j := range g.watchers {
			one := &g.watchers[j]
			viewer := g.gateway.viewers.at(one.endpoint)
			view := w.decide(viewer)
			unnoticed := view == one.view || unchanged && w.seen(view) == w.seen(one.view)
			if one.view = view; unnoticed {
				continue
			}
			w.send(g, one.endpoint, w.newViewVersion(w.shownVersion(viewer, view), sent), w.seen(view))
		}
		w.reportBlocks(g)
	}
}

// newViewVersion returns the version for a watcher whose view has changed, and whose gateway has versions up to sent.
// That is shown, unless the watcher might ignore a version this old.
func (w *watchers) newViewVersion(shown, sent presence.Version) presence.Version {
	if shown > max(sent, w.announced) {
		return shown
	}
	w.record.clock.Observe(sent)
	w.announced = w.record.clock.Next(w.record.env.Now())
	return w.announced
}

func (w *watchers) read(m *messages.Read) *messages.Presence {
	a := &messages.Presence{User: messages.FromUser(w.record.id), Version: uint64(w.record.version)}
	view := w.decide(viewerID(m.Viewer))
	state := w.seen(view)
	if viewerID(m.Viewer) == w.record.id && w.record.version != 0 {
		state, _ = w.record.aggregate(w.record.env.Now())
		if state.Visible(w.record.state) {
			state = w.record.state
		}
	}
	switch r := w.record; {
	case view == presence.Unknown || r.withheld() || view == presence.Hidden && !r.hidesLastSeen():
		a.Version = 0 // a version would reveal when a hidden user last changed
	case r.version != 0 && w.masks(viewerID(m.Viewer), view):
		a.Version = uint64(w.mask(max(r.version, w.masked)))
	}
	if m.Times && view == presence.Full && !w.record.withheld() && !w.record.gone {
		w.record.addTimes(a, viewerID(m.Viewer), w.record.env.Now())
	}
	state.Since, state.Hiding = 0, w.hiding && viewerID(m.Viewer) == w.record.id
	a.State = messages.FromState(state)
	return a
}

// send delivers a state to a single endpoint.
func (w *watchers) send(g *gatewayWatchers, endpoint uint32, v presence.Version, s presence.State) {
	w.alter(g, g.endpoints, max(g.sent, v))
	if r := w.record; v > r.sentAs || r.hiddenEarly() {
		if i, found := g.find(endpoint); found && g.watchers[i].view == presence.Full {
			r.noteSent(v)
		}
	}
	if w.hiding {
		i, found := g.find(endpoint)
		s.Hiding = found && g.watchers[i].own
	}
	if g.gateway.name != w.record.env.Node.Name || endpoint == interest.Observer {
		c := interest.Change{Publisher: w.record.id, Version: v, State: s, Blocked: w.blockedFor(endpoint)}
		w.processes.deliver(g.gateway.name, &update{Change: c}, []uint32{endpoint})
		return
	}
	w.local = w.processes.local.Snapshot(endpoint, w.record.id, w.local, v, s)
}

// fanOut sends the committed state to all watchers who may see it, with one message per gateway. held is the time by
// which pacing has delayed it.
func (w *watchers) fanOut(c cause, held time.Duration) {
	if w.record.version > w.deferred {
		w.deferred = 0
	}
	version := w.record.version
	if w.masked >= max(version, 1) {
		w.masked++
		version = w.masked
	}
	w.record.noteSent(w.record.version)
	up := &update{Change: interest.Change{
		Publisher: w.record.id, Version: version, State: w.seen(presence.Full), Received: c.received, Trace: c.trace,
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
		w.setOwed(g, g.owed && w.deferred != 0)
		to := make([]uint32, 0, len(g.watchers))
		for j := range g.watchers {
			if one := &g.watchers[j]; w.hiding && one.own {
				w.send(g, one.endpoint, up.Version, up.State)
			} else if one.view == presence.Full {
				to = append(to, one.endpoint)
			}
		}
		if len(to) > 0 {
			w.alter(g, g.endpoints, max(g.sent, version))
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

// pacing limits the rate of announcements for a user who changes very often.
type pacing struct {
	mailbox *cluster.Mailbox
	timer   wheel.Timer
	tokens  limit.Bucket
	waiting bool
	urgent  bool  // a call or do-not-disturb was announced without delay, and no regular announcement has followed yet
	cause   cause // the cause of the oldest delayed change
	since   int64 // when that change was delayed, in unix ns
}

// announce sends the committed state to the watchers. If the user has changed too often, the newest state is sent later
// instead. A call or do-not-disturb may skip that delay once.
func (w *watchers) announce(c cause) {
	w.alertGateways()
	if len(w.gateways) == 0 {
		w.deferred = 0
		return
	}
	every := w.interval()
	if every == 0 {
		w.fanOut(c, 0)
		return
	}
	if w.pace == nil {
		w.pace = &pacing{mailbox: w.mailbox}
		w.pace.timer.Target = w.pace
	}
	p := w.pace
	ok, wait := p.take(w.record.env.Now(), every)
	ahead := !ok && !p.urgent && urgent(w.record.state)
	if ok || ahead {
		p.urgent = ahead
		p.release(w.record.env.Wheel)
		w.fanOut(c, 0)
		return
	}
	if !p.waiting {
		p.waiting, p.cause, p.since = true, c, w.record.env.Now().UnixNano()
		w.record.env.Wheel.Schedule(&p.timer, w.record.env.Now().Add(wait))
	}
}

// release cancels a delayed announcement, because a newer state is being sent.
func (p *pacing) release(w *wheel.Wheel) {
	if p.waiting {
		p.waiting = false
		w.Stop(&p.timer)
	}
}

func (w *watchers) onPaceTick() {
	p := w.pace
	if !p.waiting {
		return // a newer state has been sent since the timer was set
	}
	if ok, wait := p.take(w.record.env.Now(), w.interval()); !ok {
		w.record.env.Wheel.Schedule(&p.timer, w.record.env.Now().Add(wait))
		return
	}
	p.waiting, p.urgent = false, false
	w.fanOut(p.cause, time.Duration(w.record.env.Now().UnixNano()-p.since))
}

// SlowInterval is the minimum interval between announcements of a user with very many watchers.
const SlowInterval = 5 * time.Second

func (w *watchers) interval() time.Duration {
	p := w.record.policy()
	if w.count() >= p.Quotas.CoalesceAt {
		return max(p.ChangeInterval, SlowInterval)
	}
	return p.ChangeInterval
}

func urgent(s presence.State) bool {
	switch s.Activity {
	case presence.ActInACall, presence.ActInAConferenceCall, presence.ActPresenting:
		return true
	}
	return s.Availability == presence.DoNotDisturb
}

// PaceBurst is the number of announcements allowed without delay. Later ones are spaced 10% wider than the interval, so
// that a minute of constant changes at a 2 s interval yields at most 32 announcements.
const PaceBurst = 3

func (p *pacing) take(now time.Time, every time.Duration) (bool, time.Duration) {
	slower := max(every+every/10, time.Millisecond)
	return p.tokens.Take(now, limit.Rate{Count: 1, Per: slower, Burst: PaceBurst})
}

// Fire implements wheel.Target.
func (p *pacing) Fire(*wheel.Timer, time.Time) { p.mailbox.PostOwn(paceTick{}) }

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
