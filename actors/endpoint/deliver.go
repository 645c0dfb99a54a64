package endpoint

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/numbering"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/internal/tracing"
	"rollcall/messages"
	"rollcall/presence"
)

// Update is one publisher's state on its way to clients. All endpoints of a gateway share the same Update, and its
// encodings are cached on first use.
type Update struct {
	Publisher presence.UserID
	Version   presence.Version
	State     presence.State
	received  int64             // when the front end received the publish, in unix ns; 0 if no publish caused the update
	due       int64             // received plus the delay added by pacing; 0 if unknown
	span      *tracing.Span     // traces the delivery by this gateway
	arrived   time.Time         // when the update reached this gateway; zero for a snapshot
	offered   *Update           // what the owner sent, if an endpoint has changed the version or the state; otherwise nil
	content   numbering.Content // of State; not set beside offered
	of        *watchedUser
	renders   [4]render
}

// ownerVersion returns the version with which the publisher's owner sent the update.
func (u *Update) ownerVersion() presence.Version { return cmp.Or(u.offered, u).Version }

// numbered returns the update under version v.
func (u *Update) numbered(v presence.Version) *Update {
	if v == u.Version {
		return u
	}
	return &Update{
		Publisher: u.Publisher, Version: v, State: u.State, received: u.received, due: u.due, span: u.span, arrived: u.arrived,
		offered: u, of: u.of,
	}
}

// render caches one encoding of an Update.
type render struct{ b atomic.Pointer[[]byte] }

func (r *render) made() []byte {
	if b := r.b.Load(); b != nil {
		return *b
	}
	return nil
}

func (r *render) keep(b []byte) []byte {
	r.b.Store(&b)
	return b
}

// JSON returns the update as an item of the JSON subprotocol, for a viewer of the given tenant.
func (u *Update) JSON(viewer presence.TenantID) []byte {
	home := viewer == u.Publisher.Tenant
	r := &u.renders[index(home, 0)]
	if b := r.made(); b != nil {
		return b
	}
	if o := u.offered; o != nil && o.State == u.State && o.Version < u.Version {
		return raiseInJSON(o.JSON(viewer), u.Version)
	}
	return r.keep(messages.EncodeItemJSON(u.name(home), u.Version, u.State))
}

// raiseInJSON returns a copy of an item with a higher version, at a small part of the cost of encoding it.
func raiseInJSON(item []byte, v presence.Version) []byte {
	const field, width = `,"version":"A`, 20 // quotation marks within a text are escaped, so only the field can match
	digits := strconv.AppendUint(make([]byte, 0, width), uint64(v), 10)
	item = bytes.Clone(item)
	copy(item[bytes.Index(item, []byte(field))+len(field)+width-len(digits):], digits)
	return item
}

// Proto returns the update as an encoded messages.PresenceItem, for a viewer of the given tenant.
func (u *Update) Proto(viewer presence.TenantID) []byte {
	home := viewer == u.Publisher.Tenant
	r := &u.renders[index(home, 1)]
	if b := r.made(); b != nil {
		return b
	}
	return r.keep(messages.EncodeItem(u.name(home), u.Version, u.State))
}

func index(home bool, form int) int {
	if home {
		return form
	}
	return form + 2
}

// name returns the publisher's ID as a viewer sees it: the bare MRI within the same tenant, and the full ID otherwise.
func (u *Update) name(home bool) string {
	if home {
		return u.Publisher.MRI
	}
	return u.Publisher.String()
}

// size estimates the update's size in a batch, in bytes.
func (u *Update) size() int {
	s := &u.State
	return 140 + len(u.Publisher.MRI) + len(s.Note.Content) + len(s.Note.Data) + len(s.OutOfOfficeMessage) + len(s.Location.PlaceID)
}

// Deliverer posts the messages of owners to the mailboxes of this gateway's endpoints. It implements user.LocalGateway.
type Deliverer struct {
	env       *env.Env
	endpoints *numbered
	watched   *watchedUsers
	pacer     *registrationPacer
	observer  *Observer
	relays    relays
}

