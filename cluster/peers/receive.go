package peers

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/messages"
)

// inbound records how far a peer's envelopes have been handled. It outlives the peer's membership, so that no envelope
// is handled twice if the peer was wrongly declared dead and returns.
type inbound struct {
	incarnation uint64

	mu   sync.Mutex // held during Node.Receive, to keep the envelopes in order
	done position
	late lateness
}

// position identifies an envelope among all that one peer process sends.
type position struct{ stream, seq uint64 }

type inbounds struct {
	mu   sync.Mutex
	byID map[string]*inbound
}

const maxInbounds = 4096

func (b *inbounds) of(m topology.Member) *inbound {
	b.mu.Lock()
	defer b.mu.Unlock()
	in := b.byID[m.ID]
	if in != nil && in.incarnation == m.Incarnation {
		return in
	}
	if b.byID == nil || len(b.byID) >= maxInbounds {
		// Forgetting all entries is safe, because the roster has its own pointers to those of the current members.
		b.byID = map[string]*inbound{}
	}
	in = &inbound{incarnation: m.Incarnation}
	b.byID[m.ID] = in
	return in
}

// receive handles an encoded envelope from a sender that is not verified yet.
func (p *Peers) receive(b []byte) {
	e, reason := decode(b)
	if reason != "" {
		p.refused("unknown", reason)
		return
	}
	n, reason := p.admit(e)
	if reason != "" {
		p.refused(e.From, reason)
		return
	}
	p.metrics.envelopes.Inc()
	p.metrics.received.Add(float64(len(e.Routed) + len(e.Returned) + len(e.Notifies)))
	p.metrics.receivedBytes.Add(float64(len(b)))
	n.out.acked(e.AckStream, e.Ack)
	if e.Gap {
		n.out.resendAll()
	}
	if e.Seq != 0 {
		p.accept(n, e, len(b))
	}
}

// refused counts and logs a refused envelope.
func (p *Peers) refused(from, reason string) {
	p.metrics.refuse(reason)
	p.warnings.Warn(from, "an envelope from another node was refused: "+refusals[reason])
}

// refusals maps the reasons for refusing an envelope, which are metric labels, to their log texts.
var refusals = map[string]string{
	"size":     "it is larger than 4 MiB",
	"decode":   "it cannot be read",
	"items":    "it holds more than 16,384 messages",
	"cluster":  "it is for another cluster",
	"protocol": "its protocol version is too old, upgrade that node",
	"self":     "it carries this node's own id: was a data directory copied?",
	"stale":    "it is from a process that has been replaced",
	"unknown":  "its sender is not a member",
}

func decode(b []byte) (e *messages.Envelope, reason string) {
	if len(b) > maxEnvelope {
		return nil, "size"
	}
	items, ok := countItems(b)
	if !ok {
		return nil, "decode"
	}
	if items > maxItems {
		return nil, "items"
	}
	e = &messages.Envelope{}
	if err := e.UnmarshalVT(b); err != nil {
		return nil, "decode"
	}
	return e, ""
}

// admit returns the member that sent an envelope, or the reason for refusing the envelope.
func (p *Peers) admit(e *messages.Envelope) (n *peer, reason string) {
	switch {
	case e.Cluster != p.config.Cluster:
		return nil, "cluster"
	case e.Protocol < topology.OldestProtocol:
		return nil, "protocol"
	case e.From == p.config.Self.ID:
		return nil, "self"
	}
	for {
		r := p.roster.Load()
		n := r.byID[e.From]
		switch {
		case n != nil && n.member.Incarnation == e.Incarnation:
			return n, ""
		case n != nil && n.member.Incarnation > e.Incarnation:
			return nil, "stale"
		case !p.unknown.wait(p.done, r, topology.Member{ID: logging.Truncate(e.From), Incarnation: e.Incarnation}, p.config.Now()):
			return nil, "unknown"
		}
	}
}

// accept passes an envelope to the node if it is the next in sequence. A duplicate is acknowledged again. An envelope
// that arrives too early makes the peer resend all unacknowledged envelopes.
func (p *Peers) accept(n *peer, e *messages.Envelope, size int) {
	was, now := n.in.take(e, func() {
		e.Sent = n.in.late.of(e.Sent, p.age()) // from here on, the field holds by how much the envelope is late
		if e.Time != 0 && p.config.Clock.Heard(n.member.ID, int64(e.Time+e.Sent), e.Apart) {
			p.met()
		}
		if e.Lead != 0 {
			// The envelope's delay is not added. It is an estimate, and two nodes would raise each other's lead by its error.
			p.config.Clock.Reach(time.UnixMilli(int64(e.Time) + int64(e.Lead)))
		}
		if p.waitedOutAFault(n, e.Sent) {
			releaseWatchers(e)
		}
		p.config.Node.Receive(n.member.ID, e)
	})
	switch {
	case now.stream == e.Stream && now.seq < e.Seq, now.stream < e.Stream:
		p.metrics.early.Inc()
		n.out.reportGap()
	case now == was:
		p.metrics.duplicates.Inc()
		n.out.received(now, size, true)
	default:
		n.out.received(now, size, false)
		if was.stream != 0 && was.stream != now.stream {
			p.config.Node.Lost(n.member.ID) // a new stream means that the peer has discarded envelopes
		}
	}
}

