package peers

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/peers/internal/link"
	"rollcall/cluster/topology"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/wheel"
)

// Errors of Send, Return and Notify.
var (
	ErrNoPeer     = errors.New("peers: no member with this id")
	ErrOverloaded = messages.ErrOverloaded // the queue for the peer is full
	ErrTooLarge   = messages.ErrTooLarge
	ErrClosed     = messages.ErrClosing
)

const (
	maxQueued       = 10_000              // messages that wait for one peer
	maxStates       = 100_000             // the same of states: two seconds of a login storm
	maxQueuedBytes  = 32 << 20            // of both
	maxUnacked      = 64                  // envelopes without acknowledgement
	maxUnackedBytes = 4 << 20             // of them
	envelopeBytes   = 1<<20 - headerBytes // of messages in an envelope, before one more that may be larger
	headerBytes     = 1 << 10             // of its header, at most
	envelopeItems   = 4096                // messages and states in an envelope
	maxItemBytes    = 3 << 20             // of one message
	maxEnvelope     = 4 << 20             // that is read, encoded
	maxItems        = 16 << 10            // that are read in an envelope
)

// maxBuffered is a full window and one more envelope, with room for their framing.
const maxBuffered = maxUnackedBytes + maxEnvelope + 1<<20

// routedSize and notifySize are never below the encoded size.
func routedSize(r *messages.Routed) int {
	return 96 + len(r.Actor) + len(r.Type) + len(r.Body) + len(r.ReplyNode) + len(r.Owner)
}

func notifySize(n *messages.Notify) int {
	return 96 + len(n.Publisher.GetTenant()) + len(n.Publisher.GetMri()) + len(n.State) + len(n.Trace) + 5*len(n.Endpoints)
}

type state uint8

const (
	disconnected state = iota
	connecting
	connected
)

var stateNames = [...]string{disconnected: "disconnected", connecting: "connecting", connected: "connected"}

const (
	ackDelay    = 5 * time.Millisecond // an acknowledgement waits this long for an envelope to ride on
	ackEvery    = 8                    // envelopes, after which it does not wait
	ackBytes    = 512 << 10            // the same in bytes
	cutAfter    = 5 * time.Second      // without acknowledgement: the connection is made anew
	cutFirst    = 2 * time.Second      // the same before the first one of a connection: the peer may not have known this member
	giveUpAfter = 15 * time.Second     // without acknowledgement: what was sent is given up
	helloEvery  = 10 * time.Second     // while connecting
	retryMin    = 100 * time.Millisecond
	retryMax    = 2 * time.Second
)

// outbox holds what one process of a peer has not acknowledged, and what waits
// behind it. One goroutine, that of run, encodes and sends.
type outbox struct {
	peers *Peers
	to    topology.Member
	link  *link.Link // nil: frames go by the wire of Peers

	wake chan struct{}
	done chan struct{}
	met  atomic.Bool // the process has been connected to, with a certificate where one is asked for

	mu       sync.Mutex
	closed   bool
	state    state
	routed   []*messages.Routed
	returned []*messages.Routed
	states   notifies
	bytes    int // of routed and returned

	stream, seq  uint64
	unacked      []frame   // sent and not acknowledged, oldest first
	unackedBytes int       // of their encoded form
	filled       int       // 1 while an envelope has left the queues and is not in flight yet
	unsent       int       // index in unacked of the first that this connection has not carried
	stalledSince time.Time // since then nothing was acknowledged or could be sent
	quietSince   time.Time // the same, or since the connection was made
	retryAt      time.Time
	helloAt      time.Time
	failures     int  // connections since the last acknowledgement
	hasAcked     bool // this connection has brought one

	suspicion suspicion
	rtt       roundTrip
	reported  bool // the node was told of the suspicion; of run's goroutine, then of close's caller

	ackDue ackDue
	timer  wheel.Timer
	armed  time.Time // the moment of timer; zero: not armed
	gapAt  time.Time // when the peer was told last that something is missing
	counts counts

	batch messages.Envelope // scratch of the goroutine
}