// OnNotify handles a message from an owner on another node. The message carries a user's state, or asks endpoints to
// register with the user again (see Release and Alert).
func (t *Deliverer) OnNotify(n *messages.Notify) {
	publisher, err := messages.ToUser(n.Publisher)
	if err != nil {
		t.env.Metrics.Dropped.Inc()
		return
	}
	if n.Released && len(n.Endpoints) == 0 {
		t.Alert(publisher)
		return
	}
	if n.Released {
		t.Release(publisher, n.Endpoints)
		return
	}
	var state messages.State
	if err := state.UnmarshalVT(n.State); err != nil {
		t.env.Metrics.Dropped.Inc()
		return
	}
	if len(n.Endpoints) == 1 && n.Endpoints[0] != interest.Observer && n.Received == 0 && n.Trace == "" {
		t.Snapshot(n.Endpoints[0], publisher, nil, presence.Version(n.Version), messages.ToState(&state))
		return
	}
	t.FanOut(interest.Change{
		Publisher: publisher, Version: presence.Version(n.Version),
		State: messages.ToState(&state), Received: n.Received, Due: n.Due, Trace: n.Trace, Blocked: n.Blocked,
	}, n.Endpoints)
}

// FanOut posts a change to the endpoints with the given numbers. If there are more than RelaySize, it posts to a few of
// them at a time.
func (t *Deliverer) FanOut(c interest.Change, to []uint32) {
	u := &Update{Publisher: c.Publisher, Version: c.Version, State: c.State, received: c.Received, due: c.Due}
	u.of = t.watched.onVersion(u.Publisher, u.Version, len(to))
	u.arrived, u.content = t.env.Now(), numbering.ContentOf(&u.State, nil)
	if c.Trace != "" {
		u.span = t.env.Tracer.Child(c.Trace, write.SpanDeliver, u.arrived)
		u.span.SetInt("rollcall.watchers", len(to))
	}
	to, observed := interest.CutObserver(to)
	if observed {
		t.observer.put(u, c.Blocked)
	}
	if len(to) > RelaySize && u.of != nil {
		t.relay(u, to)
		return
	}
	t.post(u, u.Publisher, to)
}

// Snapshot posts a publisher's current state to one endpoint. It returns a handle that saves the next call a lookup.
func (t *Deliverer) Snapshot(endpoint uint32, publisher presence.UserID, h interest.Handle, v presence.Version, s presence.State) interest.Handle {
	known, _ := h.(*watchedUser)
	u := t.watched.onSnapshot(publisher, known, v, s)
	t.post(u, publisher, []uint32{endpoint})
	return u.of
}

// Release makes endpoints register again with a publisher that has dropped its watchers.
func (t *Deliverer) Release(publisher presence.UserID, to []uint32) {
	to, observed := interest.CutObserver(to)
	if observed {
		t.observer.repeat(publisher)
	}
	t.post(registrationLost{publisher}, publisher, to)
}

// Alert makes the endpoints that have lost their registration with a user repeat it now.
func (t *Deliverer) Alert(publisher presence.UserID) {
	if u := t.watched.find(publisher); u != nil {
		t.observer.repeat(publisher)
		t.Release(publisher, t.pacer.changed(u, t.env.Now()))
	}
}

// post posts a publisher's message to endpoints. An endpoint that has ended is unregistered from the publisher. One
// whose mailbox is full is flagged, so that it asks for all current states again.
func (t *Deliverer) post(msg any, publisher presence.UserID, to []uint32) {
	var room [64]*mailbox.Mailbox
	for part := range slices.Chunk(to, len(room)) {
		cluster.PostAll(t.endpoints.mailboxes(room[:0], part), msg, func(i int) {
			if e := t.endpoints.get(part[i]); e == nil {
				t.unregister(publisher, part[i])
			} else if !e.overflowed.Swap(true) {
				e.mailbox.PostOwn(endpointTick{}) // wake the endpoint, so that it sees the overflowed flag
			}
		})
	}
}

// unregister cancels an endpoint's registration with a publisher.
func (t *Deliverer) unregister(publisher presence.UserID, endpoint uint32) {
	msg := &messages.Unregister{Gateway: t.env.Node.Name, Endpoint: endpoint}
	if t.env.Node.Tell(mailbox.User(publisher), msg) != nil {
		t.env.Metrics.Dropped.Inc() // the publisher's next update triggers another attempt
	}
}

// numbered finds endpoints by the number that their registrations carry. Numbers are never reused, so
// an update cannot reach a later endpoint.
type numbered struct {
	mu  sync.RWMutex // acquired after endpoints.mu
	all map[uint32]*endpoint
}

