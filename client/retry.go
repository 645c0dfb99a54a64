package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/messages"
)

// A caller's request about a user that has moved is sent again after 0.1, 0.2 .. 3.2 s.
const (
	maxRetries = 6
	firstRetry = 100 * time.Millisecond
)

// retryIn is the wait after a refusal, when the request was sent again so often.
func retryIn(err error, retries int) time.Duration {
	return max(messages.ErrorOf(err).RetryAfter, firstRetry<<retries)
}

// again puts off a refused call, and reports whether it has: one of this package's own whenever
// waiting helps, a caller's when the user has moved; c.mu is held.
func (c *Client) again(k *call, err error, now time.Time) bool {
	if err == nil {
		return false
	}
	wait := messages.ErrorOf(err).RetryAfter
	switch {
	case k.link && wait <= 0:
		c.cfg.Log.Warn("a request of the client itself was refused", "error", err)
		return false
	case k.link:
		k.holds = k.frame.GetWatch() != nil && wait <= maxBackoff
	case errors.Is(err, messages.ErrMoved) && k.retries < maxRetries:
		wait, k.holds = retryIn(err, k.retries), true
		k.retries++
	default:
		return false
	}
	k.sent, k.after = false, now.Add(wait)
	if k.holds {
		c.repeatAfter(k)
	}
	return true
}

// skipRefused makes a watch due again without the users who caused its refusal. It reports false if the
// node has named none of its users, or all of them; c.mu is held.
func (c *Client) skipRefused(k *call, a answer) bool {
	rest := slices.DeleteFunc(slices.Clone(k.wish), func(u string) bool { return slices.Contains(a.users, u) })
	if len(rest) == 0 || len(rest) == len(k.wish) {
		return false
	}
	c.forget(a.users)
	k.skipped = errors.Join(k.skipped, fmt.Errorf("not watched: %s: %w", someUsers(a.users), a.err))
	k.wish, k.frame.GetWatch().Add, k.sent = rest, rest, false
	c.repeatAfter(k)
	return true
}

// repeatAfter makes the later calls due again that k would undo. They get new numbers, so that
// answers which are under way are ignored.
func (c *Client) repeatAfter(k *call) {
	for _, later := range c.calls[slices.Index(c.calls, k)+1:] {
		if k.overlaps(later) {
			c.number(later)
			later.sent, later.answer = false, nil
		}
	}
}

// overlaps reports whether k and a later call may change the same thing: the list, or one user's
// source of one kind. A bye ends the list and the device's session.
func (k *call) overlaps(later *call) bool {
	if later.frame.GetBye() != nil {
		return k.tellsDevice() || k.frame.GetWatch() != nil
	}
	if p := k.frame.GetPublish(); p != nil {
		return p.Source == later.frame.GetPublish().GetSource() && (k.user == later.user || k.user == "" || later.user == "")
	}
	return k.frame.GetWatch() != nil && later.frame.GetWatch() != nil
}