// frame is an envelope that is kept until it is acknowledged.
type frame struct {
	seq   uint64
	items int
	frame *messages.Frame
}

// ackDue is the acknowledgement that the peer has not got yet.
type ackDue struct {
	gap       bool
	upTo      position
	envelopes int
	bytes     int
	at        time.Time // when it is sent without an envelope to ride on
}

// counts has messages and states, not envelopes.
type counts struct{ sent, shed, coalesced, lost, suspicions uint64 }

func newOutbox(p *Peers, to topology.Member) *outbox {
	now := p.config.Now()
	o := &outbox{
		peers: p, to: to, wake: make(chan struct{}, 1), done: make(chan struct{}),
		stream: p.streams.Add(1), stalledSince: now, retryAt: now,
	}
	o.timer.Target = o
	o.suspicion.pauses.Limit = checkEvery + stallAfter
	if p.transport != nil && to.Protocol >= linkProtocol {
		o.link = p.transport.newLink(o)
	}
	return o
}

// put queues a message; back says that the peer sent it here and gets it back.
func (o *outbox) put(r *messages.Routed, back bool) error {
	size := routedSize(r)
	if size > maxItemBytes {
		return ErrTooLarge
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return ErrNoPeer
	}
	if len(o.routed)+len(o.returned) >= maxQueued || o.queuedBytes()+size > maxQueuedBytes {
		o.counts.shed++
		return ErrOverloaded
	}
	if o.state != connected && !o.hasUndelivered() {
		o.stalledSince = o.peers.config.Now()
	}
	if back {
		o.returned = append(o.returned, r)
	} else {
		o.routed = append(o.routed, r)
	}
	o.bytes += size
	o.poke()
	return nil
}

func (o *outbox) notify(n *messages.Notify) error {
	size := notifySize(n)
	if size > maxItemBytes {
		return ErrTooLarge
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return ErrNoPeer
	}
	room := o.states.count < maxStates && o.queuedBytes()+size <= maxQueuedBytes
	replaced, ok := o.states.add(n, size, room)
	o.counts.coalesced += uint64(replaced)
	if !ok {
		o.counts.shed++
		return ErrOverloaded
	}
	o.poke()
	return nil
}

func (o *outbox) queuedBytes() int { return o.bytes + o.states.bytes }

func (o *outbox) queued() int { return len(o.routed) + len(o.returned) + o.states.count }

// received notes that the peer's envelopes were handled up to a position; again asks for an
// acknowledgement at once, since the peer seems to have missed the last.
func (o *outbox) received(upTo position, size int, again bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	a := &o.ackDue
	if upTo.stream < a.upTo.stream || upTo.stream == a.upTo.stream && upTo.seq < a.upTo.seq {
		return
	}
	a.upTo = upTo
	a.envelopes++
	a.bytes += size
	now := o.peers.config.Now()
	if a.at.IsZero() {
		a.at = now.Add(ackDelay)
		o.arm(a.at)
	}
	if again || a.envelopes >= ackEvery || a.bytes >= ackBytes {
		a.at = now
		o.poke()
	}
}

// gapEvery is how often a peer is told that something is missing.
const gapEvery = 100 * time.Millisecond

// reportGap tells the peer that an envelope came too early: one before it was
// refused, since the peer was no member yet.
func (o *outbox) reportGap() {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.peers.config.Now()
	if o.closed || now.Before(o.gapAt.Add(gapEvery)) {
		return
	}
	o.gapAt = now
	o.ackDue.gap, o.ackDue.at = true, now
	o.poke()
}

// resendAll sends everything that is not acknowledged once more.
func (o *outbox) resendAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unsent = 0
	o.poke()
}