func (t *numbered) get(n uint32) *endpoint {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.all[n]
}

// mailboxes appends the endpoints' mailboxes to list, with nil for an endpoint that has ended. Looking them all up
// under one lock lets the cache misses overlap.
func (t *numbered) mailboxes(list []*mailbox.Mailbox, numbers []uint32) []*mailbox.Mailbox {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, n := range numbers {
		var m *mailbox.Mailbox
		if e := t.all[n]; e != nil {
			m = e.mailbox
		}
		list = append(list, m)
	}
	return list
}

const (
	// RelaySize is the largest number of endpoints to which a change is posted at once. A longer list of endpoints is
	// split into parts, which are served one after another.
	RelaySize = 1024
	// relayPartSize is the minimum number of endpoints in one part of a large fan-out. A part starts when the previous
	// one has been written, about a millisecond later, so other users' changes wait for only one part at a time.
	relayPartSize = 64
	// relayWithin is how long a large fan-out should take on a busy node. If its parts have to wait for other work,
	// they are made larger to finish within this time.
	relayWithin = time.Second
	// relayCost is an upper estimate of the time for one delivery. A part's size grows with the time since the previous
	// part, so the previous part's own cost is subtracted from that time. Otherwise, in a fan-out that needs more than
	// relayWithin even on an idle node, each part would be larger than the last.
	relayCost = 40 * time.Microsecond
)

// relays holds the very large fan-outs in progress at this gateway, at most one per publisher.
type relays struct {
	mu      sync.Mutex
	running map[*watchedUser]*relay
}

// relay delivers a publisher's newest update to a long list of endpoints. A newer update continues from the current
// position and wraps around, so the end of the list is served however often the publisher changes.
type relay struct {
	update   *Update
	to       []uint32 // the endpoints' numbers; shared, so never modified
	at, left int
	lastPart int // the number of endpoints served in the previous step
}

// relay starts a very large fan-out. If one is already running for the same publisher, the two are merged.
func (t *Deliverer) relay(u *Update, to []uint32) {
	older, olderTo := t.relays.put(u, to)
	if older == nil {
		t.relayPart(u.of, u.arrived)
	} else {
		t.post(older, u.Publisher, olderTo)
	}
}

// put starts a relay for an update. If the publisher already has a running relay, that relay continues with the newer
// of the two updates. put then returns the older update, and those of its endpoints that the newer one does not cover.
func (rs *relays) put(u *Update, to []uint32) (*Update, []uint32) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.running[u.of]
	if r == nil {
		rs.running[u.of] = &relay{update: u, to: to, left: len(to)}
		return nil, nil
	}
	if u.Version > r.update.Version {
		r.update, r.to, u, to = u, to, r.update, r.to
		r.left = len(r.to)
	}
	return u, missingFrom(r.to, to)
}

// missingFrom returns the numbers that are not in list. If either slice is unsorted, it may return too many.
func missingFrom(list, numbers []uint32) (missing []uint32) {
	for _, n := range numbers {
		for len(list) > 0 && list[0] < n {
			list = list[1:]
		}
		if len(list) == 0 || list[0] != n {
			missing = append(missing, n)
		}
	}
	return missing
}

func (t *Deliverer) relayPart(of *watchedUser, last time.Time) {
	now := t.env.Now()
	u, part, more := t.relays.next(of, now.Sub(last))
	if more { // schedule the next part in a defer, so that a panic cannot stall the relay and the publisher's later updates
		defer t.env.Node.GoAfterFlushes(func() { t.relayPart(of, now) })
	}
	t.post(u, u.Publisher, part)
}

func (rs *relays) next(of *watchedUser, waited time.Duration) (u *Update, part []uint32, more bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.running[of]
	if r.at >= len(r.to) {
		r.at = 0
	}
	waited -= time.Duration(r.lastPart) * relayCost
	due := int(time.Duration(len(r.to)) * min(waited, relayWithin) / relayWithin)
	n := min(max(relayPartSize, due), r.left, len(r.to)-r.at)
	r.lastPart = n
	if r.at, r.left = r.at+n, r.left-n; r.left == 0 {
		delete(rs.running, of)
	}
	return r.update, r.to[r.at-n : r.at], r.left > 0
}
