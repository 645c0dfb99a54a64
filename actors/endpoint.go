package actors

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
	"rollcall/wheel"
)

const (
	// EndpointGrace is how long an endpoint waits for its client to come back.
	EndpointGrace = 60 * time.Second
	// PingEvery is what clients are told: they hear of the node at least as often.
	PingEvery = 25 * time.Second
)

// endpoint owns what one client watches and has not acknowledged. It runs on the gateway
// that holds the connection and outlives the connection by a grace. It keeps the actor's
// life and the queue of updates; its parts own the rest.
type endpoint struct {
	sys     *System
	key     EndpointKey
	number  uint32
	ended   bool
	leaving bool // the node goes away: no connection is taken any more
	erased  bool // the user was erased: the endpoint does not outlive its connection

	overflowed   atomic.Bool  // updates did not fit into the mailbox
	disconnected atomic.Bool  // there is no connection, and none is taken any more
	signedOut    atomic.Bool  // the bye is on its way to the owner
	connected    atomic.Bool  // client.conn is set
	openedAt     atomic.Int64 // a copy of client.openedAt for other goroutines

	mailbox     *cluster.Mailbox
	doneChan    atomic.Pointer[chan struct{}] // made for who waits, closed when the endpoint has ended
	viewer      *messages.User                // shared by all registrations
	secret      secret                        // in its URL
	resumeToken secret                        // zero: no session can be resumed
	postedAck   uint64                        // the highest in this session that came to its URL

	bye *bye // waits for earlier requests; nil: the client has not said it

	client  connection
	session deviceSession
	watches endpointWatches

	limits  *trouter.Limits
	queue   trouter.Queue[*Update]
	counted counted
	due     int64     // of the first update that the coming write has; 0: none, or it has waited for the client
	armed   time.Time // for when the timer is; zero: it has fired
	timer   wheel.Timer
}

// Messages of an endpoint to itself.
type (
	listAnswer struct {
		watch   *watch // nil: the list as it was when the client connected
		session secret
		answer  *messages.Subscribed
		err     error
	}
	publishAnswer struct {
		epoch  uint32
		id     uint64
		touch  bool // of a sign of activity
		answer *messages.Published
		err    error
	}
	endpointTick struct{}

	// registrationLost says that a publisher has lost its list of endpoints.
	registrationLost struct{ publisher presence.UserID }
)

func newEndpoint(s *System, k EndpointKey, number uint32) *endpoint {
	e := &endpoint{sys: s, key: k, number: number, secret: newSecret()}
	e.limits = e.limitsFor(false)
	e.viewer = &messages.User{Tenant: e.key.User.Tenant[:], Mri: k.User.MRI}
	e.client.endpoint, e.session.endpoint, e.watches.endpoint = e, e, e
	return e
}

// address is where the endpoint is reached; its organisation is its tenant's.
func (e *endpoint) address() trouter.Address {
	org := e.sys.policies.Of(e.key.User.Tenant).Org
	if org == "" {
		org = DefaultOrg
	}
	return trouter.Address{
		Org: org, Tenant: e.key.User.Tenant.String(), Node: e.sys.node.ID, Endpoint: e.secret.String(),
	}
}

// done is closed when the endpoint is over.
func (e *endpoint) done() <-chan struct{} {
	made := make(chan struct{})
	if e.doneChan.CompareAndSwap(nil, &made) {
		return made
	}
	return *e.doneChan.Load()
}

// DefaultOrg is the organisation in endpoint URLs of tenants that have none.
const DefaultOrg = "default"

func (e *endpoint) start(m *cluster.Mailbox) {
	e.mailbox = m
	m.SetHooks(e)
	e.timer.Target = e
}

// Fire is called by the wheel.
func (e *endpoint) Fire(*wheel.Timer, time.Time) { e.mailbox.PostOwn(endpointTick{}) }

// Shortcut takes the updates. A burst of them ends in one flush.
func (e *endpoint) Shortcut(msg any) bool {
	u, ok := msg.(*Update)
	if ok && !e.ended {
		e.onUpdate(u)
	}
	return ok
}

// Receive dispatches the other messages.
func (e *endpoint) Receive(ctx actor.Context) {
	if e.ended {
		return
	}
	switch m := ctx.Message().(type) {
	case ack:
		e.onAck(m)
	case *publish:
		e.session.onPublish(m)
	case publishAnswer:
		e.session.onPublishAnswer(m)
	case publishDone:
		e.session.onPublishDone(m)
	case *watch:
		e.watches.onWatch(m)
	case listAnswer:
		e.watches.onList(m)
	case activity:
		e.session.onActivity(m)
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
	case registrationTurn:
		e.watches.onRegistrationTurn()
	case *shardsLost:
		e.watches.onShardsLost(m)
	case silence:
		e.client.onSilence(m)
	case sleep:
		e.client.onSleep(m)
	case sessionEnded:
		e.session.onEnded()
	case supersededElsewhere:
		e.onSuperseded(m)
	case *listRetry:
		e.watches.onListRetry(m)
	case dropQueue:
		e.onShed(m)
	case connectionMove:
		e.onGoingAway(m)
	case *actor.Stopping:
		e.end() // only after a panic: else it is over already
	}
	if e.bye != nil && !e.ended && !e.session.queue.busy && e.watches.changes == nil {
		e.signOut()
	}
}

