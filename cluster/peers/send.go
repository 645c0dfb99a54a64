package peers

import (
	"time"

	"rollcall/limit"
	"rollcall/messages"
)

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
