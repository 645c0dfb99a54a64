//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"time"
)

const natsServer = "nats-server"

func startNATS(ctx context.Context, r *run) (*server, error) {
	n, err := r.startPeer(ctx, natsServer, "nats.conf", "listen: \"127.0.0.1:%d\"\nauthorization { token: compare }\n"+
		r.withTLS("tls { cert_file: %q, key_file: %q, handshake_first: true }\n"))
	return &server{nodes: n, speak: func() protocol { return nats{} }, keepAlive: 2 * time.Minute}, err
}

// nats is core NATS, without JetStream.
type nats struct{}

func (nats) open(c *conn) {
	c.printf("CONNECT %s\r\n", `{"verbose":false,"pedantic":false,"auth_token":"compare","protocol":1}`)
	for i, u := range c.watchedBy(c.user) {
		c.printf("SUB %s %d\r\n", topic(u), i+1)
	}
	c.printf("PING\r\n")
}

func (nats) publish(c *conn, user int, payload []byte) {
	c.printf("PUB %s %d\r\n%s\r\n", topic(user), len(payload), payload)
}

func (nats) ping(c *conn) { c.printf("PING\r\n") }

// next handles one line. A payload arrives as a line of its own.
func (nats) next(c *conn, in []byte) (int, error) {
	line := in[:bytes.IndexByte(in, '\n')+1]
	switch {
	case string(line) == "PONG\r\n":
		c.confirm(c.unconfirmed)
	case string(line) == "PING\r\n":
		c.printf("PONG\r\n")
	case bytes.HasPrefix(line, []byte("-ERR")):
		return 0, fmt.Errorf("got %q", line)
	}
	return len(line), c.receive(c.user, line, c.now)
}
