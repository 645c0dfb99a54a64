package client

import (
	"context"
	"fmt"
	"time"

	"rollcall/messages"
)

// sleepState is what the caller has last said about the device.
type sleepState uint8

const (
	awake sleepState = iota
	asleep
	asleepUnpublished // the node may have lost the device's state meanwhile
)

// Sleep tells the node that the device is going to sleep, or that the program is about to be suspended. After the
// tenant's grace period (15 s by default) the device is shown as gone, until Wake or Active is called or a [Device] is
// published; a reconnect does not wake it. Sleep waits for the node's answer, unless the client is disconnected. If it
// fails, the node notices the silence within 30 s.
func (c *Client) Sleep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	k := &call{frame: activityFrame(&messages.Activity{Asleep: true}), link: true}
	c.mu.Lock()
	c.sleep = max(c.sleep, asleep)
	there := c.state.Status == Connected && !c.inBackground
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

// Wake ends [Client.Sleep] and [Client.Background]. The device shows its previous state, and the time between counts as
// idle time. Wake does not block.
func (c *Client) Wake() {
	defer c.leaveBackground()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaken(); c.state.Status == Connected {
		c.queue.calls = append(c.queue.calls, &call{frame: activityFrame(&messages.Activity{}), link: true})
		nudge(c.wake)
	}
}

// awaken ends the device's sleep, if any. The caller tells the node. c.mu must be held.
func (c *Client) awaken() {
	was := c.sleep
	if was == awake {
		return
	}
	c.sleep, c.active = awake, time.Time{}
	if was == asleepUnpublished {
		c.repeatDevice() // without a connection, the queued call makes the next one publish
	}
}

// repeatSleep says again that the device sleeps, if it does. The node takes a new connection, and a publish that is sent
// again, for waking. c.mu must be held.
func (c *Client) repeatSleep() {
	if c.sleep != awake {
		_ = c.add(&call{link: true, frame: activityFrame(&messages.Activity{Asleep: true})}) // cannot fail: the client's own calls are not limited
	}
}

func activityFrame(a *messages.Activity) *messages.ClientFrame {
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Activity{Activity: a}}
}