// acked takes an acknowledgement of everything in a stream up to seq.
func (o *outbox) acked(stream, seq uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if stream != o.stream || seq > o.seq {
		return
	}
	n := 0
	for n < len(o.unacked) && o.unacked[n].seq <= seq {
		o.unackedBytes -= len(o.unacked[n].frame.Envelope)
		n++
	}
	if n == 0 {
		return
	}
	o.unacked = dropFront(o.unacked, n)
	o.unsent = max(o.unsent-n, 0)
	now := o.peers.config.Now()
	o.rtt.end(seq, now)
	if o.hasAcked && !o.suspicion.suspected { // the wait for a suspect says nothing about its load
		o.suspicion.patience.note(now.Sub(o.stalledSince)-o.rtt.least, now)
	}
	o.stalledSince, o.quietSince, o.failures, o.hasAcked = now, now, 0, true
	if o.clearSuspicion(); o.queued() > 0 {
		o.poke()
	}
}

// opened says that a connection to the peer exists; everything that was not
// acknowledged goes over it again, and the peer gets the acknowledgement that is due.
func (o *outbox) opened() {
	o.reset()
	if !o.met.Swap(true) {
		o.peers.met()
	}
}

// ackTimeout is how long the connection may bring no acknowledgement. Called with
// mu held.
func (o *outbox) ackTimeout() time.Duration {
	if o.hasAcked {
		return cutAfter
	}
	return cutFirst
}

func (o *outbox) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state, o.unsent, o.hasAcked, o.rtt = connected, 0, false, roundTrip{}
	o.quietSince = o.peers.config.Now()
	if o.ackDue.upTo.stream != 0 {
		o.ackDue.at = o.quietSince // the last acknowledgement may have been lost
	}
	o.poke()
}

// broken says that the connection is gone.
func (o *outbox) broken() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == disconnected {
		return
	}
	now := o.peers.config.Now()
	if o.state == connected && len(o.unacked) == 0 {
		o.stalledSince = now
	}
	if o.state == connected && o.suspicion.everAcked {
		o.suspect()
	}
	wait := min(retryMin<<min(o.failures, 8), retryMax)
	o.failures++
	o.state, o.unsent = disconnected, 0
	o.retryAt = now.Add(wheel.Jitter(wait, uint64(now.UnixNano())^o.stream))
	o.poke()
}

// close ends the outbox and returns what was queued and may go elsewhere.
func (o *outbox) close() []*messages.Routed {
	o.mu.Lock()
	o.closed = true
	queued := o.routed
	o.counts.lost += uint64(len(o.returned) + o.inFlight())
	o.routed, o.returned, o.states, o.unacked, o.bytes = nil, nil, notifies{}, nil, 0
	o.poke()
	o.mu.Unlock()
	<-o.done
	if o.link != nil {
		o.link.Close()
	}
	o.peers.config.Wheel.Stop(&o.timer)
	return queued
}

func (o *outbox) inFlight() (n int) {
	for i := range o.unacked {
		n += o.unacked[i].items
	}
	return n
}

func (o *outbox) poke() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// arm makes the timer wake the goroutine at a moment or before.
func (o *outbox) arm(at time.Time) {
	if o.armed.IsZero() || at.Before(o.armed) {
		o.armed = at
		o.peers.config.Wheel.Schedule(&o.timer, at)
	}
}

// Fire is called by the wheel.
func (o *outbox) Fire(*wheel.Timer, time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.armed = time.Time{}
	o.poke()
}

func (o *outbox) status() Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Status{
		ID: o.to.ID, State: stateNames[o.state], Queued: o.queued(), QueuedBytes: o.queuedBytes(),
		InFlight: len(o.unacked) + o.filled, Sent: o.counts.sent, Shed: o.counts.shed,
		Coalesced: o.counts.coalesced, Lost: o.counts.lost,
		Suspected: o.suspicion.suspected, Suspicions: o.counts.suspicions,
	}
}

// run sends until the outbox is closed.
func (o *outbox) run() {
	defer close(o.done)
	defer o.peers.panics.All("the way to another node")
	for range o.wake {
		for o.step() {
		}
		if o.ended() {
			return
		}
	}
}

// deliver gives a frame to the connection, and starts one if there is none. It never blocks.
func (o *outbox) deliver(f *messages.Frame) {
	if o.link != nil {
		o.link.Deliver(f.Envelope)
		return
	}
	o.peers.wire.deliver(o.to.Addr, f)
}

