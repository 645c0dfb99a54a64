package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/client/connstate"
	"rollcall/messages"
	"rollcall/presence"
)

// pool holds the state that the connections of one client share. Each connection is a Client with its own endpoint and
// watch list. The caller holds the first one; the others only watch.
type pool struct {
	codec   codec
	http    *http.Client
	feed    *feed
	clock   connstate.ClusterClock
	changes chan Presence
	ctx     context.Context         // the context of all connections
	halt    context.CancelCauseFunc // ends all connections
	stop    context.CancelFunc      // ends all connections and the delivery to the caller
	wg      sync.WaitGroup
	user    atomic.Pointer[presence.UserID] // the user named in the first welcome
	quiet   atomic.Bool                     // what SetQuiet has said last

	lists      sync.Mutex // guards the following and the assignment of users to members; acquired before a member's mu
	members    []*Client
	foreground chan struct{} // closed when the background ends; nil in the foreground
}

// start adds a connection. If it ends permanently, all others end too, so that no user goes unwatched without the
// caller noticing.
func (p *pool) start(cfg Config, to gateways, home presence.TenantID) *Client {
	c := &Client{
		pool: p, cfg: cfg, gateways: to, first: len(p.members) == 0, wake: make(chan struct{}, 1), over: make(chan struct{}),
		state: State{Status: Connecting, Since: time.Now()}, moved: make(chan struct{}), capacity: presence.MaxTargets,
		renewNow: make(chan struct{}, 1), stalled: make(chan struct{}), tokens: cfg.tokenSource(), rooms: map[string]*roomEntry{},
		session: session{inherits: cfg.named}, list: watchList{home: home, users: map[string]userRef{}, latest: map[string]Presence{}},
	}
	c.deferred = make(chan struct{})
	if p.foreground != nil {
		c.inBackground = true
		close(c.deferred)
	}
	c.turn = c.newTurn()
	p.members = append(p.members, c)
	p.wg.Go(func() {
		defer close(c.over)
		c.run()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.first || !c.signOut {
			p.halt(c.state.Err)
		}
	})
	return c
}

// checkUser returns ErrUserChanged if a welcome names a different user than the first one did. The client would
// otherwise resend one user's writes as another's.
func (p *pool) checkUser(w *messages.Welcome) error {
	user := presence.UserID{Tenant: tenantOf(w.Url), MRI: w.User}
	p.user.CompareAndSwap(nil, &user)
	if first := *p.user.Load(); first != user {
		return fmt.Errorf("%w: it is %s, and this client is %s", ErrUserChanged, user, first)
	}
	return nil
}

func (p *pool) connections() []*Client {
	p.lists.Lock()
	defer p.lists.Unlock()
	return slices.Clone(p.members)
}

// grow adds a connection if Config.Connections allows it. The new endpoint id is derived from the first one, so it is
// stable across restarts. p.lists must be held.
func (p *pool) grow() bool {
	first := p.members[0]
	if len(p.members) >= first.cfg.Connections || p.ctx.Err() != nil {
		return false
	}
	cfg := first.cfg
	cfg.Endpoint = fmt.Sprintf("go-%.16x-%d", sha256.Sum256([]byte(cfg.Endpoint)), len(p.members))
	to, _ := cfg.gateways() // cannot fail: New has validated the same addresses
	p.start(cfg, to, first.homeTenant())
	return true
}

// place assigns users to connections that have room, and returns the users that did not fit. p.lists must be held.
func (p *pool) place(users []string, w *watchCalls) (rest []string) {
	for _, m := range p.members {
		var own []string
		own, users = m.split(users)
		m.confirm(own, w)
	}
	for i := 0; len(users) > 0 && (i < len(p.members) || p.grow()); i++ {
		m := p.members[i]
		m.mu.Lock()
		n := min(max(m.capacity-len(m.list.users), 0), len(users))
		m.mu.Unlock()
		m.addUsers(users[:n], w)
		users = users[n:]
	}
	return users
}

// confirm repeats the request for those of the watched users that the node has not confirmed yet, so that w waits for it.
func (c *Client) confirm(users []string, w *watchCalls) {
	if len(users) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	unconfirmed := map[string]bool{}
	for _, k := range c.queue.calls {
		for _, u := range k.wish {
			unconfirmed[c.list.idOf(u)] = true
		}
	}
	users = slices.DeleteFunc(users, func(u string) bool { return !unconfirmed[c.list.idOf(u)] })
	calls, err := c.addAll(users, func(part []string) *call { return &call{frame: watchFrame(&messages.WatchRequest{Add: part})} })
	w.add(c, calls, err)
}

// split separates the users that this connection watches from the others. It also records the names of the watched
// ones.
func (c *Client) split(users []string) (own, others []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, u := range users {
		if c.list.users[c.list.idOf(u)].id != "" {
			c.list.want(u)
			own = append(own, u)
		} else {
			others = append(others, u)
		}
	}
	return own, others
}

func (c *Client) homeTenant() presence.TenantID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list.home
}
