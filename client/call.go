package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/client/connstate"
	"rollcall/messages"
)

// maxCalls is the maximum number of requests that may wait for an answer.
const maxCalls = 256

// call is a request that has not been answered yet. Unanswered calls are resent in their original order on each new
// connection.
type call struct {
	id    uint64 // 0 if no answer is wanted
	frame *messages.ClientFrame
	sent  bool      // sent on the current connection
	link  bool      // made by the client itself, and valid only on the current connection
	after time.Time // do not send before this time
	wish  []string  // the users that this watch request adds to the list
	syncs bool      // this is the last of the calls that send the whole watch list
	left  bool      // the caller has stopped waiting for the answer
	done  chan answer

	room     *roomEntry      // the entry that this call sends; nil for other calls
	deferred <-chan struct{} // Client.deferred at the time of a watch request; nil for other calls
	stalled  <-chan struct{} // Client.stalled at the time of the request

	user   string  // id of the user that a sent publish names; empty if it names none
	answer *answer // received, but not acted on until earlier calls that overlap are answered

	retries int   // number of resends because the user had moved to another node, or for the rate
	skipped error // see answer.skipped
	holds   bool  // later calls must wait while this one is postponed
}

type answer struct {
	done    *messages.Done
	err     error
	users   []string // the users who caused err, for a watch request
	skipped error    // the reason why a watch request was resent without some users
}

// callQueue holds the unanswered requests of one connection. The client's mutex guards it.
type callQueue struct {
	calls  []*call // oldest first
	lastID uint64
}

// number gives k a new id.
func (q *callQueue) number(k *call) {
	q.lastID++
	k.id, k.frame.Id = q.lastID, q.lastID
}

// failAll fails every waiting call with err.
func (q *callQueue) failAll(err error) {
	for _, k := range q.calls {
		if k.done != nil {
			k.done <- answer{err: err}
		}
	}
	q.calls = nil
}

// next returns the oldest call that is ready to be sent. If there is none, it returns the time at which a postponed
// call becomes ready. The device's state is not repeated while a newer publish is unanswered, nor after SignOut, which
// it would undo.
func (q *callQueue) next(now time.Time, signedOut bool) (next *call, later time.Time) {
	newer := signedOut || slices.ContainsFunc(q.calls, func(k *call) bool { return !k.link && k.tellsDevice() })
	for _, k := range q.calls {
		if k.sent || newer && k.repeatsDevice() {
			continue
		}
		if !k.after.After(now) {
			return k, time.Time{}
		}
		if later.IsZero() || k.after.Before(later) {
			later = k.after
		}
		if k.holds {
			break
		}
	}
	return nil, later
}

// repeatAfter requeues the later calls that a retry of k would undo. They get new ids, so that answers already in
// flight are ignored.
func (q *callQueue) repeatAfter(k *call) {
	for _, later := range q.calls[slices.Index(q.calls, k)+1:] {
		if k.overlaps(later) {
			q.number(later)
			later.sent, later.answer = false, nil
		}
	}
}

// do sends a request and waits for its answer.
func (c *Client) do(ctx context.Context, f *messages.ClientFrame) (*messages.Done, error) {
	k := &call{frame: f}
	if err := c.enqueue(k); err != nil {
		return nil, err
	}
	if f.GetPublish().GetSource() == "client" {
		c.leaveBackground()
	}
	a, err := c.await(ctx, k)
	if err != nil {
		c.abandon(k)
		return nil, err
	}
	return a.done, a.err
}

// enqueue assigns an id to k and queues it for sending.
func (c *Client) enqueue(k *call) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.add(k)
}

// add is like enqueue, but c.mu must be held.
func (c *Client) add(k *call) error {
	if c.state.Status == Ended {
		return c.ended()
	}
	if len(c.queue.calls) >= maxCalls && !k.link {
		return messages.ErrOverloaded.With("too many requests are waiting for the node, try again shortly")
	}
	c.queue.number(k)
	k.done, k.stalled = make(chan answer, 1), c.stalled
	c.queue.calls = append(c.queue.calls, k)
	if k.tellsDevice() && !k.link {
		c.used = time.Now().Add(-time.Duration(k.frame.GetPublish().GetIdleMs()) * time.Millisecond)
		c.sleep = awake
	}
	if k.frame.GetWatch() != nil {
		k.deferred = c.deferred
	}
	if !k.link {
		c.reviewTurn()
	}
	nudge(c.wake)
	return nil
}

