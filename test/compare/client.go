//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"rollcall/internal/wheel"
)

// protocol is the client's side of one connection.
type protocol interface {
	// open starts to log c in and to watch its users. c.confirm must be called once for the login and once for each
	// watch.
	open(c *conn)
	// next handles the message at the start of in and returns its size, or 0 if the message is incomplete.
	next(c *conn, in []byte) (int, error)
}

// publishing is a protocol over which users publish.
type publishing interface {
	publish(c *conn, user int, payload []byte)
}

// client serves all connections from one thread.
type client struct {
	*ledger
	secure *tls.Config // nil without TLS
	naps   bool        // the client sleeps a little when it has nothing to do, because the server may need its CPU
	ports  []int       // the nodes' ports; connections go to them in turn
	poll   int
	conns  []*conn // indexed by user, followed by the connections that only publish
	ready  int
	timers *wheel.Wheel
	now    time.Time // time of the last read
	in     []byte
	events []unix.EpollEvent
	err    error // the first error
}

type conn struct {
	*client
	protocol
	fd, port, user int
	unconfirmed    int
	rest, out      []byte
	cipher         *cipher // nil without TLS
	pinger         *pinger // nil unless the connection pings
}

func newClient(l *ledger, ports []int) (*client, error) {
	poll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	return &client{
		ledger: l, ports: ports, poll: poll, timers: wheel.New(time.Millisecond, 1<<14),
		in: make([]byte, 1<<20), events: make([]unix.EpollEvent, 512),
	}, err
}

func (c *client) close() {
	for _, one := range c.conns {
		_ = unix.Close(one.fd)
	}
	_ = unix.Close(c.poll)
}

// signIns is the maximum number of concurrent logins.
const signIns = 64

// connect opens n more connections and waits until each watches its users.
func (c *client) connect(ctx context.Context, n int, speak func() protocol) error {
	total := len(c.conns) + n
	return c.until(ctx, func() bool {
		for len(c.conns) < min(total, c.ready+signIns) && c.err == nil {
			c.add(speak())
		}
		return c.ready == total
	})
}

func (c *client) add(p protocol) {
	one := &conn{client: c, protocol: p, user: len(c.conns), unconfirmed: 1 + len(c.watchedBy(len(c.conns)))}
	one.port = c.ports[one.user%len(c.ports)]
	c.conns = append(c.conns, one)
	one.dial()
}

// noSocket is the descriptor of a connection that is not open.
const noSocket = -1

// dial opens the connection's socket and starts its login.
func (c *conn) dial() {
	fd, err := dial(c.port)
	if c.fd = noSocket; err != nil {
		c.check(err)
		return
	}
	c.fd = fd
	if c.secure != nil {
		c.cipher, err = handshake(fd, c.secure)
		c.check(err)
	}
	c.check(unix.EpollCtl(c.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(c.user)}))
	c.open(c)
	c.flush()
}

// hangUp resets the connection's socket.
func (c *conn) hangUp() {
	c.stopPinger()
	c.check(unix.Close(c.fd))
	c.fd, c.rest = noSocket, nil
}

// maxWait is how long a server may make no progress before the run fails.
const maxWait = 30 * time.Second

// until handles the connections' input and calls step() between polls, until step returns true.
func (c *client) until(ctx context.Context, step func() bool) error {
	progress, since := -1, time.Now()
	for c.now = since; c.err == nil && ctx.Err() == nil && !step(); c.now = time.Now() {
		if p := c.ready + c.delivered; p != progress {
			progress, since = p, c.now
		} else if c.now.Sub(since) > maxWait {
			return fmt.Errorf("nothing for %s: %d of %d connections are ready, %d publishes have not reached all watchers",
				maxWait, c.ready, len(c.conns), c.inFlight)
		}
		c.timers.Advance(c.now)
		n, _ := unix.EpollWait(c.poll, c.events, 0) // on error, the next iteration polls again
		for _, e := range c.events[:max(n, 0)] {
			c.conns[e.Fd].read()
		}
		if n <= 0 && c.naps {
			nap()
		}
	}
	return errors.Join(c.err, ctx.Err())
}

func (c *conn) read() {
	n, err := transfer(unix.SYS_READ, c.fd, c.in[copy(c.in, c.rest):])
	if c.cipher != nil && n > 0 {
		n, err = c.cipher.decrypt(c.in[len(c.rest):], n)
	}
	c.now = time.Now()
	c.pinger.hear(c.now)
	in := c.in[:len(c.rest)+n]
	for n > 0 && len(in) > 0 && err == nil {
		n, err = c.next(c, in)
		in = in[n:]
	}
	c.check(err)
	c.rest = append(c.rest[:0], in...)
	c.flush()
}

func (c *conn) flush() {
	switch {
	case len(c.out) == 0 || c.err != nil:
	case c.cipher != nil:
		_, err := c.cipher.tls.Write(c.out)
		c.check(err)
	default:
		c.check(writeAll(c.fd, c.out))
	}
	c.out = c.out[:0]
}

func (c *conn) check(err error) {
	if err != nil && c.err == nil {
		c.err = fmt.Errorf("connection %d: %w", c.user, err)
	}
}

func (c *conn) confirm(n int) {
	if c.unconfirmed -= n; n > 0 && c.unconfirmed == 0 {
		c.ready++
	}
}

func (c *conn) printf(format string, args ...any) { c.out = fmt.Appendf(c.out, format, args...) }
