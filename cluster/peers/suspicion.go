package peers

import (
	"time"

	"rollcall/cluster/clock"
)

const (
	suspectAfter = 300 * time.Millisecond // shortest time without an acknowledgement after which a peer is suspected
	suspectFirst = cutFirst               // the timeout until a process first acknowledges; longer, since it may not know this member yet
	checkEvery   = 25 * time.Millisecond  // interval between checks while an envelope is unacknowledged
	stallAfter   = 100 * time.Millisecond // a check that is later than this means that this process was paused
)

// suspicion tracks whether a peer is suspected of having failed. A peer is suspected from the moment an acknowledgement
// is overdue until the next one arrives. If there is no other traffic, an empty envelope is sent to provoke an
// acknowledgement.
type suspicion struct {
	suspected bool
	since     time.Time           // when the suspicion began
	ended     time.Time           // when the last one ended
	asked     bool                // a probe is wanted, to see whether the peer responds
	everAcked bool                // the peer's process has acknowledged at least one envelope
	waiting   bool                // the last check found unacknowledged messages
	pauses    clock.PauseDetector // detects whether this process was paused between two checks
	countFrom time.Time           // silence before this time is ignored: nothing was pending, or this process was paused
	patience  patience
}

// roundTrip measures the shortest time from sending an envelope to its acknowledgement on the current connection.
type roundTrip struct {
	least time.Duration // 0 until the first measurement
	seq   uint64        // the sequence number of the envelope being timed; 0 if there is none
	at    time.Time
}

func (t *roundTrip) begin(seq uint64, now time.Time) {
	if t.seq == 0 {
		t.seq, t.at = seq, now
	}
}

func (t *roundTrip) end(seq uint64, now time.Time) {
	if t.seq == 0 || seq < t.seq {
		return
	}
	if took := now.Sub(t.at); t.least == 0 || took < t.least {
		t.least = took
	}
	t.seq = 0
}

// suspect marks the peer as suspected. o.mu must be held.
func (o *outbox) suspect() {
	if !o.suspicion.suspected {
		o.suspicion.suspected, o.suspicion.since = true, o.peers.config.Now()
		o.counts.suspicions++
		o.route.check()
		o.poke()
	}
}

// clearSuspicion records an acknowledgement. o.mu must be held.
func (o *outbox) clearSuspicion() {
	o.suspicion.everAcked, o.suspicion.asked = true, false
	if o.suspicion.suspected {
		o.suspicion.suspected = false
		o.suspicion.ended = o.peers.config.Now()
		o.poke()
	}
}

// suspectedWithin reports whether the peer has been suspected at some time in the last d.
func (o *outbox) suspectedWithin(d time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.suspicion.suspected || o.peers.config.Now().Sub(o.suspicion.ended) < d
}

// checkSilence suspects a peer that was silent too long. It returns true if the peer's state has changed since it was
// last reported to Node.Suspect. o.mu must be held.
func (o *outbox) checkSilence(now time.Time) (news bool) {
	s := &o.suspicion
	switch {
	case s.suspected:
	case !o.hasUndelivered():
		s.waiting = false
	default:
		uptime := now.Sub(o.peers.started)
		if !s.waiting || s.pauses.Check(uptime) {
			s.countFrom = now
		}
		s.waiting = true
		s.pauses.Beat(uptime)
		timeout := s.patience.timeout(now) + 2*o.rtt.least // allow two round trips for TCP to resend a lost packet
		if !s.everAcked {
			timeout = suspectFirst
		}
		from := o.stalledSince
		if s.countFrom.After(from) {
			from = s.countFrom
		}
		if now.Sub(from) >= timeout {
			o.suspect()
		} else {
			o.arm(now.Add(checkEvery))
		}
	}
	return s.suspected != o.reported
}

// report calls Node.Suspect with the peer's current state. o.mu must be held, and is released.
func (o *outbox) report() bool {
	o.reported = o.suspicion.suspected
	o.suspicion.waiting = false
	suspected := o.reported
	o.mu.Unlock()
	o.peers.config.Node.Suspect(o.to.ID, suspected)
	return true
}

// needsProbe reports whether to send an empty envelope to get an acknowledgement, because the peer is new or suspected,
// or probe was called. o.mu must be held.
func (o *outbox) needsProbe() bool {
	return len(o.unacked) == 0 && (o.suspicion.suspected || o.suspicion.asked || !o.suspicion.everAcked)
}

// probe makes the outbox notice the peer's silence even without other traffic.
func (o *outbox) probe() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.suspicion.asked = true
	o.poke()
}

// works reports whether the peer is connected and not suspected.
func (o *outbox) works() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state == connected && !o.suspicion.suspected
}

// Answers reports whether a member is connected and responsive. A suspicion that is younger than grace is ignored. It
// also has the member probed, so that later calls notice its silence even without other traffic.
func (p *Peers) Answers(id string, grace time.Duration) bool {
	o, err := p.outbox(id)
	if err != nil {
		return false
	}
	o.probe()
	o.mu.Lock()
	defer o.mu.Unlock()
	s := &o.suspicion
	return o.state == connected && s.everAcked && (!s.suspected || p.config.Now().Sub(s.since) < grace)
}

// SuspectedFor returns for how long a member has been suspected, or 0 if it acknowledges envelopes.
func (p *Peers) SuspectedFor(id string) time.Duration {
	o, err := p.outbox(id)
	if err != nil {
		return 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.suspicion.suspected {
		return 0
	}
	return p.config.Now().Sub(o.suspicion.since)
}

const (
	// maxPatience is the longest time that a busy peer may be silent before it is suspected.
	maxPatience = 2 * time.Second
	// patienceFactor is the ratio of a peer's timeout to its slowest recent acknowledgement.
	patienceFactor = 4
	// patienceMemory is the time over which a slow acknowledgement is gradually forgotten.
	patienceMemory = 10 * time.Second
)

// patience lengthens the timeout for a busy peer, so that it is not mistaken for a failed one. Taking over a suspected
// peer's shards adds work on both nodes, so one false suspicion under load would cause the next.
type patience struct {
	slowest time.Duration
	at      time.Time // when the slowest acknowledgement arrived
}

// note records how long an acknowledgement took. A wait above maxPatience is ignored, because it means that this
// process was paused.
func (p *patience) note(waited time.Duration, now time.Time) {
	if waited <= maxPatience && waited > p.recent(now) {
		p.slowest, p.at = waited, now
	}
}

// recent returns the slowest acknowledgement time, reduced linearly with its age.
func (p *patience) recent(now time.Time) time.Duration {
	left := max(0, 1-now.Sub(p.at).Seconds()/patienceMemory.Seconds())
	return time.Duration(float64(p.slowest) * left)
}

// timeout returns how long the peer may be silent.
func (p *patience) timeout(now time.Time) time.Duration {
	return min(max(suspectAfter, patienceFactor*p.recent(now)), maxPatience)
}
