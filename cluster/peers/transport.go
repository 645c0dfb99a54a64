package peers

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
)

// VirtualSpace is the address part of a virtual actor's PID. Such a PID names the same actor on every node.
const VirtualSpace = "v"

// reloadEvery is the interval between checks for new certificates.
const reloadEvery = 5 * time.Second

// transport owns the data port and the incoming links, and passes their events to Peers.
type transport struct {
	peers *Peers
	name  string // this process's name
	port  net.Listener
	links acceptor

	stop    context.CancelFunc
	running sync.WaitGroup
}

func newTransport(p *Peers, port net.Listener) *transport {
	t := &transport{peers: p, name: p.config.Self.Name(), port: port}
	t.links = acceptor{Receiver: t, MaxEnvelope: maxEnvelope, Panics: p.panics}
	return t
}

// dial connects to the data port at addr.
func (t *transport) dial(ctx context.Context, addr string) (net.Conn, error) {
	if n := t.peers.config.Network; n != nil {
		return n.Dial(ctx, addr)
	}
	return dialTCP(ctx, addr)
}

func (t *transport) start() {
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	t.running.Go(func() { t.serve(ctx) })
	if t.peers.config.Credentials != nil {
		t.running.Go(func() { t.reload(ctx) })
	}
}

// connect gives an outbox its link, which connects when it is first used.
func (t *transport) connect(o *outbox) {
	l := newLink(linkConfig{
		Addr: o.to.Addr, To: o.to.Name(), From: t.name, Version: topology.CurrentProtocol, MaxBuffered: maxBuffered,
		Warnings: t.peers.warnings, Panics: t.peers.panics, Dial: t.dial, Secure: t.secure,
		Opened: func() {
			t.peers.metrics.connections.WithLabelValues("opened").Inc()
			o.opened()
		},
		Failed: func(err error) {
			t.peers.metrics.connections.WithLabelValues("lost").Inc()
			t.peers.warnings.Warn(o.to.Addr, "a connection to another node has ended", "err", logging.Truncate(err.Error()))
		},
		Broken: o.broken,
	})
	o.wire = l
	o.route = newRoute(o, l)
}

// CheckCaller returns the reason for refusing a connection, or "". It refuses one that is meant for another process or
// whose protocol version is too old. A member that is refused hands no shards over to this node.
func (t *transport) CheckCaller(host, to string, version uint64) (refusal string) {
	switch {
	case to != t.name:
		t.Refused("addressee")
		t.peers.warnings.Warn(host, "a link for another process was refused")
		return "this is not the process that the link is for"
	case version < topology.OldestProtocol:
		t.Refused("protocol")
		t.peers.warnings.Warn(host, "the link of a node was refused: "+refusals["protocol"])
		return fmt.Sprintf("this node reads version %d and later of the protocol between nodes, and not %d: see how to upgrade", topology.OldestProtocol, version)
	}
	return ""
}

func (t *transport) Receive(envelope []byte) { t.peers.receive(envelope) }
func (t *transport) Refused(reason string)   { t.peers.metrics.refuse(reason) }
func (t *transport) Oversized()              { t.peers.refused("unknown", "size") }

// reload periodically reads the certificates again.
func (t *transport) reload(ctx context.Context) {
	defer t.peers.panics.All("reading the certificates")
	for wheel.Await(ctx, reloadEvery) {
		t.peers.config.Credentials.Reload()
	}
}

// close closes the port and all incoming links. The outboxes must be closed first.
func (t *transport) close() {
	t.stop()
	_ = t.port.Close() // nothing waits to be written to a listener
	t.running.Wait()
	t.links.Close()
}