// cut ends the connection.
func (o *outbox) cut() {
	if o.link != nil {
		o.link.Cut()
		return
	}
	o.peers.wire.cut(o.to.Addr)
}

func (o *outbox) ended() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// step does the next thing there is to do and says whether there may be more.
func (o *outbox) step() bool {
	now := o.peers.config.Now()
	o.mu.Lock()
	switch {
	case o.closed:
		o.mu.Unlock()
		return false
	case o.checkSilence(now):
		return o.report()
	case o.hasUndelivered() && !now.Before(o.stalledSince.Add(giveUpAfter)):
		return o.giveUp(now)
	case o.state == connected:
		return o.sendNext(now)
	}
	if at := o.callAt(); now.Before(at) {
		o.arm(at)
		o.armGiveUp()
		o.mu.Unlock()
		return false
	}
	o.state, o.helloAt = connecting, now.Add(helloEvery)
	o.mu.Unlock()
	o.deliver(o.headerOnly())
	return true
}

// callAt is when a peer without connection is called next.
func (o *outbox) callAt() time.Time {
	if o.state == connecting {
		return o.helloAt
	}
	return o.retryAt
}

// hasUndelivered says whether anything would be lost by giving up.
func (o *outbox) hasUndelivered() bool {
	return len(o.unacked) > 0 || o.state != connected && len(o.routed)+len(o.returned) > 0
}

func (o *outbox) armGiveUp() {
	if o.hasUndelivered() {
		o.arm(o.stalledSince.Add(giveUpAfter))
	}
}

// giveUp gives up what the peer has not acknowledged, and what waits behind it
// except for states: these are still true. Called with mu held.
func (o *outbox) giveUp(now time.Time) bool {
	lost := o.inFlight()
	if o.state != connected {
		lost += len(o.routed) + len(o.returned)
		o.routed, o.returned, o.bytes = nil, nil, 0
	}
	if lost == 0 { // a question whether it is there can wait
		o.stalledSince = now
		o.mu.Unlock()
		return true
	}
	o.counts.lost += uint64(lost)
	o.unacked, o.unackedBytes, o.unsent = nil, 0, 0
	o.stream, o.seq = o.peers.streams.Add(1), 0
	o.stalledSince = now
	cut := o.state == connected
	o.mu.Unlock()
	o.peers.warnings.Warn(o.to.ID, "a peer acknowledges nothing, what was sent to it is given up", "messages", lost)
	if cut {
		o.cut()
	}
	o.peers.config.Node.Lost(o.to.ID)
	return true
}

// sendNext sends over an open connection. Called with mu held.
func (o *outbox) sendNext(now time.Time) bool {
	if len(o.unacked) > 0 && !now.Before(o.quietSince.Add(o.ackTimeout())) {
		o.quietSince = now
		o.mu.Unlock()
		o.peers.warnings.Warn(o.to.ID, "a peer acknowledges nothing, the connection is made anew")
		o.cut()
		return true
	}
	if o.unsent < len(o.unacked) {
		f := o.unacked[o.unsent].frame
		o.unsent++
		o.mu.Unlock()
		o.deliver(f)
		return true
	}
	if len(o.unacked) < maxUnacked && o.unackedBytes < maxUnackedBytes && (o.queued() > 0 || o.needsProbe()) {
		o.fill()
		o.filled = 1
		o.mu.Unlock()
		o.pack()
		return true
	}
	if at := o.ackDue.at; !at.IsZero() && !now.Before(at) {
		o.mu.Unlock()
		o.deliver(o.headerOnly())
		return true
	}
	if !o.ackDue.at.IsZero() {
		o.arm(o.ackDue.at)
	}
	if len(o.unacked) > 0 {
		o.arm(o.quietSince.Add(o.ackTimeout()))
		o.armGiveUp()
	}
	o.mu.Unlock()
	return false
}

