package run

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/load/measure"
	"rollcall/load/population"
	"rollcall/load/socket"
	"rollcall/trouter"
	"rollcall/wheel"
)

// stage is how far a device has come.
type stage uint8

const (
	absent     stage = iota // not logged in, or logged out
	backingOff              // waits until it may try again
	dialling                // waits for a connector, or for the handshake
	helloSent               // has said hello
	watching                // knows the node; waits for what it watches
	ready
)

// slowness is how a device fails to keep up.
type slowness uint8

const (
	prompt  slowness = iota
	silent           // reads, does not acknowledge any more once it is ready
	stopped          // stops reading once it is ready
)

// moment is a time, as the distance from the run's beginning: there may be
// millions of devices, and a time.Time takes three times as much.
type moment time.Duration

// transport is a device's connection: a WebSocket, an event stream or a virtual
// endpoint. Its methods do not block and are called with the device's mu held. An
// error ends the connection, or is an answer.
type transport interface {
	// watch asks for all that the device watches.
	watch()
	// publish sends what the device's user shows now.
	publish(s population.State)
	// ack says that all batches up to seq have arrived.
	ack(seq uint64)
	// active says that somebody uses the device.
	active()
	// bye says goodbye.
	bye()
	// lose is a lost network: nothing more is read, and the node learns nothing until
	// close.
	lose()
	// close ends it without a word.
	close()
}

// client is one device with at most one connection. All of a run are in one
// block of memory.
type client struct {
	run   *Run
	index int32       // in People.Devices
	user  int32       //
	timer wheel.Timer // while away: of the next try; while connected: of an acknowledgement

	// Watchers of the user read these without mu.
	bystanderFrom atomic.Int64  // a moment: publishes due from then on count for measure.Bystanders; 0: none do
	onlineVersion atomic.Uint64 // an Offline above this version is false; 0: the user may be offline
	shownOffline  atomic.Bool   // counted in measure.FalseOffline

	mu            sync.Mutex
	transport     transport // nil while there is none
	lostTransport transport // the one that was lost with the network, until that is back
	rx            trouter.Receiver
	session       string
	attemptAt     moment // when it was to connect
	lostAt        moment
	onlineAt      moment // from when on the scenario gives it a network, so that its user waits for changes
	welcomedAt    moment // of this connection's welcome
	lastAck       moment
	at            uint32   // of its versions in run.versions; never changed
	snapshotsLeft int32    // snapshots to come
	target        int32    // of the connection, or of the next try
	retryAt       []moment // by target: the end of its Retry-After; nil until a node has sent one
	displacedBy   int16    // number of the fault, from 1, from which it is not back yet; 0: none
	attempts      uint8
	stage         stage
	slow          slowness // not changed once the run has begun
	state         population.State
	wasReady      bool // it was ready before
	arriving      bool // it is one of those on their way that Run.arriving bounds
	plannedLoss   bool // the connection was last lost by the scenario's will
	publishSent   bool // the user's publish under way was sent
	watchRetry    bool // the watch list is about to be sent again on this connection
	newSession    bool // its session is a new one, which has not been ready yet
	reconnected   bool // it has given up a connection, or an attempt
	known         bool // the nodes may keep a session or a list of it
}

// device is what the device is.
func (c *client) device() population.Device { return c.run.cfg.People.Devices[c.index] }

// publishes is true for the user's device that publishes.
func (c *client) publishes() bool { return c.device().Kind == population.Desktop }

// virtual is true for a device that needs no socket.
func (c *client) virtual() bool { return c.run.cfg.People.Virtual[c.user] }

// list is whom it watches, rising.
func (c *client) list() []int32 { return c.run.cfg.People.Watches[c.user] }

// versions are those that it has, by place in list, each with seenBit; c.mu
// is held.
func (c *client) versions() []uint64 { return c.run.versions[c.at:][:len(c.list())] }

// seenBit of what a device has says that it came in this session. No version has
// it.
const seenBit = 1 << 63

// indexOf is where a user is in the device's list.
func (c *client) indexOf(user int32) (int, bool) { return slices.BinarySearch(c.list(), user) }

// Fire is the timer's: somebody else does what is due, of wheel.Target.
func (c *client) Fire(*wheel.Timer, time.Time) {
	c.mu.Lock()
	wanted := c.stage == backingOff
	if wanted {
		c.stage = dialling
		c.closeLost()
	}
	c.mu.Unlock()
	if wanted {
		c.run.dials <- c // has room for all
		return
	}
	select {
	case c.run.acks <- c:
	default: // it is in there
	}
}

// login connects the device for the first time, with what its user shows.
// False: it is there already.
func (c *client) login(due time.Time, s population.State) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stage != absent {
		return false
	}
	c.arriving = c.run.arriving != nil
	c.stage, c.attemptAt, c.state, c.plannedLoss = dialling, c.run.moment(due), s, false
	c.onlineAt, c.known = c.attemptAt, true
	c.run.waiting.Add(1)
	c.run.dials <- c // has room for all
	return true
}

// hasArrived lets the next device come; c.mu is held.
func (c *client) hasArrived() {
	if c.arriving {
		c.arriving = false
		<-c.run.arriving
	}
}

