package peers

import "time"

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
