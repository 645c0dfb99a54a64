package client

import (
	"context"
	"fmt"

	"rollcall/messages"
)

// Sleep says that the device goes to sleep, or that the program is about to be stopped for
// a while. It is then shown as gone after the tenant's grace (15 s by default), until Wake,
// Active or the next Publish of a Device. It returns when the node knows. Without a
// connection there is nothing to say; after an error the node finds out by the silence,
// within 30 s.
func (c *Client) Sleep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	k := &call{frame: activityFrame(&messages.Activity{Asleep: true}), link: true}
	c.mu.Lock()
	there := c.state.Status == Connected
	var err error
	if there {
		err = c.add(k)
	}
	c.mu.Unlock()
	if !there || err != nil {
		return err
	}
	a, err := c.await(ctx, k)
	if err == nil {
		err = a.err
	}
	if err != nil {
		c.abandon(k)
		return fmt.Errorf("say that the device sleeps: %w", err)
	}
	return nil
}

// Wake says that the device is awake again: it is shown as it was, and fades as if it had
// been there all the time. It never waits. A connection that has ended meanwhile is made
// anew by itself, which says the same.
func (c *Client) Wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Status == Connected {
		c.calls = append(c.calls, &call{frame: activityFrame(&messages.Activity{}), link: true})
		nudge(c.wake)
	}
}

func activityFrame(a *messages.Activity) *messages.ClientFrame {
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Activity{Activity: a}}
}
