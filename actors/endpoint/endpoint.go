// Package endpoint implements the endpoint actor and the gateway that hosts it. An endpoint stands for one
// client: it owns the client's watches, its unacknowledged updates and its device's session, and it
// outlives a lost connection for EndpointGrace.
//
// A publisher's states reach a client in the order of their versions. Some may be skipped, but never the
// newest. The endpoint stores nothing itself, and no turn blocks.
package endpoint

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/numbering"
	"rollcall/actors/trouter"
	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
)

const (
	// EndpointGrace is how long an endpoint waits for its client to reconnect.
	EndpointGrace = 60 * time.Second
)

// endpoint is the actor that serves one client. It owns the lifecycle and the queue of updates, and delegates to its
// connection, session and watches.
type endpoint struct {
	gw      *Gateway
	key     EndpointKey
	number  uint32
	ended   bool
	leaving bool // the node is shutting down, so new connections are refused
	erased  bool // the user was erased, so the endpoint ends with its connection

	overflowed   atomic.Bool  // an update was dropped because the mailbox was full
	disconnected atomic.Bool  // the node is shutting down and the connection is closed
	signedOut    atomic.Bool  // the client has signed out, so its earlier writes are not retried
	connected    atomic.Bool  // whether client.conn is set, for other goroutines
	openedAt     atomic.Int64 // a copy of client.openedAt for other goroutines

	mailbox     *mailbox.Mailbox
	doneChan    atomic.Pointer[chan struct{}] // created on demand, and closed when the endpoint ends
	viewer      *messages.User                // the user's ID in wire form, shared by all registrations
	secret      secret                        // the unguessable part of the endpoint's URL
	resumeToken secret                        // the token with which the client can resume; zero if it cannot
	postedAck   uint64                        // the highest sequence number acknowledged over HTTP in this session

	bye *bye // a sign-out that waits for earlier requests, or nil

	client  connection
	session deviceSession
	watches endpointWatches
	numbers numbering.Watcher
	origin  origin
	mask    *mask // nil until the tenant has mutual hiding, or a token has a grant

	limits  *trouter.Limits
	queue   trouter.Queue[*Update]
	counted counted
	// due is the Update.due time of the first update in the next write to the client. The delivery latency is measured
	// from it. It is 0 if that write is not measured.
	due   int64
	armed time.Time // the time for which the timer is set; zero once it has fired
	timer wheel.Timer
}

// Messages that are posted to an endpoint from callbacks and timers.
type (
	listAnswer struct {
		watch   *watch // the watch list change being answered; nil if the list was only read for a new connection
		session secret
		answer  *messages.Subscribed
		err     error

		withoutList bool // the request did not ask for the list
	}
	publishAnswer struct {
		epoch      uint32
		id         uint64
		touch      bool // the publish only reported user activity
		background bool // it moved the device to the background
		answer     *messages.Published
		err        error
	}
	endpointTick struct{}

	// registrationLost reports that a publisher no longer has this endpoint's registration.
	registrationLost struct{ publisher presence.UserID }
)

func newEndpoint(g *Gateway, k EndpointKey, number uint32) *endpoint {
	e := &endpoint{gw: g, key: k, number: number, secret: newSecret()}
	e.limits = e.limitsFor(false)
	e.viewer = &messages.User{Tenant: e.key.User.Tenant[:], Mri: k.User.MRI}
	e.client.endpoint, e.session.endpoint, e.watches.endpoint = e, e, e
	return e
}

// address returns the parts of the endpoint's URL.
func (e *endpoint) address() trouter.Address {
	org := e.gw.Policies.Of(e.key.User.Tenant).Org
	if org == "" {
		org = DefaultOrg
	}
	return trouter.Address{
		Org: org, Tenant: e.key.User.Tenant.String(), Node: e.gw.Node.ID, Endpoint: e.secret.String(),
	}
}

