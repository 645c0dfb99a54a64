package peers

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
)

// inbound is how far a peer's envelopes have been handled. It outlives the
// peer's membership, so that a member that was falsely given up does not get
// anything handled twice.
type inbound struct {
	incarnation uint64

	mu   sync.Mutex // held through Receive
	done position
	late lateness
}

// position is an envelope's in all that a peer sends.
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
		b.byID = map[string]*inbound{} // members keep theirs: the roster holds it
	}
	in = &inbound{incarnation: m.Incarnation}
	b.byID[m.ID] = in
	return in
}

// receive takes an encoded envelope from anybody.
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
	n.out.acked(e.AckStream, e.Ack)
	if e.Gap {
		n.out.resendAll()
	}
	if e.Seq != 0 {
		p.accept(n, e, len(b))
	}
}

// refused counts and logs an envelope that is not listened to.
func (p *Peers) refused(from, reason string) {
	p.metrics.refuse(reason)
	p.warnings.Warn(from, "an envelope from another node was refused: "+refusals[reason])
}

// refusals are the reasons why an envelope is not listened to.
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

// admit finds the member that an envelope is from, or says why it is refused.
func (p *Peers) admit(e *messages.Envelope) (n *peer, reason string) {
	switch {
	case e.Cluster != p.config.Cluster:
		return nil, "cluster"
	case e.Protocol < Oldest:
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
		case !p.unknown.wait(p.done, r, topology.Member{ID: ratelog.Truncate(e.From), Incarnation: e.Incarnation}, p.config.Now()):
			return nil, "unknown"
		}
	}
}

// accept hands an envelope over if it is the next one. One that was handled
// before is acknowledged again; one that comes too early makes the peer send it
// again with what is missing before it.
func (p *Peers) accept(n *peer, e *messages.Envelope, size int) {
	was, now := n.in.take(e, func() {
		e.Sent = n.in.late.of(e.Sent, p.age())
		if e.Time != 0 && p.config.Clock.Heard(n.member.ID, int64(e.Time+e.Sent), e.Apart) {
			p.met()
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
			p.config.Node.Lost(n.member.ID) // the peer has given something up
		}
	}
}

// take handles an envelope if it is the next one, and returns how far the
// peer's envelopes had been handled before and are now.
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

// countItems counts the messages in an encoded envelope before anything is made
// of them: an empty one takes two bytes here and two hundred in memory.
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
		case 4, 5, 10: // routed, notifies, returned
			n++
		}
	}
	return n, true
}

const (
	// meetTime is how long the stream of a node is held up until this node
	// hears of it: two nodes do not hear of each other at the same moment.
	meetTime   = 3 * time.Second
	meetAgain  = time.Minute // after a wait in vain
	maxWaits   = 64          // streams that are held up at once
	maxUnknown = 1024        // that are remembered
)

// unknownPeers are nodes that send before they are known as members.
type unknownPeers struct {
	waiting atomic.Int32
	mu      sync.Mutex
	began   map[string]time.Time // since when a node is waited for
}

// wait holds up a stream until there is another roster than r. False: long
// enough, or the same node has been waited for in vain, or done is closed.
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

// left is how long a node is waited for: from its first envelope on, and again
// a minute later.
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

// lateness compares a peer's clock with this process's. How far apart the two are is
// not known, so an envelope is late by how much longer it took than the fastest
// one of the last 10 to 20 s in which there were any: clocks that drift apart, or
// stand still while a machine is suspended, are followed.
type lateness struct {
	began       int64 // of the present period; 0: nothing has come yet
	least, last int64 // ms, arrival less sending: of the fastest in the present period, and in the one before
}

const latenessPeriod = 10_000 // ms

// of is how many ms late an envelope is; 0 if its sender did not say when it
// was sent. Both times are ms since the start of a process, from 1.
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
