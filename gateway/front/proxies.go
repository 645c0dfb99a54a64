package front

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	proxyproto "github.com/pires/go-proxyproto"
)

// Proxies are the networks of reverse proxies whose word on a client's address is believed.
type Proxies []netip.Prefix

// ParseProxies reads addresses and networks in CIDR notation.
func ParseProxies(typed []string) (Proxies, error) {
	var p Proxies
	for _, text := range strings.Fields(strings.Join(typed, " ")) {
		network, err := netip.ParsePrefix(text)
		if a, errAddr := netip.ParseAddr(strings.Trim(text, "[]")); errAddr == nil {
			network, err = netip.PrefixFrom(a, a.BitLen()), nil
		}
		if network.Addr().Is4In6() {
			network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-96)
		}
		if err != nil || !network.IsValid() {
			return nil, fmt.Errorf("want an address or a network, as 10.0.0.5 or 10.0.0.0/8, not %q", text)
		}
		p = append(p, network)
	}
	return p, nil
}

func (p Proxies) trusts(a netip.Addr) bool {
	return slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(a) })
}

// Forwarded gives the requests of trusted proxies their client's address as RemoteAddr.
func (p Proxies) Forwarded(next http.Handler) http.Handler {
	if len(p) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer := hostAddr(r.RemoteAddr)
		if client := p.client(peer, r.Header); client != peer {
			r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		}
		next.ServeHTTP(w, r)
	})
}

// client believes neither header where the two disagree: most proxies write one, and
// pass the other on as the client has sent it.
func (p Proxies) client(peer netip.Addr, h http.Header) netip.Addr {
	plain, standard := h.Values("X-Forwarded-For"), h.Values("Forwarded")
	byPlain, byStandard := p.firstUntrusted(peer, plain, hostAddr), p.firstUntrusted(peer, standard, forwardedFor)
	switch {
	case len(plain) == 0:
		return byStandard
	case len(standard) == 0 || byPlain == byStandard:
		return byPlain
	}
	return peer
}

// firstUntrusted follows the hops back while they are trusted. The part further left is the
// client's own text, so it is not parsed: an open quotation mark there hides nothing.
func (p Proxies) firstUntrusted(at netip.Addr, lines []string, parse func(string) netip.Addr) netip.Addr {
	for hops := strings.Join(lines, ","); p.trusts(at); {
		hops = strings.TrimRight(hops, ", \t")
		last := strings.LastIndexByte(hops, ',') + 1
		before := parse(hops[last:])
		if !before.IsValid() {
			break
		}
		at, hops = before, hops[:last]
	}
	return at
}

// forwardedFor reads one element of Forwarded (RFC 7239 section 4).
func forwardedFor(element string) (a netip.Addr) {
	if strings.Count(element, `"`)%2 != 0 { // the comma before it came inside the client's Host
		return a
	}
	seen := false
	for pair := range strings.SplitSeq(element, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if !strings.EqualFold(name, "for") {
			continue
		}
		if seen { // one of the two came inside the client's Host
			return netip.Addr{}
		}
		a, seen = hostAddr(strings.Trim(value, `"`)), true
	}
	return a
}

// hostAddr reads an address with or without a port; what is none gives the zero value.
func hostAddr(text string) netip.Addr {
	text = strings.TrimSpace(text)
	if inner, ok := strings.CutPrefix(text, "["); ok {
		text, _, _ = strings.Cut(inner, "]")
	} else if strings.Count(text, ":") == 1 {
		text, _, _ = strings.Cut(text, ":")
	}
	a, _ := netip.ParseAddr(text)
	return a.Unmap().WithZone("")
}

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