// waitedOutAFault reports whether another node may have served a peer's users since it sent an envelope that is late by so
// many milliseconds. The peer was then no member, or was silent for longer than a busy one is.
func (p *Peers) waitedOutAFault(n *peer, lateMS uint64) bool {
	late := time.Duration(lateMS) * time.Millisecond
	return lateMS > p.age()-n.since || late >= maxPatience && n.out.suspectedWithin(late)
}

// releaseWatchers replaces the states of an envelope by requests to register again. The watchers would otherwise be shown
// each old state before the present one.
func releaseWatchers(e *messages.Envelope) {
	for i, m := range e.Notifies {
		e.Notifies[i] = &messages.Notify{Publisher: m.Publisher, Endpoints: m.Endpoints, Released: true}
	}
}

// take calls handle if e is the next envelope in sequence. It returns the old and the new value of in.done.
func (in *inbound) take(e *messages.Envelope, handle func()) (was, now position) {
	in.mu.Lock()
	defer in.mu.Unlock()
	was = in.done
	next := position{e.Stream, 1}
	if e.Stream == was.stream {
		next.seq = was.seq + 1
	}
	if e.Stream >= was.stream && e.Seq == next.seq {
		in.done = next
		handle()
	}
	return was, in.done
}

// countItems counts the messages in an encoded envelope without decoding them. That guards against exhausting memory:
// an empty message takes two bytes on the wire, but two hundred once decoded.
func countItems(b []byte) (n int, ok bool) {
	for len(b) > 0 {
		field, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return n, false
		}
		b = b[size:]
		if size = protowire.ConsumeFieldValue(field, kind, b); size < 0 {
			return n, false
		}
		b = b[size:]
		switch field {
		case 4, 5, 10: // the field numbers of routed, notifies and returned
			n++
		}
	}
	return n, true
}

const (
	// meetTime is how long an envelope from an unknown node waits for gossip to report that node. Two nodes do not
	// learn of each other at the same moment.
	meetTime   = 3 * time.Second
	meetAgain  = time.Minute // a node that stayed unknown is waited for again after this long
	maxWaits   = 64          // limit of connections that wait at the same time
	maxUnknown = 1024        // limit of unknown nodes that are remembered
)

// unknownPeers tracks the nodes that send envelopes before they are known as members.
type unknownPeers struct {
	waiting atomic.Int32
	mu      sync.Mutex
	began   map[string]time.Time // by process name: when the wait for the node began
}

// wait blocks until the member list r is replaced by a newer one, and reports whether it was. It gives up once the
// unknown node m has been waited for during meetTime, if too many connections are waiting, or when done is closed.
func (s *unknownPeers) wait(done <-chan struct{}, r *roster, m topology.Member, now time.Time) bool {
	left := s.left(m.Name(), now)
	if left <= 0 {
		return false
	}
	if s.waiting.Add(1) > maxWaits {
		s.waiting.Add(-1)
		return false
	}
	defer s.waiting.Add(-1)
	t := time.NewTimer(left)
	defer t.Stop()
	select {
	case <-r.changed:
		return true
	case <-t.C:
		return false
	case <-done:
		return false
	}
}

// left returns how much longer to wait for a node. Its first envelope starts the wait, which restarts after meetAgain.
func (s *unknownPeers) left(name string, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	began, ok := s.began[name]
	if !ok || now.Sub(began) >= meetAgain {
		if len(s.began) >= maxUnknown {
			clear(s.began)
		}
		if s.began == nil {
			s.began = map[string]time.Time{}
		}
		s.began[name] = now
		return meetTime
	}
	return meetTime - now.Sub(began)
}

// lateness estimates how late a peer's envelopes are. The offset between the two nodes' clocks is unknown, so each
// envelope's travel time is compared with the shortest recent one. Recent means within the last two periods
// (latenessPeriod) that had traffic, so the estimate also adapts to clock drift and to suspended machines.
type lateness struct {
	began       int64 // start of the current period; 0 before the first envelope
	least, last int64 // smallest arrival time minus send time, in ms, in the current and in the previous period
}

const latenessPeriod = 10_000 // in milliseconds

// of returns by how many milliseconds an envelope was slower than the fastest recent one, or 0 if it has no send time.
// sent is the sender's uptime (Peers.age) when it sent the envelope, and now is this node's uptime.
func (l *lateness) of(sent, now uint64) uint64 {
	if sent == 0 {
		return 0
	}
	took := int64(now - sent)
	switch {
	case l.began == 0:
		l.began, l.least, l.last = int64(now), took, took
	case int64(now)-l.began >= latenessPeriod:
		l.began, l.least, l.last = int64(now), took, l.least
	case took < l.least:
		l.least = took
	}
	return uint64(took - min(took, l.least, l.last))
}