// done returns a channel that is closed when the endpoint has ended.
func (e *endpoint) done() <-chan struct{} {
	made := make(chan struct{})
	if e.doneChan.CompareAndSwap(nil, &made) {
		return made
	}
	return *e.doneChan.Load()
}

// DefaultOrg is the organisation in endpoint URLs of tenants that have none.
const DefaultOrg = "default"

func (e *endpoint) start(m *mailbox.Mailbox) {
	e.mailbox = m
	m.SetHooks(e)
	e.timer.Target = e
}

// Fire implements wheel.Target.
func (e *endpoint) Fire(*wheel.Timer, time.Time) { e.mailbox.PostOwn(endpointTick{}) }

// Shortcut handles an Update without going through Receive, and returns false for any other message. Reaching Receive
// takes several cache misses, which would add about 9 % to the CPU time of a saturated node.
func (e *endpoint) Shortcut(msg any) bool {
	u, ok := msg.(*Update)
	if ok && !e.ended {
		e.onUpdate(u)
	}
	return ok
}

// Receive implements actor.Actor. It handles all messages except updates.
func (e *endpoint) Receive(ctx actor.Context) {
	if e.ended {
		return
	}
	switch m := ctx.Message().(type) {
	case ack:
		e.onAck(m)
	case attentionPing:
		e.client.onPing(m)
	case olderMember:
		e.client.onOlderMember()
	case *watch:
		e.watches.onWatch(m)
	case listAnswer:
		e.watches.onList(m)
	case *attach:
		e.onAttach(m)
	case detach:
		e.client.onDetach(m)
	case bye:
		e.onBye(m)
	case *inspection:
		m.run(e)
	case evict:
		e.onEvict(m)
	case userErased:
		e.onErased(m)
	case endpointTick:
		e.onTick()
	case registrationLost:
		e.watches.onRegistrationLost(m.publisher)
	case policyChanged:
		e.followPolicy()
	case newGrant:
		if e.client.isCurrent(m.epoch) {
			e.setGrant(m.grant)
		}
	case directoryChanged:
		e.applyGrant()
	case registrationTurn:
		e.watches.onRegistrationTurn()
	case *shardsLost:
		e.watches.onShardsLost(m)
	case silence:
		e.client.onSilence(m)
	case sleep:
		e.client.onSleep(m)
	case supersededElsewhere:
		e.onSuperseded(m)
	case *listRetry:
		e.watches.onListRetry(m)
	case dropQueue:
		e.onShed(m)
	case connectionMove:
		e.onGoingAway(m)
	case *actor.Stopping:
		e.end() // needed only after a panic; otherwise the endpoint has already ended
	default:
		e.session.receive(m)
	}
	if e.bye != nil && !e.ended && !e.session.queue.busy && e.watches.changes == nil {
		e.signOut()
	}
	e.session.recount()
}

func (e *endpoint) onUpdate(u *Update) {
	i, ok := e.watches.find(u.of)
	if !ok {
		e.watches.onUnwanted(u.Publisher)
		return
	}
	w := &e.watches.list[i]
	if e.client.attention == quiet && (w.version() == 0 || u.Publisher == e.key.User) {
		// The client waits for a first state, and a hidden page shows its own user's state in its title and icon.
		e.client.unwritten = true
	}
	if e.mask != nil {
		u = e.admit(u, w)
	} else {
		u = e.watches.take(u, w)
	}
	if u == nil {
		return
	}
	if e.due == 0 {
		e.due = u.due
	}
	e.queue.Put(trouter.Item[*Update]{
		Publisher: u.of.number, Version: uint64(u.Version), Size: u.size(), Value: u,
	}, e.arrival(u), e.limits)
}

// arrival returns when an update reached this gateway. All watchers share the time in the update, which saves one clock
// read for each of them.
func (e *endpoint) arrival(u *Update) time.Time {
	if u.arrived.IsZero() {
		return e.gw.Now()
	}
	return u.arrived
}

