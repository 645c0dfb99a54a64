package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"rollcall/cluster/peers/internal/link"
	"rollcall/cluster/peers/internal/remoting"
	"rollcall/cluster/ratelog"
	"rollcall/internal/base/pause"
	"rollcall/internal/base/peerversion"
)

// Protocol is the version of the protocol between nodes that this node speaks and announces. This node reads every
// version from Oldest up, and skips the additions of newer ones. Package peerversion has the history.
const (
	Protocol = peerversion.Current
	Oldest   = peerversion.Oldest
)

// VirtualSpace is the address part of a virtual actor's PID. Such a PID names the same actor on every node.
const VirtualSpace = "v"

const (
	sweepEvery  = time.Second
	reloadEvery = 5 * time.Second // interval between checks for new certificates
)

// transport owns the data port, which gRPC streams and links share, and passes their events to Peers.
type transport struct {
	peers      *Peers
	name       string // this process's name
	port       dataPort
	handshaker *handshaker

	stop context.CancelFunc
	done sync.WaitGroup
}

func newTransport(p *Peers) *transport {
	t := &transport{peers: p, name: p.config.Self.Name()}
	t.handshaker = &handshaker{
		TransportCredentials: insecure.NewCredentials(), peers: p,
		links: link.Acceptor{Receiver: t, MaxEnvelope: maxEnvelope, Panics: p.panics},
	}
	if c := p.config.Credentials; c != nil {
		t.handshaker.TransportCredentials = c.transport()
	}
	return t
}

func (t *transport) openPort() (dataPort, error) {
	c := &t.peers.config
	if c.Network != nil {
		return openLinkPort(c.Network.Listener, t.handshaker), nil
	}
	return remoting.Open(remoting.Config{
		System: c.System, Bind: c.Bind, Advertise: c.Advertise,
		Version: Protocol, Window: maxUnacked, RetryMin: retryMin, RetryMax: retryMax,
		Credentials: t.handshaker, Owner: t, Log: c.Log, Warnings: t.peers.warnings,
	})
}

// dial connects to the data port at addr.
func (t *transport) dial(ctx context.Context, addr string) (net.Conn, error) {
	if n := t.peers.config.Network; n != nil {
		return n.Dial(ctx, addr)
	}
	return link.DialTCP(ctx, addr)
}

func (t *transport) open() (err error) {
	if t.port, err = t.openPort(); err != nil {
		t.handshaker.links.Close()
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	t.done.Go(func() { t.sweep(ctx) })
	return nil
}

func (t *transport) newLink(o *outbox) *link.Link {
	from := ""
	if o.to.Protocol >= peerversion.Relays {
		from = t.name
	}
	return link.New(link.Config{
		Addr: o.to.Addr, To: o.to.Name(), From: from, Version: Protocol, MaxBuffered: maxBuffered,
		Warnings: t.peers.warnings, Panics: t.peers.panics, Dial: t.dial,
		Secure: func(ctx context.Context, addr string, raw net.Conn) (net.Conn, error) {
			conn, _, err := t.handshaker.secure(ctx, addr, raw)
			return conn, err
		},
		Opened: func() {
			t.peers.metrics.connections.WithLabelValues("opened").Inc()
			o.opened()
		},
		Failed: func(err error) { t.Failed(o.to.Addr, err) },
		Broken: o.broken,
	})
}

// CheckCaller returns the reason for refusing a connection, or "". It refuses one that is meant for another process or
// whose protocol version is too old. A member that is refused hands no shards over to this node.
func (t *transport) CheckCaller(host, to string, version uint64) (refusal string) {
	switch {
	case to != t.name:
		t.Refused("addressee")
		t.peers.warnings.Warn(host, "a stream for another process was refused")
		return "this is not the process that the stream is for"
	case version < Oldest:
		t.Refused("protocol")
		t.peers.warnings.Warn(host, "the stream of a node was refused: "+refusals["protocol"])
		return fmt.Sprintf("this node reads version %d and later of the protocol between nodes, and not %d: see how to upgrade", Oldest, version)
	}
	return ""
}

func (t *transport) Receive(envelope []byte) { t.peers.receive(envelope) }
func (t *transport) Refused(reason string)   { t.peers.metrics.refuse(reason) }
func (t *transport) Oversized()              { t.peers.refused("unknown", "size") }

func (t *transport) Opened(addr string) {
	t.peers.metrics.connections.WithLabelValues("opened").Inc()
	if n := t.peers.roster.Load().byAddr[addr]; n != nil && n.out.link == nil {
		n.out.opened()
	}
}

func (t *transport) Failed(addr string, err error) {
	t.peers.metrics.connections.WithLabelValues("lost").Inc()
	t.peers.warnings.Warn(addr, "a connection to another node has ended", "err", ratelog.Truncate(err.Error()))
}

func (t *transport) Broken(addr string) {
	if n := t.peers.roster.Load().byAddr[addr]; n != nil && n.out.link == nil {
		n.out.broken()
	}
}

func (t *transport) setMembers(r *roster) {
	wanted := make(map[string]string, len(r.byAddr))
	for addr, n := range r.byAddr {
		wanted[addr] = n.member.Name()
	}
	t.port.SetPeers(wanted)
}

// sweep periodically ends unused gRPC writers and reloads the certificates.
func (t *transport) sweep(ctx context.Context) {
	defer t.peers.panics.All("the connections to other nodes")
	for reload := reloadEvery; pause.For(ctx, sweepEvery) == nil; reload -= sweepEvery {
		t.port.Sweep()
		if reload <= 0 && t.peers.config.Credentials != nil {
			t.peers.config.Credentials.Reload()
			reload = reloadEvery
		}
	}
}

// close closes the port and all incoming links. The outboxes must be closed first.
func (t *transport) close() {
	t.stop()
	t.done.Wait()
	t.port.Close()
	t.handshaker.links.Close()
}

// handshaker does the handshake of every connection and counts the failures. It passes incoming plain TCP links to the
// link.Acceptor, and leaves the other connections to gRPC.
type handshaker struct {
	credentials.TransportCredentials
	peers *Peers
	links link.Acceptor
}

// ServerHandshake is called by gRPC for each incoming connection, with a deadline of link.HandshakeTime.
func (h *handshaker) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	link.Tune(raw, h.peers.warnings)
	conn, info, err := h.TransportCredentials.ServerHandshake(link.Wrap(raw))
	if err != nil && !hungUp(err) {
		h.peers.metrics.refuse("handshake")
		h.peers.warnings.Warn(link.Host(raw.RemoteAddr()), "a connection was refused", "err", ratelog.Truncate(err.Error()))
	}
	if err == nil {
		conn, err = h.links.Dispatch(conn)
	}
	if errors.Is(err, link.ErrAccepted) {
		err = credentials.ErrConnDispatched
	}
	return conn, info, err
}

// hungUp reports whether a handshake failed because the caller gave it up, as a member does that has found another path.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// ClientHandshake is called by gRPC for a connection to a peer.
func (h *handshaker) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	link.Tune(raw, h.peers.warnings)
	return h.secure(ctx, authority, raw)
}

// secure does the client's TLS handshake, and counts and logs a refusal.
func (h *handshaker) secure(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil && ctx.Err() == nil {
		h.peers.metrics.refuse("handshake")
		h.peers.warnings.Warn(raw.RemoteAddr().String(), "another node was not accepted", "err", ratelog.Truncate(err.Error()))
	}
	return conn, info, err
}

func (h *handshaker) Clone() credentials.TransportCredentials { return h }