// fill takes the next envelope's messages from the queues. Each of the three
// gets a third of the room, then what the others leave. Called with mu held.
func (o *outbox) fill() {
	e := &o.batch
	items, size := envelopeItems, envelopeBytes
	for pass := range 2 {
		share := func(n int) int { return n / (3 - 2*pass) }
		b := &e.Returned
		for _, from := range []*[]*messages.Routed{&o.returned, &o.routed} {
			n, used := fitting(*from, share(items), share(size))
			*b = append(*b, (*from)[:n]...)
			*from = dropFront(*from, n)
			o.bytes -= used
			items, size = items-n, size-used
			b = &e.Routed
		}
		var used int
		before := len(e.Notifies)
		if share(size) > 0 {
			e.Notifies, used = o.states.take(e.Notifies, share(items), share(size))
		}
		items, size = items-len(e.Notifies)+before, size-used
	}
}

// fitting is how many of the first messages fit; at least one.
func fitting(q []*messages.Routed, items, bytes int) (n, size int) {
	page := limit.Page{Room: bytes}
	for n < len(q) && n < items && bytes > 0 && page.Take(routedSize(q[n])) {
		n++
	}
	return n, page.Used
}

// pack encodes the batch and adds it to the unacknowledged ones; sendNext sends it.
func (o *outbox) pack() {
	e := &o.batch
	items := len(e.Routed) + len(e.Returned) + len(e.Notifies)
	o.mu.Lock()
	o.writeHeader(e)
	o.seq++
	e.Seq, e.Stream, e.Sent = o.seq, o.stream, o.peers.age()
	e.Time = uint64(max(o.peers.config.Now().UnixMilli(), 0))
	e.Apart = o.peers.config.Clock.Offset().Milliseconds()
	o.mu.Unlock()
	f := frame{seq: e.Seq, items: items, frame: o.encode(e)}
	clear(e.Routed)
	clear(e.Returned)
	clear(e.Notifies)
	e.Routed, e.Returned, e.Notifies = e.Routed[:0], e.Returned[:0], e.Notifies[:0]
	o.mu.Lock()
	defer o.mu.Unlock()
	o.filled = 0
	if o.closed {
		o.counts.lost += uint64(items)
		return
	}
	now := o.peers.config.Now()
	if len(o.unacked) == 0 {
		o.stalledSince, o.quietSince = now, now
	}
	o.rtt.begin(f.seq, now)
	o.unacked = append(o.unacked, f)
	o.unackedBytes += len(f.frame.Envelope)
	o.counts.sent += uint64(items)
}

// headerOnly is an envelope without messages: it carries an acknowledgement, or makes
// the first contact. It has no number and is never sent again.
func (o *outbox) headerOnly() *messages.Frame {
	var e messages.Envelope
	o.headed(&e)
	return o.encode(&e)
}

func (o *outbox) headed(e *messages.Envelope) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writeHeader(e)
}

// writeHeader fills in the header, with the acknowledgement that is due. Called
// with mu held.
func (o *outbox) writeHeader(e *messages.Envelope) {
	c := &o.peers.config
	e.Protocol, e.Cluster = Protocol, c.Cluster
	e.From, e.Incarnation = c.Self.ID, c.Self.Incarnation
	e.Epoch, e.Table = c.Node.Header()
	e.Ack, e.AckStream = o.ackDue.upTo.seq, o.ackDue.upTo.stream
	e.Gap = o.ackDue.gap
	o.ackDue.envelopes, o.ackDue.bytes, o.ackDue.at, o.ackDue.gap = 0, 0, time.Time{}, false
}

// encode gives an envelope the form of the wire. Messages in it are encoded already;
// if it cannot be done all the same, its header goes alone, so that what follows is
// not waited for in vain.
func (o *outbox) encode(e *messages.Envelope) *messages.Frame {
	b, err := e.MarshalVT()
	if err != nil {
		o.peers.warnings.Warn(o.to.ID, "messages for a peer could not be encoded, they are given up", "error", err)
		e.Routed, e.Returned, e.Notifies = nil, nil, nil
		b, _ = e.MarshalVT() // numbers and two names
	}
	return &messages.Frame{Envelope: b}
}