func (e *endpoint) onUpdate(u *Update) {
	i, ok := e.watches.find(u.of)
	if !ok {
		e.watches.onUnwanted(u.Publisher)
		return
	}
	w := &e.watches.list[i]
	if w.version() == 0 {
		e.watches.wave.answered()
	}
	if u.Version <= w.version() {
		e.sys.metrics.stale.Inc()
		return
	}
	w.setVersion(u.Version)
	if e.due == 0 {
		e.due = u.due
	}
	e.queue.Put(trouter.Item[*Update]{
		Publisher: u.of.number, Version: uint64(u.Version), Size: u.size(), Value: u,
	}, e.arrival(u), e.limits)
}

// arrival spares a reading of the clock for each watcher of a change.
func (e *endpoint) arrival(u *Update) time.Time {
	if u.arrived.IsZero() {
		return e.sys.now()
	}
	return u.arrived
}

func (e *endpoint) onShed(m dropQueue) {
	if e.queue.Len() > 0 && e.queue.Bytes() >= m.bytes {
		e.queue.Shed()
	}
}

// Drained ends a turn: what the burst has led to is put in order, and written as
// soon as nothing more urgent is waiting on this processor.
func (e *endpoint) Drained() {
	if e.endIfErased(); e.ended {
		return
	}
	if e.overflowed.Load() && e.overflowed.Swap(false) || e.queue.NeedsResync() && e.caughtUp() {
		e.watches.resync(e.sys.now())
	}
	e.watches.askNext()
	e.count()
	if e.client.conn != nil && (e.client.unwritten || e.queue.Len() > 0 && e.queue.InFlight() < e.limits.Window) {
		e.mailbox.Flush()
		return
	}
	e.due = 0
	e.arm(e.sys.now())
}

// Flushed sends what has collected since the connection was last written to, in
// one write.
func (e *endpoint) Flushed() {
	if e.ended {
		return
	}
	now := e.sys.now()
	if e.client.conn != nil {
		for b, ok := e.queue.Next(now, e.limits); ok; b, ok = e.queue.Next(now, e.limits) {
			e.sys.metrics.batches.Inc()
			e.sys.metrics.deliveries.Add(float64(len(b.Items)))
			e.send(b)
			if e.due != 0 {
				e.sys.metrics.delivered.Observe(float64(max(now.UnixNano()-e.due, 0)) / 1e9) // by two nodes' clocks
				e.due = 0
			}
		}
		e.client.conn.Flush()
		e.client.unwritten = false
	}
	e.due = 0
	e.count()
	e.arm(now)
}

// counted is this endpoint's share of the gauges.
type counted struct{ queued, inFlight int32 }

func (e *endpoint) count() {
	is := counted{int32(e.queue.Len()), int32(e.queue.InFlight())}
	if d := is.queued - e.counted.queued; d != 0 {
		e.sys.metrics.queued.Add(float64(d))
	}
	if d := is.inFlight - e.counted.inFlight; d != 0 {
		e.sys.metrics.inFlight.Add(float64(d))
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

// sendAgain repeats batches without the states that a newer one has overtaken:
// the newer one may be that the viewer must not see the user any more.
func (e *endpoint) sendAgain(batches []trouter.Batch[*Update]) {
	for _, b := range batches {
		e.sys.metrics.resends.Inc()
		b.Items = slices.DeleteFunc(slices.Clone(b.Items), func(it trouter.Item[*Update]) bool {
			i, ok := e.watches.find(it.Value.of)
			return !ok || e.watches.list[i].version() != it.Value.Version
		})
		e.send(b)
	}
}

// onAck takes an acknowledgement. One that is posted to the endpoint's URL names no session, and may be a late one
// of the session before: it ends no connection, and a resume checks it.
func (e *endpoint) onAck(m ack) {
	if !e.client.isCurrent(m.epoch) {
		return
	}
	now := e.sys.now()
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
	received := make([]int64, 0, 128) // collected first: the waits for memory overlap until a metric is touched
	for i := range batches {
		for _, it := range batches[i].Items {
			received = append(received, it.Value.received)
		}
	}
	e.sys.metrics.acks.Add(float64(len(received)))
	for _, at := range received {
		if at > 0 {
			e.sys.metrics.acknowledged.Observe(float64(now.UnixNano()-at) / 1e9)
		}
	}
}
