package clock

import "time"

// leadDecay is the inverse of the rate at which Latest falls back to Now when no clock is ahead any
// more: 5 ms a second. It is slow, so that nodes which notice this at different times still agree.
const leadDecay = 200

// lead is the last reading of another node's clock that was ahead of Latest.
type lead struct {
	at   time.Time // by this machine's monotonic clock
	time time.Time
}

// Latest returns the time of the node whose clock is furthest ahead, given this node's Now. Nodes that
// have heard each other agree on it within the latency of the network, even if their clocks differ
// by seconds. A clock that is further ahead than nodes tolerate is ignored.
func (c *Clock) Latest(now time.Time) time.Time {
	l := c.lead.Load()
	if l == nil {
		return now
	}
	passed := now.Sub(l.at)
	ahead := l.time.Add(passed - passed/leadDecay).Sub(now.Round(0))
	if ahead <= 0 || ahead > near {
		return now
	}
	return now.Add(ahead)
}

// follow raises Latest to the time that another node's clock shows. read is a reading of this
// machine's clock. It is called with mu held.
func (c *Clock) follow(shown, read time.Time) {
	now := read
	if r := c.reference.Load(); r.holding {
		now, _ = r.withoutJumps(read)
	}
	if shown.After(c.Latest(now).Round(0)) && shown.Sub(now.Round(0)) <= near {
		c.lead.Store(&lead{at: now, time: shown})
	}
}
