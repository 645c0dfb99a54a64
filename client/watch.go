package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
)

// Limits on one watch frame. The node accepts 200 users in a frame of at most 16 KiB.
const (
	watchUsers = 200
	watchBytes = 12 << 10
)

// Watch starts watching users. Each user's current presence is delivered as a change, followed by later changes. Users
// who are already watched are not affected. To watch more than 1,000 users, set Config.Connections.
//
// A user is given as an MRI (8:orgid:<guid>), as a bare GUID, or as <tenant>/<mri> for another tenant. If the identity
// provider uses names such as auth0|123, a name can replace the MRI and is returned in Presence.UserName. So can a
// mail address that is in the tenant's directory. Config.Log gets a warning about names that the cluster has never seen.
//
// Watch returns when the node has stored the list. The error names invalid and refused users, and wraps [Refused] if
// the list is full; the other users are still watched. [Client.Watching] returns the resulting list. If ctx is done
// first, the request stays queued until the node can be reached.
func (c *Client) Watch(ctx context.Context, users ...string) error {
	users, err := distinct(users, c.homeTenant())
	w := watchCalls{errs: []error{err}}
	for round := 0; round < max(c.cfg.Connections, 1) && len(users) > 0; round++ {
		c.lists.Lock()
		rest := c.place(users, &w)
		if round == 0 { // send the overflow anyway, and let the node decide what fits
			c.addUsers(rest, &w)
			rest = nil
		}
		c.lists.Unlock()
		users = append(w.wait(ctx), rest...) // retry refused users on other connections; the policy may allow shorter lists than assumed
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
	users, _ = distinct(users, c.home) // already validated; repeated because the home tenant may be known by now
	if len(users) > 0 && c.session.synced && c.session.inherits {
		c.sync(nil) // replace the node's list first, or it would send no state for users that are still on it
	}
	for _, u := range users {
		c.want(u)
	}
	calls, err := c.addAll(users, func(part []string) *call {
		return &call{frame: watchFrame(&messages.WatchRequest{Add: part}), wish: part}
	})
	w.add(c, calls, err)
}

// want adds a valid user to c.watched. It keeps a name that is already known. c.mu must be held.
func (c *Client) want(user string) {
	u, _ := parseUser(user, c.home)
	u.id = cmp.Or(c.aliases[u.id], u.id)
	if c.watched[u.id].name != "" {
		return
	}
	c.watched[u.id] = u
	if p, ok := c.latest[u.id]; ok && p.UserName == "" && u.name != "" {
		p.UserName = u.name
		c.latest[u.id] = p
	}
}

// idOf returns the id under which a user is watched, or "" for an invalid user. c.mu must be held.
func (c *Client) idOf(user string) string {
	id, _ := canonical(user, c.home)
	return cmp.Or(c.aliases[id], id)
}

// learnID records the id that the node has found for a watched mail address. c.mu must be held.
func (c *Client) learnID(address, id string) {
	derived, _ := canonical(address, c.home)
	u, watched := c.watched[derived]
	if !watched || derived == id {
		return
	}
	if c.aliases == nil {
		c.aliases = map[string]string{}
	}
	c.aliases[derived] = id
	delete(c.watched, derived)
	c.want(u.text)
}

// asked converts the ids of watched users to the form in which the caller gave them. c.mu must be held.
func (c *Client) asked(ids []string) []string {
	users := make([]string, len(ids))
	for i, id := range ids {
		users[i] = cmp.Or(c.watched[id].text, id)
	}
	return users
}

// Unwatch stops watching users. No further changes of theirs are delivered, except one whose delivery is already in
// progress. If ctx is done before the node answers, the request stays queued. If too many requests are waiting, Unwatch
// returns the error "overloaded" and the users stay watched.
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
	for i, user := range users {
		if id, _ := canonical(user, c.home); c.aliases[id] != "" { // use the recorded id: the mail address may since have been reassigned or removed
			users[i] = c.aliases[id]
		}
	}
	calls, err := c.addAll(users, func(part []string) *call {
		return &call{frame: watchFrame(&messages.WatchRequest{Remove: part})}
	})
	for _, k := range calls {
		c.forget(k.frame.GetWatch().Remove)
	}
	w.add(c, calls, err)
}

// Watching returns the watched users in no particular order. Users that were given by name are returned by name.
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

// wait waits for all answers, and returns the users that did not fit on their list.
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

// forget removes users from the client's own state, without notifying the node. c.mu must be held.
func (c *Client) forget(users []string) {
	for _, u := range users {
		u = cmp.Or(c.idOf(u), u)
		delete(c.watched, u)
		delete(c.latest, u)
		c.session.receiver.Forget(u)
		c.feed.drop(u)
	}
	maps.DeleteFunc(c.aliases, func(_, id string) bool { return c.watched[id].id == "" })
}

// parts splits users into lists that each fit into one watch frame.
func parts(users []string) [][]string { return chunks(users, watchUsers, watchBytes) }

func watchFrame(r *messages.WatchRequest) *messages.ClientFrame {
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Watch{Watch: r}}
}

// settleHome takes the home tenant from the endpoint's URL, and recomputes the ids of the watched users with it. c.mu
// must be held.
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
