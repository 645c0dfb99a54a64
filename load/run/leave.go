package run

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"rollcall/internal/pause"
	"rollcall/node/adminclient"
)

const (
	// leaveTime bounds each wait for the nodes at the end of a run.
	leaveTime = 5 * time.Second
	// leavingAtOnce limits concurrent sign-outs. It is small because an overloaded node skips deleting the watch list.
	leavingAtOnce = 64
)

// leave ends every connection. finished is false if the run has ended early.
func (r *Run) leave(ctx context.Context, finished bool) {
	if finished {
		r.awaitOthers(ctx)
	}
	r.await(r.conflict.otherNotified)
	r.enter(Leaving)
	if r.cfg.SignOut {
		r.application.endCalls()
		r.signOut(ctx)
	}
	for d := range r.clients {
		r.clients[d].leave()
	}
}

// await polls condition and reports whether it became true within leaveTime.
func (r *Run) await(condition func() bool) bool {
	for deadline := time.Now().Add(leaveTime); !condition(); {
		if time.Now().After(deadline) || pause.For(r.ctx, time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// signOut signs out the connected devices in groups, and stops if the nodes do not respond. After an interrupt it
// continues for at most leaveTime.
func (r *Run) signOut(ctx context.Context) {
	began := time.Now()
	for some := range slices.Chunk(r.clients, leavingAtOnce) {
		var waiting []*client
		for d := range some {
			if c := &some[d]; c.sayBye() {
				waiting = append(waiting, c)
			}
		}
		gone := func() bool { return !slices.ContainsFunc(waiting, (*client).isConnected) }
		if !r.await(gone) || ctx.Err() != nil && time.Since(began) > leaveTime {
			return
		}
	}
}

// sayBye signs the device out. It returns false if the device's connection does not allow that.
func (c *client) sayBye() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, events := c.transport.(*eventTransport)
	if c.stage != ready || c.slow == stopped || events {
		return false
	}
	c.transport.bye()
	return true
}

func (c *client) isConnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.transport != nil
}

// Remaining returns the devices that have logged in and whose sign-out no node has confirmed.
func (r *Run) Remaining() (devices []int32) {
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		if c.known {
			devices = append(devices, c.index)
		}
		c.mu.Unlock()
	}
	return devices
}

// cleaningPace is the interval between the connections of one worker of Clean. It keeps all workers together below a
// node's default limit of 500 handshakes a second.
const cleaningPace = leavingAtOnce * time.Second / 400

// Clean removes the scenario's data from the nodes: the devices' watch lists, the calendars, the states of users who
// never log in, and the pages' directory if it has an admin listener. Do not call it during a run.
func (r *Run) Clean(ctx context.Context, devices []int32) error {
	err := forEach(ctx, devices, leavingAtOnce, func(ctx context.Context, d int32) error {
		c, to := &r.clients[d], r.cfg.Targets[int(d)%len(r.cfg.Targets)]
		next := time.Now().Add(cleaningPace)
		token, err := r.cfg.Identity.Token(ctx, c.user)
		if err != nil {
			return err
		}
		err = persist(ctx, func() error {
			_, err := visit(ctx, to, token, c.endpoint())
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", to.URL, err)
		}
		return pause.For(ctx, time.Until(next))
	})
	if err != nil {
		return err
	}
	if err := r.cfg.publishFor(ctx, r.cfg.playing(r.cfg.withCalendar()), calendarsAtOnce, []byte(`{"source":"calendar","clear":true}`)); err != nil {
		return err
	}
	if err := RemoveDirectory(ctx, r.cfg); err != nil {
		return err
	}
	var absent []int32
	for u, end := r.cfg.People.Absent(); u < end; u++ {
		absent = append(absent, int32(u))
	}
	return r.cfg.publishFor(ctx, absent, leavingAtOnce, []byte(`{"source":"preferred","clear":true}`))
}

// Erase erases every user of the scenario through a node's admin API. Unlike Clean, it also removes their history and
// last-seen times.
func (r *Run) Erase(ctx context.Context, admin, token string) error {
	by := adminclient.NewClient(ctx, leavingAtOnce)
	by.Timeout = dialTime
	defer by.CloseIdleConnections()
	users := r.cfg.Identity.Users()
	all := make([]int32, len(users))
	for u := range all {
		all[u] = int32(u)
	}
	return forEach(ctx, all, leavingAtOnce, func(ctx context.Context, u int32) error {
		to := admin + "/admin/v1/erase?" + url.Values{"tenant": {users[u].Tenant}, "user": {users[u].MRI}}.Encode()
		if err := persist(ctx, func() error { return call(ctx, by, to, token, nil, &struct{}{}) }); err != nil {
			return fmt.Errorf("%s did not erase %s: %w", admin, users[u].MRI, err)
		}
		return nil
	})
}