// ended returns the error for calls on a client that has ended. c.mu must be held.
func (c *Client) ended() error {
	if err := c.state.Err; err != nil {
		return fmt.Errorf("%w: %w", ErrClosed, err)
	}
	return ErrClosed
}

// await waits for the answer to k. Even if ctx never ends, it does not wait for a token that may never come.
func (c *Client) await(ctx context.Context, k *call) (answer, error) {
	select {
	case a := <-k.done:
		return a, nil
	case <-k.deferred:
		return answer{}, nil
	case <-k.stalled:
		return answer{}, c.unanswered(errors.New("the client has no valid token"))
	case <-ctx.Done():
		return answer{}, c.unanswered(ctx.Err())
	}
}

// unanswered returns the error for a caller who stops waiting.
func (c *Client) unanswered(why error) error {
	s := c.State()
	if s.Err != nil {
		return fmt.Errorf("no answer while %s (%w): %w", s.Status, s.Err, why)
	}
	return fmt.Errorf("no answer while %s: %w", s.Status, why)
}

// abandon removes a call whose caller has stopped waiting; a late answer is ignored. A publish of the device's state
// stays queued, and replaces older abandoned ones that are unsent.
func (c *Client) abandon(k *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.left = true
	c.queue.calls = slices.DeleteFunc(c.queue.calls, func(x *call) bool {
		if k.tellsDevice() {
			return x.left && !x.sent && x.id < k.id && x.tellsDevice()
		}
		return x == k
	})
	c.settleAnswered(time.Now())
	nudge(c.wake)
}

// answered handles the answer to the call with the given id. c.mu must be held.
func (c *Client) answered(id uint64, a answer, now time.Time) {
	i := slices.IndexFunc(c.queue.calls, func(k *call) bool { return k.id == id && k.sent })
	if i < 0 {
		return
	}
	c.queue.calls[i].answer = &a
	c.settleAnswered(now)
}

// settleAnswered completes or reschedules the calls that have an answer. A call stays queued while an earlier,
// overlapping call is in flight. The earlier call may be resent with a newer timestamp, and would undo the later one
// unless that is resent too. c.mu must be held.
func (c *Client) settleAnswered(now time.Time) {
	for i := 0; i < len(c.queue.calls); i++ {
		k := c.queue.calls[i]
		if k.answer == nil || slices.ContainsFunc(c.queue.calls[:i], func(x *call) bool { return x.sent && x.overlaps(k) }) {
			continue
		}
		a := *k.answer
		k.answer = nil
		if c.skipRefused(k, a) || c.again(k, a.err, now) {
			continue
		}
		c.queue.calls = slices.Delete(c.queue.calls, i, i+1)
		c.settle(k, &a)
		a.skipped = k.skipped
		k.done <- a
		i = -1 // settle may have removed other calls
	}
	c.reviewTurn()
}

// settle updates the client's device state and watch list according to an answer.
func (c *Client) settle(k *call, a *answer) {
	c.cfg.warnOfUnknown(a.done.GetUnknown())
	if k.room != nil {
		k.room.settle(k, a.err, time.Now())
	}
	switch f := k.frame.Frame.(type) {
	case *messages.ClientFrame_Publish:
		c.cfg.warnOfRefused(a.done.GetRefused())
		if k.tellsDevice() && perhapsDone(a.err) {
			c.device = f.Publish
			if f.Publish.Clear {
				c.device = nil
			}
			c.queue.calls = slices.DeleteFunc(c.queue.calls, (*call).repeatsDevice) // queued repetitions carry an older state
		}
	case *messages.ClientFrame_Activity:
		if k.isFarewell() {
			c.turn.end() // also if errands are left: the node closes this connection
		}
	case *messages.ClientFrame_WatchGroup:
		c.settleGroup(k, a.err)
	case *messages.ClientFrame_Watch:
		if a.err != nil {
			if i := slices.IndexFunc(k.wish, isName); i >= 0 && errors.Is(a.err, messages.ErrBadID) {
				a.err = badUser(k.wish[i])
			}
			c.forget(k.wish)
			c.session.inherits = c.session.inherits || len(f.Watch.Remove) > 0 || perhapsDone(a.err)
			return
		}
		for address, id := range a.done.GetIds() {
			c.list.learnID(address, id)
		}
		c.session.synced = c.session.synced || k.syncs
		c.session.inherits = c.session.inherits && !f.Watch.Replace
		if refused := c.list.asked(a.done.Refused); len(refused) > 0 {
			c.forget(refused)
			a.err, c.capacity = &Refused{refused}, int(a.done.Watching)
		}
	}
}

