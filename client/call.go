package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/messages"
)

// maxCalls bounds the requests that wait for an answer.
const maxCalls = 256

// call is a request on its way. It stays until it is answered and is sent again
// over each new connection, in the order in which the calls were made.
type call struct {
	id    uint64 // 0: no answer is wanted
	frame *messages.ClientFrame
	sent  bool      // over the present connection
	link  bool      // made by this package, for the present connection only
	after time.Time // not to be sent before
	wish  []string  // users that a watch has newly put on the list
	syncs bool      // the last of those that tell the node the whole list
	left  bool      // nobody waits for the answer
	done  chan answer

	user   string  // id of the user that a sent publish names; empty if it names none
	answer *answer // received, but not acted on until earlier calls that overlap are answered

	retries int   // after its user had moved
	skipped error // see answer.skipped
	holds   bool  // while it is put off, later calls wait
}

type answer struct {
	done    *messages.Done
	err     error
	users   []string // of a watch, who caused err
	skipped error    // why a watch was sent again without some users
}

// do makes a request and waits for its answer.
func (c *Client) do(ctx context.Context, f *messages.ClientFrame) (*messages.Done, error) {
	k := &call{frame: f}
	if err := c.enqueue(k); err != nil {
		return nil, err
	}
	a, err := c.await(ctx, k)
	if err != nil {
		c.abandon(k)
		return nil, err
	}
	return a.done, a.err
}

// enqueue gives a call its number and its turn.
func (c *Client) enqueue(k *call) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.add(k)
}

// add is enqueue for those who hold c.mu.
func (c *Client) add(k *call) error {
	if c.state.Status == Ended {
		return c.ended()
	}
	if len(c.calls) >= maxCalls && !k.link {
		return messages.ErrOverloaded.With("too many requests are waiting for the node, try again shortly")
	}
	c.number(k)
	k.done = make(chan answer, 1)
	c.calls = append(c.calls, k)
	if k.tellsDevice() && !k.link {
		c.used = time.Now()
	}
	nudge(c.wake)
	return nil
}

func (c *Client) number(k *call) {
	c.lastCall++
	k.id, k.frame.Id = c.lastCall, c.lastCall
}

// ended is what calls return after the end; c.mu is held.
func (c *Client) ended() error {
	if err := c.state.Err; err != nil {
		return fmt.Errorf("%w: %w", ErrClosed, err)
	}
	return ErrClosed
}

func (c *Client) await(ctx context.Context, k *call) (answer, error) {
	select {
	case a := <-k.done:
		return a, nil
	case <-ctx.Done():
	}
	s := c.State()
	if s.Err != nil {
		return answer{}, fmt.Errorf("no answer while %s (%w): %w", s.Status, s.Err, ctx.Err())
	}
	return answer{}, fmt.Errorf("no answer while %s: %w", s.Status, ctx.Err())
}

// abandon forgets a call that nobody waits for. If it was sent its answer will
// find no taker. A device's state is kept: of its unsent publishes the
// last one counts.
func (c *Client) abandon(k *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.left = true
	c.calls = slices.DeleteFunc(c.calls, func(x *call) bool {
		if k.tellsDevice() {
			return x.left && !x.sent && x.id < k.id && x.tellsDevice()
		}
		return x == k
	})
	c.settleAnswered(time.Now())
	nudge(c.wake)
}

// answered takes the answer to the call with this number; c.mu is held.
func (c *Client) answered(id uint64, a answer, now time.Time) {
	i := slices.IndexFunc(c.calls, func(k *call) bool { return k.id == id && k.sent })
	if i < 0 {
		return
	}
	c.calls[i].answer = &a
	c.settleAnswered(now)
}

// settleAnswered completes or reschedules the calls that have an answer. A call stays while an
// earlier one that overlaps it is in flight. That one may have to be sent again, with a newer
// timestamp, and would undo this call unless this call is repeated after it; c.mu is held.
func (c *Client) settleAnswered(now time.Time) {
	for i := 0; i < len(c.calls); i++ {
		k := c.calls[i]
		if k.answer == nil || slices.ContainsFunc(c.calls[:i], func(x *call) bool { return x.sent && x.overlaps(k) }) {
			continue
		}
		a := *k.answer
		k.answer = nil
		if c.skipRefused(k, a) || c.again(k, a.err, now) {
			continue
		}
		c.calls = slices.Delete(c.calls, i, i+1)
		c.settle(k, &a)
		a.skipped = k.skipped
		k.done <- a
		i = -1 // settle may have removed other calls
	}
}

// settle draws the consequences of an answer for what the client remembers.
func (c *Client) settle(k *call, a *answer) {
	c.cfg.warnOfUnknown(a.done.GetUnknown())
	switch f := k.frame.Frame.(type) {
	case *messages.ClientFrame_Publish:
		c.cfg.warnOfRefused(a.done.GetRefused())
		if k.tellsDevice() && perhapsDone(a.err) {
			c.device = f.Publish
			if f.Publish.Clear {
				c.device = nil
			}
			c.calls = slices.DeleteFunc(c.calls, (*call).repeatsDevice) // older
		}
	case *messages.ClientFrame_Watch:
		if a.err != nil {
			if i := slices.IndexFunc(k.wish, isName); i >= 0 && errors.Is(a.err, messages.ErrBadID) {
				a.err = badUser(k.wish[i])
			}
			c.forget(k.wish)
			c.session.inherits = c.session.inherits || len(f.Watch.Remove) > 0 || perhapsDone(a.err)
			return
		}
		c.session.synced = c.session.synced || k.syncs
		c.session.inherits = c.session.inherits && !f.Watch.Replace
		if refused := c.asked(a.done.Refused); len(refused) > 0 {
			c.forget(refused)
			a.err, c.capacity = &Refused{refused}, int(a.done.Watching)
		}
	}
}

// perhapsDone says whether a request was carried out, or may have been.
func perhapsDone(err error) bool { return err == nil || errors.Is(err, messages.ErrTimeout) }

// failAll ends every waiting call; c.mu is held.
func (c *Client) failAll() {
	for _, k := range c.calls {
		if k.done != nil {
			k.done <- answer{err: c.ended()}
		}
	}
	c.calls = nil
}

// isWrite reports whether a call changes what the cluster stores, and so carries a timestamp.
func (k *call) isWrite() bool {
	return k.frame.GetPublish() != nil || k.frame.GetWatch() != nil || k.frame.GetBye() != nil
}

// tellsDevice says whether a call publishes the device's state, repeatsDevice
// whether it is this package that does so again.
func (k *call) tellsDevice() bool   { return k.frame.GetPublish().GetSource() == "client" }
func (k *call) repeatsDevice() bool { return k.link && k.tellsDevice() }

// nextCall is the oldest call that has still to be sent, and otherwise when one
// that was put off has its turn. The device's state is not repeated while there is a
// newer one that may yet be refused, nor after SignOut, whose bye it would undo; c.mu is held.
func (c *Client) nextCall(now time.Time) (next *call, later time.Time) {
	newer := c.signOut || slices.ContainsFunc(c.calls, func(k *call) bool { return !k.link && k.tellsDevice() })
	for _, k := range c.calls {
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
