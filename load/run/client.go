package run

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/client/connstate"
	"rollcall/internal/wheel"
	"rollcall/load/measure"
	"rollcall/load/scenario"
	"rollcall/load/socket"
)

// stage is the state of a device's connection.
type stage uint8

const (
	absent     stage = iota // not logged in, or kept away by the scenario
	backingOff              // waiting to retry
	dialling                // waiting for a connector goroutine, or for the handshake
	helloSent               // waiting for the welcome
	watching                // welcomed; waiting for the snapshots of the watched users
	ready
)

// slowness is the way in which a device simulates a slow consumer.
type slowness uint8

const (
	prompt  slowness = iota
	silent           // keeps reading, but stops acknowledging once it is ready
	stopped          // stops reading once it is ready
)

// moment is a point in time, stored as the offset from the start of the run. It takes a third of the memory of a
// time.Time, which matters with millions of devices.
type moment time.Duration

// transport is a device's connection: a WebSocket, an event stream or a virtual endpoint. Its methods do not block and
// are called with the device's mu held. They return no errors: a failure closes the connection or arrives as a
// response.
type transport interface {
	// watch sends the device's whole watch list.
	watch()
	// publish sends the user's current state.
	publish(s scenario.State)
	// ack acknowledges all batches up to seq.
	ack(seq uint64)
	// active reports user input on the device.
	active()
	// bye signs the device out.
	bye()
	// lose simulates a network outage: the device stops reading, and the node notices nothing until close.
	lose()
	// close closes the connection without signing out.
	close()
}

// client is one simulated device, with at most one connection. All clients of a run are stored in one slice.
type client struct {
	run   *Run
	index int32       // index into People.Devices
	user  int32       //
	timer wheel.Timer // schedules the next connection attempt or, while connected, the next acknowledgement

	// The devices that watch this user read these fields without holding mu.
	bystanderFrom atomic.Int64  // the moment from which publishes count for measure.Bystanders; 0 if not a bystander
	onlineVersion atomic.Uint64 // showing this user as Offline in a later version is an error; 0 if the user may be offline
	shownOffline  atomic.Bool   // this user was already counted in measure.FalseOffline

	at uint32 // offset of this device's entries in run.versions; constant

	mu            sync.Mutex
	transport     transport // nil while disconnected
	lostTransport transport // the connection cut by a simulated outage; closed when the outage ends
	page          *Page     // nil unless the device is an open page
	phone         *phone    // nil unless the device is a phone that publishes
	session       connstate.Session
	place         *connstate.PlaceSeeker // nil until the device has dialled a WebSocket
	attemptAt     moment                 // when the current connection attempt was due
	lostAt        moment
	onlineAt      moment // when the scenario last gave the device a network; delivery waits count from then
	welcomedAt    moment // when the current connection was welcomed
	usedAt        moment // when the user last gave input or chose a state
	lastAck       moment
	snapshotsLeft int32     // snapshots still expected
	target        int32     // index of the node of the current connection or the next attempt
	retryAt       *[]moment // when each target's Retry-After ends; nil until a node has sent one
	displacedBy   int16     // 1-based number of the fault that the device has not recovered from, or 0
	backoff       connstate.Backoff
	stage         stage
	slow          slowness // constant once the run has begun
	state         scenario.State
	wasReady      bool // has been ready at least once
	arriving      bool // holds a slot in Run.arriving
	plannedLoss   bool // the scenario caused the last loss of the connection
	publishSent   bool // the user's pending publish has been sent at least once
	inputOwed     bool // no node has confirmed the last input
	watchRetry    bool // a resend of the watch list is scheduled on this connection
	newSession    bool // the session is new and has not been ready yet
	reconnected   bool // has lost a connection or failed an attempt at least once
	known         bool // the nodes may still store a session or watch list of this device
}

func (c *client) device() scenario.Device { return c.run.cfg.People.Devices[c.index] }

// publishes reports whether this is the one device that publishes its user's changes.
func (c *client) publishes() bool { return c.index == c.run.cfg.People.First[c.user] }

