package run

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"rollcall/internal/pause"
)

const (
	// leaveTime bounds each wait for the nodes at the end of a run.
	leaveTime = 5 * time.Second
	// leavingAtOnce is few: a node drops the end of a list when it has no time for it.
	leavingAtOnce = 64
)

// leave ends every connection.
func (r *Run) leave(ctx context.Context) {
	if r.isPart() {
		_ = pause.For(ctx, clockSlack) // the others may still count; an interrupt does not wait for them
	}
	r.await(r.conflict.told)
	r.enter(Leaving)
	if r.cfg.SignOut {
		r.signOut(ctx)
	}
	for d := range r.clients {
		r.clients[d].leave()
	}
}

// await is false when a condition has not come true within leaveTime.
func (r *Run) await(condition func() bool) bool {
	for deadline := time.Now().Add(leaveTime); !condition(); {
		if time.Now().After(deadline) || pause.For(r.ctx, time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// signOut has the connected devices say goodbye, for as long as the nodes answer. After
// an interrupt it takes leaveTime at most.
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

// sayBye is false for a device that cannot on its connection.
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

// Remaining are the devices that have logged in, and whose goodbye no node has confirmed.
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

// cleaningPace keeps those who leave at once below the 500 handshakes a second that a node takes.
const cleaningPace = leavingAtOnce * time.Second / 400

// Clean removes what the scenario stores at the nodes: the watch lists of the devices, the
// calendars, and the states of those who do not come. It is not for a run under way.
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
	if err := r.publishFor(ctx, r.playing(r.withCalendar()), calendarsAtOnce, []byte(`{"source":"calendar","clear":true}`)); err != nil {
		return err
	}
	var absent []int32
	for u, end := r.cfg.People.Absent(); u < end; u++ {
		absent = append(absent, int32(u))
	}
	return r.publishFor(ctx, absent, leavingAtOnce, []byte(`{"source":"preferred","clear":true}`))
}

// Erase has a node's administration erase every person of the scenario, with what no
// token of theirs can remove: their history, and when they were last seen.
func (r *Run) Erase(ctx context.Context, admin, token string) error {
	by := &http.Client{Timeout: dialTime, Transport: &http.Transport{MaxIdleConnsPerHost: leavingAtOnce}}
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
