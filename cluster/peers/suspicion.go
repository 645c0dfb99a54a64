package peers

import (
	"time"

	"rollcall/cluster/clock"
)

const (
	suspectAfter = 300 * time.Millisecond // without acknowledgement
	suspectFirst = cutFirst               // the same before the first one of a process: it may not know this member yet
	checkEvery   = 25 * time.Millisecond  // while something is not acknowledged
	stallAfter   = 100 * time.Millisecond // a look that comes later by this says that this process was stalled
)

// suspicion of a peer begins when it acknowledges nothing and ends with its next
// acknowledgement. An envelope without messages asks for one when nothing else is sent.
type suspicion struct {
	suspected bool
	since     time.Time           // of the suspicion
	asked     bool                // Answers wants an acknowledgement
	everAcked bool                // the process has acknowledged something
	waiting   bool                // the last check found unacknowledged messages
	pauses    clock.PauseDetector // gets a beat at each such check
	countFrom time.Time           // a wait before does not count: this process was stalled
	patience  patience
}

// roundTrip measures how far the peer is: the shortest time from an envelope to its
// acknowledgement on this connection.
type roundTrip struct {
	least time.Duration // 0: not known
	seq   uint64        // the envelope that is timed; 0: none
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

// suspect is called with mu held.
func (o *outbox) suspect() {
	if !o.suspicion.suspected {
		o.suspicion.suspected, o.suspicion.since = true, o.peers.config.Now()
		o.counts.suspicions++
		o.poke()
	}
}

// clearSuspicion notes an acknowledgement. Called with mu held.
func (o *outbox) clearSuspicion() {
	o.suspicion.everAcked, o.suspicion.asked = true, false
	if o.suspicion.suspected {
		o.suspicion.suspected = false
		o.poke()
	}
}

// checkSilence suspects a peer that has acknowledged nothing for too long, and reports
// whether the node must be told. Called with mu held.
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
		timeout := s.patience.timeout(now) + 2*o.rtt.least // a lost packet is sent again only after that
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

// report tells the node whether the peer is suspected. Called with mu held, which it
// releases.
func (o *outbox) report() bool {
	o.reported = o.suspicion.suspected
	o.suspicion.waiting = false
	suspected := o.reported
	o.mu.Unlock()
	o.peers.config.Node.Suspect(o.to.ID, suspected)
	return true
}

// needsProbe reports whether an envelope without messages is needed to hear from the
// peer: one that is new, suspected or asked. Called with mu held.
func (o *outbox) needsProbe() bool {
	return len(o.unacked) == 0 && (o.suspicion.suspected || o.suspicion.asked || !o.suspicion.everAcked)
}

// Answers reports whether the connection to a member is open, and the member is not suspected or has
// been for less than grace. It also asks the member for an acknowledgement, so that later calls
// notice a silence even without other traffic.
func (p *Peers) Answers(id string, grace time.Duration) bool {
	o, err := p.outbox(id)
	if err != nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	s := &o.suspicion
	s.asked = true
	o.poke()
	return o.state == connected && s.everAcked && (!s.suspected || p.config.Now().Sub(s.since) < grace)
}

const (
	// maxPatience is the longest silence of a busy peer that causes no suspicion.
	maxPatience = 2 * time.Second
	// patienceFactor is the ratio of a peer's timeout to its slowest recent acknowledgement.
	patienceFactor = 4
	// patienceMemory is the time in which a slow answer is forgotten.
	patienceMemory = 10 * time.Second
)

// patience keeps a busy peer from being taken for a failed one. Standing in for a peer costs both
// nodes more work, so a false suspicion under load would cause the next one.
type patience struct {
	slowest time.Duration
	at      time.Time // of the slowest answer
}

// note records how long an acknowledgement took. A wait beyond maxPatience says that this process
// was stopped, and nothing about the peer.
func (p *patience) note(waited time.Duration, now time.Time) {
	if waited <= maxPatience && waited > p.recent(now) {
		p.slowest, p.at = waited, now
	}
}

// recent returns the slowest answer, faded by its age.
func (p *patience) recent(now time.Time) time.Duration {
	left := max(0, 1-now.Sub(p.at).Seconds()/patienceMemory.Seconds())
	return time.Duration(float64(p.slowest) * left)
}

// timeout returns how long the peer may be silent.
func (p *patience) timeout(now time.Time) time.Duration {
	return min(max(suspectAfter, patienceFactor*p.recent(now)), maxPatience)
}