// logout leaves for good.
func (c *client) logout() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != nil {
		c.transport.bye()
	}
	if c.stage != absent && !c.wasReady {
		c.run.waiting.Add(-1)
	}
	c.excuse()
	c.disconnect(absent)
	c.session, c.wasReady, c.publishSent = "", false, false
	c.hasArrived()
	for c.publishes() { // nobody will answer for it
		was, next, ok := c.run.ledger.Refused(c.user)
		if ok {
			c.run.closed.failed(c.user, was)
		}
		if next == nil {
			break
		}
		c.run.recorder.Add(measure.Unsent, 1)
	}
}

// leave is logout at the end of a run: nothing is said.
func (c *client) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(absent)
}

// drop loses the network; the next attempt is at a given moment.
func (c *client) drop(again time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport == nil {
		return
	}
	c.excuse()
	c.noteLoss(time.Now(), again)
	c.onlineAt = c.run.moment(again)
	c.transport.lose()
	c.lostTransport, c.transport = c.transport, nil
	c.disconnect(backingOff)
	c.plannedLoss, c.attemptAt, c.attempts = true, c.run.moment(again), 0
	c.run.wheel.Schedule(&c.timer, again)
}

// noteLoss notes the loss of a connection, before disconnect, and when the next is tried.
// One that was not ready yet was an attempt: how long that takes goes on; c.mu is
// held.
func (c *client) noteLoss(now, again time.Time) {
	if c.stage == ready {
		c.plannedLoss, c.lostAt, c.attemptAt = false, c.run.moment(now), c.run.moment(again)
	}
}

// disconnect closes the connection, if there is one; c.mu is held.
func (c *client) disconnect(to stage) {
	if c.stage == ready {
		c.run.connected.Add(-1)
	}
	c.stage, c.reconnected = to, c.reconnected || to == backingOff
	if c.transport != nil {
		c.transport.close()
		c.transport = nil
	}
	c.run.wheel.Stop(&c.timer)
	if to == absent {
		c.closeLost()
	}
}

// closeLost closes the connection that was lost with the network; c.mu is held.
func (c *client) closeLost() {
	if c.lostTransport != nil {
		c.lostTransport.close()
		c.lostTransport = nil
	}
}

// dialTime bounds a handshake, and the wait for the welcome, as in the Go SDK.
const dialTime = 15 * time.Second

// dial makes a connection and says hello.
func (c *client) dial(ctx context.Context) {
	if c.virtual() {
		c.attach(ctx)
		return
	}
	r := c.run
	token, err := r.cfg.Identity.Token(ctx, c.user)
	if err == nil && r.usesEvents(c.index) {
		c.mu.Lock()
		aim := c.target
		c.mu.Unlock()
		c.stream(ctx, token, aim)
		return
	}
	var conn *socket.Conn
	if err == nil {
		c.mu.Lock()
		aim := c.target
		c.mu.Unlock()
		dialling, cancel := context.WithTimeout(ctx, dialTime)
		conn, err = socket.Dial(dialling, r.target(aim), r.source(c.index))
		cancel()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failed(err)
		return
	}
	if c.stage != dialling || ctx.Err() != nil {
		_ = conn.Close() // no longer wanted
		return
	}
	w := &socketTransport{client: c, conn: conn, from: r.target(c.target), unwelcomed: time.AfterFunc(dialTime, conn.Silence)}
	c.transport, c.stage = w, helloSent
	w.hello(token)
	r.wg.Go(w.read)
}

// endpoint tells a user's devices apart.
func (c *client) endpoint() string { return endpoints[c.device().Kind] }

var endpoints = [...]string{
	population.Desktop: "load-Desktop", population.Web: "load-Web", population.Mobile: "load-Mobile",
}

// failed counts an attempt and waits for the next; c.mu is held.
func (c *client) failed(err error) {
	if c.run.ctx.Err() != nil || c.stage == absent {
		return
	}
	c.run.recorder.Deny(measure.FailedConnects, code(err))
	next := c.target
	if !c.virtual() {
		next = c.run.nextTarget(c.target)
	}
	c.retryLater(next, retryAfter(err))
}

// connectionEnded handles an end that the device did not want; c.mu is held.
func (c *client) connectionEnded(l transport, code string, told time.Duration) {
	if c.transport != l || c.run.ctx.Err() != nil {
		return // we did, and know
	}
	if Phase(c.run.phase.Load()) == Leaving {
		c.disconnect(absent)
		return
	}
	now := time.Now()
	c.run.recorder.Deny(measure.Disconnected, code)
	if c.run.conflict.found(c, code) {
		return
	}
	c.noteLoss(now, now)
	next := c.target
	if !c.virtual() {
		next = c.run.otherTarget(c.target, c.index)
	}
	c.retryLater(next, told)
}

// redirect follows a node's request to connect to another node; c.mu is held.
func (c *client) redirect(h *redirection) {
	now, delay := time.Now(), h.delay
	if c.since(c.welcomedAt, now) < settled {
		delay += time.Duration(rand.Int64N(int64(minBackoff)))
	}
	c.run.recorder.Add(measure.Moves, 1)
	c.noteLoss(now, now.Add(delay))
	c.disconnect(backingOff)
	c.target = h.target
	c.run.wheel.Schedule(&c.timer, now.Add(delay))
}