// virtual reports whether the device is a virtual endpoint, which needs no socket.
func (c *client) virtual() bool { return c.run.cfg.People.Virtual[c.user] }

// speaksJSON reports whether the device's socket imitates the TypeScript SDK.
func (c *client) speaksJSON() bool {
	return c.page != nil || float64(uint32(c.index)*2246822519) < c.run.cfg.Scenario.Clients.JSON*(1<<32) // a hash, as in usesEvents
}

// quiet reports whether nobody looks at the device. Only a prompt socket can say so, and a phone would be in the background.
func (c *client) quiet() bool {
	cfg := &c.run.cfg
	chosen := float64(uint32(c.index)*3266489917) < cfg.Scenario.Clients.Quiet*(1<<32) // a hash, as in usesEvents
	return chosen && c.slow == prompt && c.phone == nil && !c.virtual() && !cfg.usesEvents(c.index)
}

// deliveries returns the histogram of the changes that reach the device.
func (c *client) deliveries() measure.Latency {
	if c.quiet() {
		return measure.Held
	}
	return measure.Received
}

// list returns the users that the device watches, in ascending order.
func (c *client) list() []int32 { return c.run.cfg.People.Watches[c.user] }

// versions returns the latest version received for each user in list, combined with seenBit. c.mu must be held.
func (c *client) versions() []uint64 { return c.run.versions[c.at:][:len(c.list())] }

// seenBit is set in an entry of client.versions once the current session has delivered that user. Real versions never
// have this bit.
const seenBit = 1 << 63

// Fire implements wheel.Target. It must not block, so it queues the due connection attempt or acknowledgement for a
// worker.
func (c *client) Fire(*wheel.Timer, time.Time) {
	c.mu.Lock()
	wanted := c.stage == backingOff
	if wanted {
		c.stage = dialling
		c.closeLost()
	}
	c.mu.Unlock()
	if wanted {
		c.run.dials <- c // never blocks: the channel has room for every device
		return
	}
	select {
	case c.run.acks <- c:
	default: // the queue is full, so the device is in it already
	}
}

// login starts the device's first connection, with s as its user's state. It returns false if the device is already
// logged in.
func (c *client) login(due time.Time, s scenario.State) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stage != absent {
		return false
	}
	c.arriving = c.run.arriving != nil
	c.stage, c.attemptAt, c.state, c.plannedLoss = dialling, c.run.moment(due), s, false
	c.onlineAt, c.usedAt, c.known = c.attemptAt, c.attemptAt, true
	c.run.waiting.Add(1)
	c.run.dials <- c // never blocks: the channel has room for every device
	return true
}

// hasArrived releases the device's slot in Run.arriving, so that the next one can log in. c.mu must be held.
func (c *client) hasArrived() {
	if c.arriving {
		c.arriving = false
		<-c.run.arriving
	}
}

// logout signs the device out and does not reconnect.
func (c *client) logout() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != nil {
		c.transport.bye()
	}
	c.depart()
}

// vanish simulates a network outage that lasts beyond the end of the test.
func (c *client) vanish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	lost := c.transport
	if lost == nil {
		return
	}
	lost.lose()
	c.transport = nil
	c.depart()
	c.lostTransport = lost
}

