package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
)

// A watch frame holds at most this much: the node takes 200 users in at most
// 16 KiB.
const (
	watchUsers = 200
	watchBytes = 12 << 10
)

// Watch follows users, named by MRI (8:orgid:<guid>), by GUID alone, or, in
// another tenant, by <tenant>/<mri>. Each one's presence comes as a change, at
// once what it is and then what becomes of it. Those watched already are left
// as they are. More than 1,000 need Config.Connections.
//
// Where the identity provider has names instead of GUIDs, such as auth0|123, a name
// can stand for the MRI, and comes back in Presence.UserName. Config.Log gets a warning
// about names that the cluster has never seen.
//
// It returns when the node has stored the list. Refused tells whom it has no
// room for. Users who are invalid, or whom the node refuses, are named in the error and do not keep
// the others from being watched. Watching lists who is watched after any error. When ctx
// ends first the wish stands, and is carried out when the node can be reached.
func (c *Client) Watch(ctx context.Context, users ...string) error {
	users, err := distinct(users, c.homeTenant())
	w := watchCalls{errs: []error{err}}
	for round := 0; round < max(c.cfg.Connections, 1) && len(users) > 0; round++ {
		c.lists.Lock()
		rest := c.place(users, &w)
		if round == 0 { // the node has the last word on what fits
			c.addUsers(rest, &w)
			rest = nil
		}
		c.lists.Unlock()
		users = append(w.wait(ctx), rest...) // a policy may allow shorter lists than was known
	}
	if len(users) > 0 {
		w.errs = append(w.errs, &Refused{users})
	}
	return errors.Join(w.errs...)
}

// addUsers puts users on this connection's list.
func (c *Client) addUsers(users []string, w *watchCalls) {
	c.mu.Lock()
	defer c.mu.Unlock()
	users, _ = distinct(users, c.home) // they are valid; the home tenant may be known by now
	if len(users) > 0 && c.session.synced && c.session.inherits {
		c.sync(nil) // so that whoever is new to us is new to the node
	}
	for _, u := range users {
		c.want(u)
	}
	calls, err := c.addAll(users, func(part []string) *call {
		return &call{frame: watchFrame(&messages.WatchRequest{Add: part}), wish: part}
	})
	w.add(c, calls, err)
}

// want notes a valid user as watched. A name that is known stays; c.mu is held.
func (c *Client) want(user string) {
	u, _ := parseUser(user, c.home)
	if c.watched[u.id].name != "" {
		return
	}
	c.watched[u.id] = u
	if p, ok := c.latest[u.id]; ok && p.UserName == "" && u.name != "" {
		p.UserName = u.name
		c.latest[u.id] = p
	}
}

// asked gives watched users as the caller has named them; c.mu is held.
func (c *Client) asked(ids []string) []string {
	users := make([]string, len(ids))
	for i, id := range ids {
		users[i] = cmp.Or(c.watched[id].text, id)
	}
	return users
}

// Unwatch ends following users: after it there is no change of theirs, save one
// that is being handed over just now. Like Watch it stands when ctx ends before
// the node has answered. Where there is no room for the request (overloaded) they
// are followed as before.
func (c *Client) Unwatch(ctx context.Context, users ...string) error {
	users, err := distinct(users, c.homeTenant())
	w := watchCalls{errs: []error{err}}
	c.lists.Lock()
	for _, m := range c.members[1:] {
		var own []string
		own, users = m.split(users)
		m.removeUsers(own, &w)
	}
	c.removeUsers(users, &w)
	c.lists.Unlock()
	w.wait(ctx)
	return errors.Join(w.errs...)
}

// removeUsers takes users off this connection's list.
func (c *Client) removeUsers(users []string, w *watchCalls) {
	c.mu.Lock()
	defer c.mu.Unlock()
	calls, err := c.addAll(users, func(part []string) *call {
		return &call{frame: watchFrame(&messages.WatchRequest{Remove: part})}
	})
	for _, k := range calls {
		c.forget(k.frame.GetWatch().Remove)
	}
	w.add(c, calls, err)
}

// Watching lists the wanted users, in no order; by name where Watch got one.
func (c *Client) Watching() []string {
	users := []string{}
	for _, m := range c.connections() {
		m.mu.Lock()
		for _, u := range m.watched {
			users = append(users, u.text)
		}
		m.mu.Unlock()
	}
	return users
}

// watchCalls are the calls of one Watch or Unwatch, over all connections.
type watchCalls struct {
	pending []watchCall
	errs    []error
}

type watchCall struct {
	over *Client
	call *call
}

func (w *watchCalls) add(over *Client, calls []*call, err error) {
	for _, k := range calls {
		w.pending = append(w.pending, watchCall{over, k})
	}
	w.errs = append(w.errs, err)
}

// wait takes the answers, and returns the users that found no room.
func (w *watchCalls) wait(ctx context.Context) (refused []string) {
	for _, p := range w.pending {
		a, err := p.over.await(ctx, p.call)
		w.errs = append(w.errs, a.skipped)
		if r := (*Refused)(nil); errors.As(a.err, &r) {
			refused = append(refused, r.Users...)
		} else {
			w.errs = append(w.errs, err, a.err)
		}
	}
	w.pending = nil
	return refused
}

func (c *Client) addAll(users []string, make func([]string) *call) ([]*call, error) {
	var calls []*call
	all := parts(users)
	for i, part := range all {
		k := make(part)
		if err := c.add(k); err != nil {
			if k.wish != nil {
				c.forget(slices.Concat(all[i:]...))
			}
			return calls, err
		}
		calls = append(calls, k)
	}
	return calls, nil
}

// forget drops users from everything but the node; c.mu is held.
func (c *Client) forget(users []string) {
	for _, u := range users {
		if name, err := canonical(u, c.home); err == nil {
			u = name
		}
		delete(c.watched, u)
		delete(c.latest, u)
		c.session.receiver.Forget(u)
		c.feed.drop(u)
	}
}

// parts cuts a list into what fits into one frame each.
func parts(users []string) [][]string { return chunks(users, watchUsers, watchBytes) }

func watchFrame(r *messages.WatchRequest) *messages.ClientFrame {
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Watch{Watch: r}}
}

// settleHome learns the home tenant from the endpoint's URL and gives its users
// the ids that the node uses; c.mu is held.
func (c *Client) settleHome(endpointURL string) {
	home := tenantOf(endpointURL)
	if c.home != (presence.TenantID{}) || home == (presence.TenantID{}) {
		return
	}
	c.home = home
	before := c.watched
	c.watched = make(map[string]userRef, len(before))
	for _, u := range before {
		c.want(u.text)
	}
}

// tenantOf returns the tenant in an endpoint's URL, or zero if the URL has another form.
func tenantOf(endpointURL string) presence.TenantID {
	address, err := trouter.ParseURL(endpointURL, endpointURL[:max(strings.LastIndex(endpointURL, "/trouter/"), 0)])
	if err != nil {
		return presence.TenantID{}
	}
	tenant, _ := presence.ParseTenant(address.Tenant) // zero on error
	return tenant
}
