package client

import (
	"context"
	"fmt"

	"rollcall/messages"
)

// Sleep tells the node that the device is going to sleep, or that the program is about to be suspended. After the
// tenant's grace period (15 s by default) the device is shown as gone, until Wake or Active is called or a [Device] is
// published. Sleep waits for the node's answer, and does nothing while disconnected. If it fails, the node notices the
// silence within 30 s.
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
		return fmt.Errorf("report that the device sleeps: %w", err)
	}
	return nil
}

// Wake tells the node that the device is awake again. The device shows its previous state, and the sleep counts as idle
// time. Wake does not block. If the connection was lost in the meantime, the automatic reconnect has the same effect.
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