func (e *endpoint) onShed(m dropQueue) {
	if e.queue.Len() > 0 && e.queue.Bytes() >= m.bytes {
		e.queue.Shed()
	}
}

// Drained is called when the mailbox is empty. It does the work that is needed only once after a burst of messages. If
// there is output for the client, it asks the mailbox to call Flushed.
func (e *endpoint) Drained() {
	if e.endIfErased(); e.ended {
		return
	}
	if e.overflowed.Load() && e.overflowed.Swap(false) || e.queue.NeedsResync() && e.caughtUp() {
		e.watches.resync(e.gw.Now())
	}
	e.watches.askNext()
	e.count()
	updatesDue := e.queue.Len() > 0 && e.queue.InFlight() < e.limits.Window && !e.holdsUpdates()
	if e.client.conn != nil && (e.client.unwritten || updatesDue) {
		e.mailbox.Flush()
		return
	}
	e.due = 0
	e.arm(e.gw.Now())
}

// Flushed sends all pending batches and answers to the client in one write.
func (e *endpoint) Flushed() {
	if e.ended {
		return
	}
	now := e.gw.Now()
	if e.client.conn != nil {
		for b, ok := e.queue.Next(now, e.limits); ok; b, ok = e.queue.Next(now, e.limits) {
			e.gw.Metrics.Batches.Inc()
			e.gw.Metrics.Deliveries.Add(float64(len(b.Items)))
			e.send(b)
			if e.due != 0 {
				// The two times may come from different nodes' clocks, so the difference can be negative.
				e.gw.Metrics.Delivered.Observe(float64(max(now.UnixNano()-e.due, 0)) / 1e9)
				e.due = 0
			}
		}
		e.client.backlog = e.queue.Len() > 0
		if e.client.pongOwed {
			e.client.queuePong()
		}
		e.client.conn.Flush()
		e.client.unwritten = false
	}
	e.due = 0
	e.count()
	e.arm(now)
}

// counted holds the amounts that this endpoint has added to the node's queue gauges.
type counted struct{ queued, inFlight int32 }

func (e *endpoint) count() {
	is := counted{int32(e.queue.Len()), int32(e.queue.InFlight())}
	if d := is.queued - e.counted.queued; d != 0 {
		e.gw.Metrics.Queued.Add(float64(d))
	}
	if d := is.inFlight - e.counted.inFlight; d != 0 {
		e.gw.Metrics.InFlight.Add(float64(d))
	}
	e.counted = is
}

func (e *endpoint) send(b trouter.Batch[*Update]) {
	updates := make([]*Update, len(b.Items))
	for i := range b.Items {
		updates[i] = b.Items[i].Value
		updates[i].span.End()
	}
	e.client.conn.SendBatch(b.Seq, updates)
	e.client.unwritten = true
}

// sendAgain resends batches without their outdated states. An outdated state must not be sent, because the viewer may
// have been blocked since.
func (e *endpoint) sendAgain(batches []trouter.Batch[*Update]) {
	for _, b := range batches {
		e.gw.Metrics.Resends.Inc()
		b.Items = slices.DeleteFunc(slices.Clone(b.Items), func(it trouter.Item[*Update]) bool {
			i, ok := e.watches.find(it.Value.of)
			return !ok || e.watches.list[i].outdates(it.Value)
		})
		e.send(b)
	}
}

// onAck handles an acknowledgement. An acknowledgement that was posted over HTTP names no session, and may belong to
// the previous session. So an invalid one does not close the connection, and a valid one is recorded in postedAck,
// against which a later attempt to resume is checked.
func (e *endpoint) onAck(m ack) {
	if !e.client.isCurrent(m.epoch) {
		return
	}
	now := e.gw.Now()
	batches, err := e.queue.Ack(m.seq, now)
	switch posted := m.epoch == 0; {
	case err != nil && posted:
		return
	case err != nil:
		e.client.disconnect(CloseProtocol)
		return
	case posted:
		e.postedAck = max(e.postedAck, m.seq)
	}
	// Collect the updates' receive times first and update the metrics afterwards. In a tight loop the CPU can wait for
	// several cache misses at once.
	received := make([]int64, 0, 128)
	for i := range batches {
		for _, it := range batches[i].Items {
			received = append(received, it.Value.received)
		}
	}
	e.gw.Metrics.Acks.Add(float64(len(received)))
	for _, at := range received {
		if at > 0 {
			e.gw.Metrics.Acknowledged.Observe(float64(now.UnixNano()-at) / 1e9)
		}
	}
}

