package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/messages"
)

// A request for a user who has moved to another node is retried after 0.1 s, 0.2 s and so on, up to 3.2 s.
const (
	maxRetries = 6
	firstRetry = 100 * time.Millisecond
)

// retryIn returns the delay before the next attempt, given the error and the number of retries so far.
func retryIn(err error, retries int) time.Duration {
	return max(messages.ErrorOf(err).RetryAfter, firstRetry<<retries)
}

// again schedules a retry of a refused call and reports whether it did. The client's own calls are retried whenever
// waiting can help; the caller's only if the user has moved. c.mu must be held.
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

// skipRefused requeues a watch request without the users who caused its refusal. It reports false if the node named
// none or all of the request's users. c.mu must be held.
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

// repeatAfter requeues the later calls that a retry of k would undo. They get new ids, so that answers already in
// flight are ignored.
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
