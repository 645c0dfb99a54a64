package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/messages"
)

// In the background a client connects only for an errand: to tell the node of the background, to sign out, or for a
// caller's publish. The call that tells the node is its farewell, after which a connection carries nothing more.

// farewellTimeout bounds the attempt to tell the node, which a phone must finish before it is suspended.
const farewellTimeout = 10 * time.Second

// Background is for a phone's app that leaves the screen. The device is Away for d, which the tenant's policy caps at a
// day or less, and needs no connection meanwhile. Wake, Active and publishing a [Device] end that.
//
// Background tells the node and closes all connections. A disconnected client tries each address once, and a client
// without a Device only closes. If the node cannot be told within 10 s, the client is in the background all the same,
// Background returns the cause, and the device is gone after the grace period.
//
// In the background the status is [InBackground], and presences are stale. Watch, Unwatch and RenewToken return at once,
// and take effect when the client is back. SignOut and the publish of another source connect for a moment, and fail if
// that attempt does. Requests for rooms and groups wait until the client is back.
func (c *Client) Background(ctx context.Context, d time.Duration) error {
	if d < time.Millisecond {
		return messages.ErrBadRequest.With(fmt.Sprintf("the time in the background must be at least 1ms, not %v", d))
	}
	ctx, cancel := context.WithTimeout(ctx, farewellTimeout)
	defer cancel()
	farewell, err := c.enterBackground(d)
	if farewell != nil {
		err = c.awaitFarewell(ctx, farewell)
	}
	for _, m := range c.connections() {
		m.awaitClose()
	}
	if err != nil {
		return fmt.Errorf("go to the background: %w", err)
	}
	return nil
}

// enterBackground moves all connections to the background. It returns the farewell, or nil if there is none.
func (c *Client) enterBackground(d time.Duration) (farewell *call, err error) {
	c.lists.Lock()
	defer c.lists.Unlock()
	if c.foreground == nil {
		c.foreground = make(chan struct{})
	}
	for _, m := range c.members {
		m.mu.Lock()
		if m.hasDevice() && !m.signOut {
			m.dropFarewell()
			farewell = &call{frame: activityFrame(&messages.Activity{Asleep: true, BackgroundMs: d.Milliseconds()})}
			if err = m.add(farewell); err != nil {
				farewell = nil
			}
		}
		if !m.inBackground {
			m.inBackground = true
			close(m.deferred)
		}
		if m.state.Status == Waiting {
			m.turn.end()
		}
		m.reviewTurn()
		m.mu.Unlock()
	}
	return farewell, err
}

// hasDevice reports whether the device has a state once the waiting publishes are stored. c.mu must be held.
func (c *Client) hasDevice() bool {
	for _, k := range slices.Backward(c.queue.calls) {
		if k.tellsDevice() && !k.link {
			return !k.frame.GetPublish().Clear
		}
	}
	return c.device != nil
}

func (c *Client) awaitFarewell(ctx context.Context, farewell *call) error {
	a, err := c.await(ctx, farewell)
	if err == nil {
		return a.err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.queue.calls, farewell) {
		c.failErrands(err)
	}
	return err
}

// awaitClose waits until a connection that is being closed has ended.
func (c *Client) awaitClose() {
	c.mu.Lock()
	t := c.turn
	c.mu.Unlock()
	if t.Err() == nil {
		return
	}
	select {
	case <-t.over:
	case <-c.over:
	}
}

// leaveBackground makes all connections that are in the background connect anew. One that still waits for the answer to
// its farewell is not used again, since the node will close it.
func (c *Client) leaveBackground() {
	c.lists.Lock()
	defer c.lists.Unlock()
	if c.foreground == nil {
		return
	}
	close(c.foreground)
	c.foreground = nil
	for _, m := range c.members {
		m.mu.Lock()
		m.inBackground = false
		m.returning = true
		m.deferred = make(chan struct{})
		m.dropFarewell()
		m.turn.end()
		m.mu.Unlock()
	}
}

// untilForeground returns a channel that is closed when the background ends, or nil in the foreground.
func (p *pool) untilForeground() <-chan struct{} {
	p.lists.Lock()
	defer p.lists.Unlock()
	return p.foreground
}

// dropFarewell withdraws a farewell that a later call has made pointless. c.mu must be held.
func (c *Client) dropFarewell() {
	k := c.queue.farewell()
	if k == nil {
		return
	}
	if k.sent {
		c.turn.end()
	}
	c.queue.calls = slices.DeleteFunc(c.queue.calls, (*call).isFarewell)
	k.done <- answer{}
}

// failErrands gives up all errands, and ends the connection or attempt that served them. A publish of the device's state
// stays queued, as it does after a timeout. c.mu must be held.
func (c *Client) failErrands(err error) {
	c.queue.calls = slices.DeleteFunc(c.queue.calls, func(k *call) bool {
		fails := k.isErrand(false)
		if fails {
			k.done <- answer{err: err}
		}
		return fails
	})
	c.turn.end()
}

func (k *call) isFarewell() bool { return k.frame.GetActivity().GetBackgroundMs() > 0 }

// isErrand reports whether k is sent in the background. The device's state is sent only before a farewell, since it would
// undo an earlier one.
func (k *call) isErrand(beforeFarewell bool) bool {
	if k.tellsDevice() {
		return beforeFarewell && !k.link
	}
	return k.isFarewell() || k.frame.GetPublish() != nil || k.frame.GetBye() != nil
}

// farewell returns the unanswered farewell, or nil.
func (q *callQueue) farewell() *call {
	if i := slices.IndexFunc(q.calls, (*call).isFarewell); i >= 0 {
		return q.calls[i]
	}
	return nil
}

func (q *callQueue) hasErrand() bool {
	return slices.ContainsFunc(q.calls, func(k *call) bool { return k.isErrand(false) })
}

// errands returns the calls that may be sent in the background. A farewell waits for the answers to all others, so that
// none has to be sent again after it.
func (q *callQueue) errands() *callQueue {
	farewell := q.farewell()
	if farewell != nil && farewell.sent {
		return &callQueue{}
	}
	calls := slices.DeleteFunc(slices.Clone(q.calls), func(k *call) bool { return k == farewell || !k.isErrand(farewell != nil) })
	if len(calls) == 0 && farewell != nil {
		calls = append(calls, farewell)
	}
	return &callQueue{calls: calls}
}

// turn is one round of the connecting goroutine: an attempt with its connection and the pause after it, or a rest in the
// background. Ending it closes the connection, and begins the next turn at once.
type turn struct {
	context.Context
	end   context.CancelFunc
	rests bool
	over  chan struct{} // closed when the next turn begins
}

func (c *Client) newTurn() *turn {
	t := &turn{rests: c.inBackground && !c.queue.hasErrand(), over: make(chan struct{})}
	t.Context, t.end = context.WithCancel(c.ctx)
	return t
}

// nextTurn replaces the turn.
func (c *Client) nextTurn() *turn {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.inBackground && c.state.Status != InBackground:
		c.move(State{Status: InBackground})
	case !c.inBackground && c.state.Status != Connecting:
		c.move(State{Status: Connecting, Err: c.state.Err, Refusals: c.state.Refusals})
	}
	c.turn.end()
	close(c.turn.over)
	c.turn = c.newTurn()
	return c.turn
}

// reviewTurn ends a rest for an errand, and a connection after its last one. c.mu must be held.
func (c *Client) reviewTurn() {
	if c.inBackground && c.turn.rests == c.queue.hasErrand() {
		c.turn.end()
	}
}
