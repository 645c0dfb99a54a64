package run

import (
	"math/rand/v2"
	"time"
)

// The back-off of the Go SDK.
const (
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
	settled    = 10 * time.Second // a connection that lasted this long resets the back-off
)

// backoff returns the upper bound of the random wait after a number of attempts.
func backoff(attempts uint8) time.Duration { return min(minBackoff<<min(attempts, 10), maxBackoff) }

// retryLater ends the connection or attempt and schedules the next one; c.mu is held.
func (c *client) retryLater(next int32, retryAfter time.Duration) {
	now := time.Now()
	if c.stage >= watching {
		for left := settled - c.since(c.welcomedAt, now); c.attempts > 0 && backoff(c.attempts-1) >= left; {
			c.attempts--
		}
	}
	c.disconnect(backingOff)
	c.deferTarget(retryAfter, now)
	wait := c.chooseTarget(next, now) + rand.N(backoff(c.attempts)) // not seeded: it depends on the node
	c.attempts = min(c.attempts, 100) + 1
	c.run.wheel.Schedule(&c.timer, now.Add(wait))
}

// deferTarget records a Retry-After of the current target; c.mu is held.
func (c *client) deferTarget(retryAfter time.Duration, now time.Time) {
	if retryAfter <= 0 {
		return
	}
	for len(c.retryAt) <= int(c.target) {
		c.retryAt = append(c.retryAt, 0)
	}
	c.retryAt[c.target] = max(c.retryAt[c.target], c.run.moment(now.Add(retryAfter)))
}

// chooseTarget selects the first target from next on that has no Retry-After in force, or else
// the one whose Retry-After ends first. It returns the time until then; c.mu is held.
func (c *client) chooseTarget(next int32, now time.Time) time.Duration {
	remaining := func(target int32) time.Duration {
		if int(target) >= len(c.retryAt) {
			return 0
		}
		return max(-c.since(c.retryAt[target], now), 0)
	}
	c.target = next
	if c.virtual() {
		return remaining(next)
	}
	for range c.run.cfg.Targets {
		if next = c.run.nextTarget(next); remaining(next) < remaining(c.target) {
			c.target = next
		}
	}
	return remaining(c.target)
}