// depart makes the device absent, so that nobody expects anything of it or of its state. c.mu must be held.
func (c *client) depart() {
	if c.stage != absent && !c.wasReady {
		c.run.waiting.Add(-1)
	}
	if c.publishes() || c.phone != nil {
		c.run.ledger.Doubt(c.user, c.source())
	}
	c.excuse()
	c.excuseMember(time.Now().Add(forever))
	c.disconnect(absent)
	c.session.ID, c.wasReady, c.publishSent = "", false, false
	c.hasArrived()
	for c.publishes() { // drop the user's pending publishes, which will get no response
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

// forever is longer than any test.
const forever = 1000 * time.Hour

// leave closes the connection at the end of a run, without signing out.
func (c *client) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(absent)
}

// drop simulates a network outage that lasts until the given time.
func (c *client) drop(again time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport == nil {
		return
	}
	c.excuse()
	c.excuseMember(again)
	c.noteLoss(time.Now(), again)
	c.onlineAt = c.run.moment(again)
	c.transport.lose()
	c.lostTransport, c.transport = c.transport, nil
	c.disconnect(backingOff)
	c.plannedLoss, c.attemptAt, c.backoff = true, c.run.moment(again), 0
	c.run.wheel.Schedule(&c.timer, again)
}

// noteLoss records when a ready connection was lost and when the next attempt is due. If the connection was not ready
// yet, the times of the earlier attempt are kept. Call it before disconnect, with c.mu held.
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
	for _, m := range c.members() {
		m.Disconnect(time.Now())
	}
	c.repeatFarewell() // on the next connection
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

// dialTime is the timeout for the handshake and for the welcome.
const dialTime = connstate.StepTimeout

// dial opens a connection and sends the hello.
func (c *client) dial(ctx context.Context) {
	if c.virtual() {
		dialVirtual(ctx, c)
		return
	}
	r := c.run
	token, err := r.cfg.Identity.Token(ctx, c.user)
	if err == nil && r.cfg.usesEvents(c.index) {
		c.mu.Lock()
		aim := c.target
		c.mu.Unlock()
		dialEvents(ctx, c, token, aim)
		return
	}
	var conn *socket.Conn
	if err == nil {
		c.mu.Lock()
		to := r.router.target(c.target).At(c.nextPlace())
		c.mu.Unlock()
		dialling, cancel := context.WithTimeout(ctx, dialTime)
		dial := socket.Dial
		if c.speaksJSON() {
			dial = socket.DialJSON
		}
		conn, err = dial(dialling, to, r.router.source(c.index))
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
	w := &socketTransport{client: c, conn: conn, json: c.speaksJSON(), from: r.router.target(c.target), unwelcomed: time.AfterFunc(dialTime, conn.Silence)}
	c.transport, c.stage = w, helloSent
	w.hello(token)
	r.wg.Go(w.read)
}

// endpoint returns the endpoint ID, which distinguishes the devices of one user.
func (c *client) endpoint() string { return endpoints[c.device().Kind] }

var endpoints = [...]string{
	scenario.Desktop: "load-Desktop", scenario.Web: "load-Web", scenario.Mobile: "load-Mobile",
}

// failed counts a failed connection attempt and schedules the next one. c.mu must be held.
func (c *client) failed(err error) {
	if c.run.ctx.Err() != nil || c.stage == absent {
		return
	}
	c.run.recorder.Deny(measure.FailedConnects, code(err))
	next := c.target
	if !c.virtual() {
		next = c.run.router.nextTarget(c.target)
	}
	if retryAfter(err) == 0 {
		// No node has asked the device to stay away.
		c.backoff.Outage()
	}
	c.retryLater(next, retryAfter(err))
}

// connectionEnded handles an unexpected end of the connection. c.mu must be held.
func (c *client) connectionEnded(l transport, code string, told time.Duration) {
	if c.transport != l || c.run.ctx.Err() != nil {
		return // the load tester closed this connection itself
	}
	if Phase(c.run.phase.Load()) == Leaving {
		c.disconnect(absent)
		return
	}
	now := time.Now()
	c.run.recorder.Deny(measure.Disconnected, code)
	if c.run.conflict.handleClose(c, code) {
		return
	}
	c.noteLoss(now, now)
	next := c.target
	if !c.virtual() {
		next = c.run.router.otherTarget(c.target, c.index)
	}
	c.retryLater(next, told)
}

// redirect follows a node's request to connect to another node; c.mu is held.
func (c *client) redirect(h *redirection) {
	now := time.Now()
	c.reduceBackoff(now)
	delay := c.backoff.WaitToMove(h.delay, rand.N)
	c.run.recorder.Add(measure.Moves, 1)
	c.noteLoss(now, now.Add(delay))
	c.disconnect(backingOff)
	c.target = h.target
	c.run.wheel.Schedule(&c.timer, now.Add(delay))
}