// caughtUp reports whether the client has acknowledged everything. A client that acknowledges lazily (several batches
// at a time) may have a few batches outstanding.
func (e *endpoint) caughtUp() bool {
	if e.limits == &e.gw.LazyLimits && e.client.conn != nil {
		return e.queue.InFlight() < trouter.LazyWindow/2 && e.queue.Bytes() <= waveQueueBytes
	}
	return e.queue.InFlight() == 0
}

// onTick resends overdue batches, drops expired ones and checks the connection. It ends the endpoint once EndpointGrace
// has passed without a connection.
func (e *endpoint) onTick() {
	e.armed = time.Time{}
	now := e.gw.Now()
	if !e.client.lostAt.IsZero() && !now.Before(e.client.lostAt.Add(EndpointGrace)) {
		e.end()
		return
	}
	switch e.queue.Expire(now, e.limits) {
	case trouter.Stalled:
		e.client.disconnect(CloseSlow)
	case trouter.Resync: // unacknowledged batches were dropped, so the client must start a new session
		e.gw.Metrics.Resyncs.Inc()
		e.resumeToken = secret{}
		e.client.disconnect(CloseSlow)
	}
	e.sendAgain(e.queue.Due(now))
	e.repeatStates(now)
	if e.client.conn != nil && !now.Before(e.client.checkAt) {
		e.client.check(now)
	}
	if at := e.session.stateAt; at != 0 && at <= now.UnixMilli() {
		e.session.state()
	}
}

// arm sets the timer to the earliest deadline of the connection, the queue, the registrations and the statement.
func (e *endpoint) arm(now time.Time) {
	next := e.client.checkAt
	if e.client.conn == nil {
		next = e.client.lostAt.Add(EndpointGrace)
	}
	if d, ok := e.queue.Deadline(e.limits); ok && d.Before(next) {
		next = d
	}
	if again := e.watches.wave.deadline; !again.IsZero() && again.Before(next) {
		next = again
	}
	if at := e.session.stateAt; at != 0 && at < next.UnixMilli() {
		next = time.UnixMilli(at)
	}
	if e.origin.repeatAt != 0 && e.repeatAt(now).Before(next) {
		next = e.repeatAt(now)
	}
	if next.Before(now) {
		next = now
	}
	if !next.Equal(e.armed) {
		e.armed = next
		e.gw.Wheel.Schedule(&e.timer, next)
	}
}

// endIfErased ends the endpoint if its user was erased and its connection is gone.
func (e *endpoint) endIfErased() {
	if e.erased && e.bye == nil && !e.client.lostAt.IsZero() {
		e.end()
	}
}

// end closes the connection, cancels all registrations and stops the actor.
func (e *endpoint) end() {
	if e.ended {
		return
	}
	e.client.disconnect(CloseGoingAway)
	e.ended = true
	e.session.report()
	e.session.recount()
	e.gw.Wheel.Stop(&e.timer)
	e.gw.endpoints.forget(e)
	if e.mask != nil && e.mask.grant.FollowsDirectory() {
		e.gw.grantees.set(e, false)
	}
	e.registrar().cancel(e.watches.list)
	e.watches.list, e.queue = nil, trouter.Queue[*Update]{}
	e.count()
	e.done() // creates doneChan if it does not exist yet
	close(*e.doneChan.Load())
	e.mailbox.Stop()
}
