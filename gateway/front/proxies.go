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

// Proxies lists the networks of reverse proxies that are trusted to report a client's address.
type Proxies []netip.Prefix

// ParseProxies parses IP addresses and networks in CIDR notation.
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

// Forwarded returns a handler that replaces the RemoteAddr of requests from trusted proxies with the client's address.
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

// client returns the client's address from X-Forwarded-For or Forwarded. If the two headers disagree, it returns peer:
// most proxies write only one of them and pass the other on as the client sent it.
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

// firstUntrusted reads the list of hops from right to left and returns the first untrusted address. It does not parse
// the text further left, which the client controls, so an unclosed quotation mark there cannot hide later hops.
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

// forwardedFor returns the address in one element of a Forwarded header (RFC 7239 section 4).
func forwardedFor(element string) (a netip.Addr) {
	if strings.Count(element, `"`)%2 != 0 { // the element was split at a comma inside a quoted Host that the client chose
		return a
	}
	seen := false
	for pair := range strings.SplitSeq(element, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if !strings.EqualFold(name, "for") {
			continue
		}
		if seen { // one of the two "for" pairs was injected through the client's Host
			return netip.Addr{}
		}
		a, seen = hostAddr(strings.Trim(value, `"`)), true
	}
	return a
}

// hostAddr parses an address with an optional port. It returns the zero Addr for invalid input.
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

// ProxyProtocol wraps l so that connections from trusted proxies may begin with a PROXY protocol header, version 1 or
// 2. The header must arrive within timeout. It is optional, because health probes come from the same networks.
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

// proxiedConn reads the PROXY header on first use, so that Accept does not block. Unlike the connection type of
// go-proxyproto it keeps no buffer afterwards, which lets a WebSocket read from the file descriptor directly.
type proxiedConn struct {
	*net.TCPConn
	listener *proxyListener

	once   sync.Once
	client net.Addr
	early  []byte // bytes that were read together with the header and not yet returned
}

// NetConn returns the underlying connection, whose RemoteAddr is the proxy's.
func (c *proxiedConn) NetConn() net.Conn { return c.TCPConn }

// RemoteAddr waits for the header and returns the client's address. net/http calls it before it sets any deadline, so
// readHeader may reset the deadline.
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
