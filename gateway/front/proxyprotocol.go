package front

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"sync"
	"time"

	proxyproto "github.com/pires/go-proxyproto"
)

// ProxyProtocol lets connections of trusted proxies begin with a header of the PROXY
// protocol, version 1 or 2, which has to come within the timeout. It is optional,
// since probes come from the same networks.
func (f *Front) ProxyProtocol(l net.Listener, timeout time.Duration) net.Listener {
	return &proxyListener{Listener: l, front: f, timeout: timeout}
}

type proxyListener struct {
	net.Listener
	front   *Front
	timeout time.Duration
}

func (l *proxyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if tcp, ok := c.(*net.TCPConn); ok && l.front.Proxies.trusts(hostAddr(c.RemoteAddr().String())) {
		return &proxiedConn{TCPConn: tcp, listener: l}, nil
	}
	return c, err
}

// proxiedConn reads the header in the connection's own goroutine. Unlike the library's
// connection it keeps no buffer afterwards, so that sockets can use the descriptor.
type proxiedConn struct {
	*net.TCPConn
	listener *proxyListener

	once   sync.Once
	client net.Addr
	early  []byte // came together with the header
}

// NetConn is the connection with the proxy's own address.
func (c *proxiedConn) NetConn() net.Conn { return c.TCPConn }

// RemoteAddr waits for the header. net/http asks for it before it sets any deadline.
func (c *proxiedConn) RemoteAddr() net.Addr {
	c.once.Do(c.readHeader)
	return c.client
}

func (c *proxiedConn) Read(b []byte) (int, error) {
	c.once.Do(c.readHeader)
	if len(c.early) == 0 {
		return c.TCPConn.Read(b)
	}
	n := copy(b, c.early)
	if c.early = c.early[n:]; len(c.early) == 0 {
		c.early = nil
	}
	return n, nil
}

func (c *proxiedConn) readHeader() {
	c.client = c.TCPConn.RemoteAddr()
	f, r := c.listener.front, bufio.NewReader(c.TCPConn)
	_ = c.SetReadDeadline(time.Now().Add(c.listener.timeout)) // on a closed connection the read fails too
	header, err := proxyproto.Read(r)
	_ = c.SetReadDeadline(time.Time{})
	if err != nil && !errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		if _, silent := errors.AsType[*net.OpError](err); !silent {
			f.RefuseConnection(RefusedProxyHeader, "from", c.client.String(), "error", cut(err.Error()))
		}
		hangUp(c)
		return
	}
	if err == nil && header.Command.IsProxy() {
		if source, _, ok := header.TCPAddrs(); ok {
			c.client = source
			if !f.Conns.attribute(c.TCPConn, source) {
				return
			}
		}
	}
	early, _ := r.Peek(r.Buffered()) // cannot fail
	c.early = bytes.Clone(early)
}
