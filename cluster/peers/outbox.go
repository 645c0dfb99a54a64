package peers

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/peers/internal/link"
	"rollcall/cluster/topology"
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
