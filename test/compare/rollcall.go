//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rollcall/client/connstate"
	"rollcall/internal/wheel"
	"rollcall/load/identity"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/messages"
	"rollcall/presence"
)

// nodeOf returns a function that starts Rollcall, or the minimal server of target.ServeFloor, as the load tester does: with
// fsync, and without quotas or pacing.
func nodeOf(c target.Config) func(context.Context, *run) (*server, error) {
	return func(ctx context.Context, r *run) (*server, error) {
		key, err := identity.NewKey()
		if err != nil {
			return nil, err
		}
		keys, err := identity.ServeKey("127.0.0.1:0", key)
		if err != nil {
			return nil, err
		}
		s, err := r.startNode(ctx, c, identity.NewIssuer(keys.URL, key, identity.Needs{Tenant: make([]int32, r.users+1)}))
		if err != nil {
			return nil, errors.Join(err, keys.Close())
		}
		s.keys = keys
		return s, nil
	}
}

func (r *run) startNode(ctx context.Context, c target.Config, issuer *identity.Issuer) (*server, error) {
	users := issuer.Users()
	tokens := make([]string, len(users))
	for i := range tokens {
		var err error
		if tokens[i], err = issuer.Token(ctx, int32(i)); err != nil {
			return nil, err
		}
	}
	c.Sockets, c.Issuer = r.users, issuer.URL
	nodes, err := r.startFleet(ctx, c, users[0].Tenant)
	if err != nil {
		return nil, err
	}
	s := &server{nodes: nodes, skips: !c.Floor}
	s.speak = func() protocol {
		return &native{users: users, tokens: tokens, acknowledges: !c.Floor, stored: r.storedLists, hasDevice: r.day}
	}
	if !c.Floor { // a socket may send only two frames a second, so the hot user publishes by HTTP
		s.post = func(user int, payload []byte) (path, header, body string) {
			return "/v1/publish", "Authorization: Bearer " + tokens[user], fmt.Sprintf(`{"source":"note","note":%q}`, payload)
		}
	}
	return s, nil
}

// startFleet starts the nodes on the server's CPU, for one tenant without quotas.
func (r *run) startFleet(ctx context.Context, c target.Config, tenantID string) ([]*target.Node, error) {
	tenant, err := presence.ParseTenant(tenantID)
	if err != nil {
		return nil, err
	}
	c.Command, c.Dir, c.Audience = r.cpus.pinned(c.Command...), r.dir, identity.Audience
	c.Stored = &target.Stored{Policies: []presence.Policy{target.FreePolicy(tenant, target.Policy{Grace: presence.DefaultPolicy(tenant).Grace})}}
	if c.Nodes > 1 {
		secrets, err := r.writeSecrets()
		if err != nil {
			return nil, err
		}
		c.More = []string{"--secrets", secrets}
	}
	if r.tls != nil {
		c.More = append(c.More, "--tls-cert", r.tls.file, "--tls-key", r.tls.key)
	}
	fleet, err := target.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	return fleet.Nodes, nil
}

// native is Rollcall's protocol in protobuf. A payload is a note, and batches are acknowledged by the Go SDK's rules.
type native struct {
	webSocket
	users        []identity.User
	tokens       []string
	acknowledges bool
	stored       bool // the node is not asked to leave the watch list unstored
	hasDevice    bool // a login publishes the device

	pingFrom    time.Time // zero unless the connection pings; the time of its first ping until that is sent
	pingsByRule bool      // the first ping has been sent

	conn    *conn
	known   map[string]bool // contacts whose state has arrived during the login
	session connstate.Session
	state   connstate.Conn
	timer   wheel.Timer
}

func encode(c *conn, f *messages.ClientFrame) []byte {
	b, err := f.MarshalVT()
	c.check(err)
	return b
}

func (p *native) open(c *conn) {
	p.conn, p.timer.Target, p.known = c, p, make(map[string]bool, contacts+1)
	p.state = connstate.Conn{Session: &p.session, PingsOptional: !p.hasDevice}
	hello := &messages.Hello{Token: p.tokens[c.user], Endpoint: "compare", Device: "Desktop", LazyAcks: true, UnstoredList: !p.stored}
	p.upgrade(c, "/v1/stream", socket.Subprotocol, encode(c, p.state.Hello(hello)))
}

