package clock

import "time"

// jitter is how far a reading may be ahead of Latest merely because envelopes take different times.
const jitter = 20 * time.Millisecond

// Covers reports whether Latest is known not to be behind the time that a node has used, even one that has left. That
// needs a reading of its clock that is at most maxAge old. The node may follow another's clock, so none may be ahead.
func (c *Clock) Covers(peer string, maxAge time.Duration) (covered bool) {
	now := c.Now()
	latest := c.Latest(now).Round(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, readings := range [...]map[string]peerClock{c.peers, c.former} {
		for id, s := range readings {
			age := now.Sub(s.at)
			if age <= rememberTime && s.time.Add(age).Sub(latest) > jitter {
				return false
			}
			covered = covered || id == peer && age <= maxAge
		}
	}
	return covered
}