// perhapsDone reports whether a request that ended with err was, or may have been, carried out.
func perhapsDone(err error) bool { return err == nil || errors.Is(err, messages.ErrTimeout) }

// isWrite reports whether a call changes what the cluster stores, and so carries a timestamp.
func (k *call) isWrite() bool {
	return k.frame.GetPublish() != nil || k.frame.GetWatch() != nil || k.frame.GetBye() != nil || k.isFarewell()
}

// tellsDevice reports whether k publishes the device's state. repeatsDevice reports whether k is also an automatic
// repetition by the client.
func (k *call) tellsDevice() bool   { return k.frame.GetPublish().GetSource() == "client" }
func (k *call) repeatsDevice() bool { return k.link && k.tellsDevice() }

// A request for a user who has moved to another node is retried after 0.1 s, 0.2 s and so on, up to 3.2 s.
const (
	maxRetries = 6
	firstRetry = 100 * time.Millisecond
)

// retryIn returns the delay before the next attempt, given the error and the number of retries so far.
func retryIn(err error, retries int) time.Duration {
	return max(messages.ErrorOf(err).RetryAfter, firstRetry<<retries)
}

// again schedules a retry of a refused call and reports whether it did. Calls that the client made itself are retried
// whenever waiting can help; other calls only if the user has moved to another node, or see waitsForRate. c.mu must be
// held.
func (c *Client) again(k *call, err error, now time.Time) bool {
	if err == nil {
		return false
	}
	wait := messages.ErrorOf(err).RetryAfter
	switch {
	case k.aboutRoom() && !errors.Is(err, errRate): // an entry plans its own attempts
		return false
	case k.link && wait <= 0:
		c.cfg.Log.Warn("a request of the client itself was refused", "error", err)
		return false
	case k.link:
		k.holds = (k.frame.GetWatch() != nil || k.frame.GetLeaveRoom() != nil) && wait <= connstate.MaxBackoff
	case (errors.Is(err, messages.ErrMoved) || c.waitsForRate(k, err)) && k.retries < maxRetries:
		wait, k.holds = retryIn(err, k.retries), true
		if k.retries++; k.tellsDevice() {
			c.repeatSleep()
		}
	default:
		return false
	}
	k.sent, k.after = false, now.Add(wait)
	if k.holds {
		c.queue.repeatAfter(k)
	}
	return true
}

// waitsForRate reports whether k has the device's newest state and has only come a little too early. Without a retry, others
// would see an older state until the next publish. c.mu must be held.
func (c *Client) waitsForRate(k *call, err error) bool {
	if !errors.Is(err, messages.ErrPublishRate) || messages.ErrorOf(err).RetryAfter > connstate.MaxBackoff {
		return false
	}
	later := c.queue.calls[slices.Index(c.queue.calls, k)+1:]
	replaced := slices.ContainsFunc(later, func(x *call) bool { return !x.link && k.overlaps(x) })
	return k.isFarewell() || k.tellsDevice() && !replaced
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
	c.queue.repeatAfter(k)
	return true
}

// overlaps reports whether k and a later call may change the same thing: the watch list, a room's entry, or one user's
// source of one kind. A sign-out changes both the watch list and the device's session.
func (k *call) overlaps(later *call) bool {
	if leave := k.frame.GetLeaveRoom(); leave != nil {
		return later.room != nil && later.room.name == leave.Room
	}
	if later.frame.GetBye() != nil {
		return k.tellsDevice() || k.frame.GetWatch() != nil
	}
	if p := k.frame.GetPublish(); p != nil {
		return p.Source == later.frame.GetPublish().GetSource() && (k.user == later.user || k.user == "" || later.user == "")
	}
	return k.frame.GetWatch() != nil && later.frame.GetWatch() != nil
}