func (p *native) publish(c *conn, _ int, payload []byte) {
	note := &messages.SourcePublish{Source: "note", Note: &messages.Note{Content: string(payload)}}
	c.frame(wsBinary, encode(c, &messages.ClientFrame{Id: 2, Frame: &messages.ClientFrame_Publish{Publish: note}}))
}

// keepAlive makes the connection ping as the Go SDK does, but first after the given time.
func (p *native) keepAlive(quiet bool, after time.Duration) {
	c := p.conn
	if p.state.Quiet != quiet {
		p.state.Quiet = quiet
		p.ping(c.now)
	}
	if quiet {
		after += quietFrom
	}
	p.pingFrom = c.now.Add(after)
	p.pingsByRule = false
	p.Fire(nil, c.now)
}

func (p *native) ping(now time.Time) { p.conn.frame(wsBinary, encode(p.conn, p.state.Ping(now))) }

// pingDue returns when to ping, or false if a pong is awaited or the connection does not ping.
func (p *native) pingDue() (time.Time, bool) {
	if p.pingsByRule {
		return p.state.PingDue()
	}
	return p.pingFrom, !p.pingFrom.IsZero()
}

func (p *native) next(c *conn, in []byte) (int, error) { return p.unframe(c, in, p.onMessage) }

func (p *native) onMessage(c *conn, m []byte) error {
	defer p.sendDue(c.now)
	batch, isBatch, other, err := socket.Decode(m)
	switch {
	case err != nil:
		return err
	case isBatch:
		return p.onBatch(c, batch)
	case other.GetError() != nil:
		return fmt.Errorf("got %v", other)
	case p.state.Receive(other, c.now).Welcomed():
		if p.hasDevice {
			device := &messages.SourcePublish{Source: "client", Availability: "Available"}
			c.frame(wsBinary, encode(c, &messages.ClientFrame{Id: 3, Frame: &messages.ClientFrame_Publish{Publish: device}}))
		}
		watch := new(messages.WatchRequest)
		for _, u := range c.watchedBy(c.user) {
			watch.Add = append(watch.Add, p.users[u].MRI)
		}
		if c.confirm(1); watch.Add != nil {
			c.frame(wsBinary, encode(c, &messages.ClientFrame{Id: 1, Frame: &messages.ClientFrame_Watch{Watch: watch}}))
		}
	}
	return nil
}

func (p *native) onBatch(c *conn, b socket.Batch) error {
	fresh := p.session.Receiver.SizedBatch(b.Seq, len(b.Items), c.now)
	p.state.Hear(c.now)
	switch {
	case !fresh:
		return nil
	case c.unconfirmed > 0:
		return b.Each(p.onFirstState)
	}
	return c.receive(c.user, b.Items, c.now)
}

// onFirstState confirms the watch of a contact at its first state only. A contact who is logging in sends two.
func (p *native) onFirstState(item socket.Item) {
	if !p.known[string(item.User)] {
		p.known[string(item.User)] = true
		p.conn.confirm(1)
	}
}

// sendDue queues the ping and the acknowledgement that are due, and sets the timer for the next.
func (p *native) sendDue(now time.Time) {
	if at, pings := p.pingDue(); pings && !at.After(now) {
		p.ping(now)
		p.pingsByRule = true
	}
	if at, owed := p.state.AckDue(now); owed && p.acknowledges && !at.After(now) {
		p.conn.frame(wsBinary, socket.AckFrame(nil, p.state.Ack(now)))
	}

	next, armed := p.pingDue()
	if at, owed := p.state.AckDue(now); owed && p.acknowledges && (!armed || at.Before(next)) {
		next, armed = at, true
	}
	if armed {
		p.conn.timers.Schedule(&p.timer, next)
	}
}

// Fire implements wheel.Target.
func (p *native) Fire(_ *wheel.Timer, now time.Time) {
	p.sendDue(now)
	p.conn.flush()
}
