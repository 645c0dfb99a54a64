package front

import (
	"container/list"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"rollcall/gateway/usage"
	"rollcall/limit"
)

// ConnLimiter counts connections: those of HTTP requests as the server reports them,
// and the sockets and streams that live on by themselves.
type ConnLimiter struct {
	limits  Limits
	usage   *usage.Ledger // nil: refusals are not ranked
	proxies Proxies
	now     func() time.Time

	refused func(Refused) // is told of connections that are closed unheard

	mu       sync.Mutex
	most     int // connections of all kinds that there are files for
	total    int // sockets
	http     requestConns
	sockets  map[netip.Addr]int
	requests addressConns
	rate     limit.Bucket
	memory   int64
	measured time.Time
	measure  func() int64
}

// memoryEvery is how often the memory in use is read.
const memoryEvery = 250 * time.Millisecond

func newConnLimiter(l Limits, now func() time.Time) *ConnLimiter {
	if l.Memory == 0 {
		if most := debug.SetMemoryLimit(-1); most < math.MaxInt64 {
			l.Memory = most / 100 * 85
		}
	}
	return &ConnLimiter{
		limits: l, now: now, measure: memoryInUse, refused: func(Refused) {}, most: math.MaxInt, http: newRequestConns(),
		sockets: make(map[netip.Addr]int), requests: newAddressConns(),
	}
}

// memoryInUse is what GOMEMLIMIT bounds.
func memoryInUse() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
}

// source64 is what counts as one source: an IPv4 address, an IPv6 network of 64
// bits. All callers without an address are one source.
func source64(remote string) netip.Addr {
	at, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{}
	}
	a := at.Addr().Unmap().WithZone("")
	if a.Is4() {
		return a
	}
	p, err := a.Prefix(64)
	if err != nil {
		return a
	}
	return p.Addr()
}

// ConnSlot is one socket's place among those that a node takes.
type ConnSlot struct {
	limiter *ConnLimiter
	from    netip.Addr
}

// Acquire admits one socket or stream of a remote address, as http.Request has
// it, or says why not. Release must be called when it has ended.
func (l *ConnLimiter) Acquire(remote string) (ConnSlot, error) {
	from := source64(remote)
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.total >= min(l.limits.Sockets, socketsOf(l.most)):
		return ConnSlot{}, ErrConnections.After(spread())
	case l.sockets[from] >= l.limits.PerAddress:
		return ConnSlot{}, ErrAddress
	case l.short(now):
		return ConnSlot{}, ErrMemory
	}
	if ok, _ := l.rate.Take(now, l.limits.Handshakes); !ok {
		return ConnSlot{}, ErrConnections.With("too many new connections at once, try again").After(spread())
	}
	l.total++
	l.sockets[from]++
	return ConnSlot{l, from}, nil
}

// spread is when to come back: 1 to 30 s, so that those who were refused
// together do not return together.
func spread() time.Duration { return time.Second + rand.N(29*time.Second) }

// short says whether memory is short, from a reading at most memoryEvery old.
func (l *ConnLimiter) short(now time.Time) bool {
	if l.limits.Memory == 0 {
		return false
	}
	if age := now.Sub(l.measured); age >= memoryEvery || age < 0 {
		l.memory, l.measured = l.measure(), now
	}
	return l.memory >= l.limits.Memory
}

// Scarce says whether memory is so short that refusing newcomers is not enough:
// 92 % of GOMEMLIMIT where newcomers are refused at 85 %.
func (l *ConnLimiter) Scarce() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.short(l.now()) && l.memory >= l.limits.Memory/85*92
}

// Release gives the place back. It is called once.
func (s ConnSlot) Release() {
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	s.limiter.total--
	drop(s.limiter.sockets, s.from)
}

func drop(m map[netip.Addr]int, a netip.Addr) {
	if m[a]--; m[a] <= 0 {
		delete(m, a)
	}
}

// socketsOf leaves a sixteenth of the connections to plain requests, as those of
// health checks.
func socketsOf(connections int) int { return connections - connections/16 }

// SetMax sets how many connections of all kinds there are files for.
func (l *ConnLimiter) SetMax(connections int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.most = connections
}

// ConnState counts the server's connections by source and closes those beyond
// the limit: http.Server.ConnState.
func (l *ConnLimiter) ConnState(c net.Conn, s http.ConnState) {
	c = bare(c) // its RemoteAddr never waits
	if s == http.StateNew && !l.attribute(c, c.RemoteAddr()) {
		return
	}
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests.track(c, s, now)
	l.count(c, s)
}

// attribute counts a connection for its source; false means that it was closed.
// Those of a trusted proxy carry the requests of many, and are not counted.
func (l *ConnLimiter) attribute(c net.Conn, source net.Addr) bool {
	remote, now := source.String(), l.now()
	if l.proxies.trusts(hostAddr(remote)) {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	surplus := l.requests.add(c, source64(remote), l.limits.PerAddress, now)
	if surplus != nil {
		l.refused(RefusedAddress)
		hangUp(surplus)
	}
	if surplus == c && l.usage != nil {
		l.usage.Refused(source64(remote))
	}
	return surplus != c
}

// OperatorState is ConnState for the administration, where addresses do not
// matter.
func (l *ConnLimiter) OperatorState(c net.Conn, s http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count(c, s)
}

func (l *ConnLimiter) count(c net.Conn, s http.ConnState) {
	l.http.track(c, s)
	if s == http.StateNew && l.total+l.http.size() > l.most {
		l.refused(RefusedFiles)
		l.http.closeIdlest() // this one, if no other is silent
	}
}

// Sockets is the number of sockets and streams that are open.
func (l *ConnLimiter) Sockets() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// SetLimits replaces Sockets, PerAddress and Handshakes. Open connections stay, also beyond a lower limit.
func (l *ConnLimiter) SetLimits(to Limits) {
	to = to.defaults()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limits.Sockets, l.limits.PerAddress, l.limits.Handshakes = to.Sockets, to.PerAddress, to.Handshakes
}

// Limits are those in force; Config.Limits are those of the start.
func (l *ConnLimiter) Limits() Limits {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limits
}

// firstRequestTime is how long a new connection keeps its place without a request.
const firstRequestTime = time.Second

// addressConns are the connections of HTTP requests by source. At a source's limit an idle
// one gives way to a new one: a probe may share its address with any number of clients.
type addressConns struct {
	source map[net.Conn]netip.Addr
	idle   map[netip.Addr]map[net.Conn]time.Time // from when on; zero: a request is under way
}

func newAddressConns() addressConns {
	return addressConns{source: make(map[net.Conn]netip.Addr), idle: make(map[netip.Addr]map[net.Conn]time.Time)}
}

// add returns the connection that has to go, which may be c, or nil.
func (a *addressConns) add(c net.Conn, from netip.Addr, most int, now time.Time) (surplus net.Conn) {
	if len(a.idle[from]) >= most {
		if surplus = a.idlest(from, now); surplus == nil {
			return c
		}
		a.remove(surplus)
	}
	if a.idle[from] == nil {
		a.idle[from] = make(map[net.Conn]time.Time)
	}
	a.source[c], a.idle[from][c] = from, now.Add(firstRequestTime)
	return surplus
}

func (a *addressConns) idlest(from netip.Addr, now time.Time) (found net.Conn) {
	earliest := now
	for c, since := range a.idle[from] {
		if !since.IsZero() && !since.After(earliest) {
			found, earliest = c, since
		}
	}
	return found
}

// track follows what the server reports about a connection that was added.
func (a *addressConns) track(c net.Conn, s http.ConnState, now time.Time) {
	from, counted := a.source[c]
	if !counted {
		return
	}
	switch s {
	case http.StateActive:
		a.idle[from][c] = time.Time{}
	case http.StateIdle:
		a.idle[from][c] = now
	case http.StateHijacked, http.StateClosed:
		a.remove(c)
	}
}

func (a *addressConns) remove(c net.Conn) {
	from := a.source[c]
	delete(a.source, c)
	if delete(a.idle[from], c); len(a.idle[from]) == 0 {
		delete(a.idle, from)
	}
}

// requestConns are the connections of HTTP requests. Those between two requests, or
// before the first, wait in the order in which they fell silent: at the limit
// a new connection takes the place of the one that is silent longest.
type requestConns struct {
	places map[net.Conn]*list.Element // nil: a request is under way
	silent list.List                  // of net.Conn
}

func newRequestConns() requestConns { return requestConns{places: make(map[net.Conn]*list.Element)} }

func (c *requestConns) size() int { return len(c.places) }

// track follows what the server reports about a connection.
func (c *requestConns) track(nc net.Conn, s http.ConnState) {
	at, here := c.places[nc]
	if !here && s != http.StateNew {
		return // it had to go
	}
	if at != nil {
		c.silent.Remove(at)
	}
	switch s {
	case http.StateNew, http.StateIdle:
		c.places[nc] = c.silent.PushBack(nc)
	case http.StateActive:
		c.places[nc] = nil
	case http.StateHijacked, http.StateClosed:
		delete(c.places, nc)
	}
}

// closeIdlest closes the connection that is silent longest.
func (c *requestConns) closeIdlest() {
	if first := c.silent.Front(); first != nil {
		nc := c.silent.Remove(first).(net.Conn)
		delete(c.places, nc)
		hangUp(nc)
	}
}

// hangUp closes a connection without a word that might have to wait.
func hangUp(nc net.Conn) {
	_ = bare(nc).Close() // the server sees it and reports StateClosed
}

// bare is the connection under TLS and the PROXY protocol.
func bare(nc net.Conn) net.Conn {
	if outer, ok := nc.(interface{ NetConn() net.Conn }); ok {
		return bare(outer.NetConn())
	}
	return nc
}

// Refused is why a connection was closed before anybody was heard.
type Refused string

// The reasons, as the metric has them.
const (
	RefusedAddress     Refused = "address"
	RefusedFiles       Refused = "files"
	RefusedError       Refused = "error"
	RefusedProxyHeader Refused = "proxy_header"
)

var unheard = map[Refused]string{
	RefusedAddress:     "connections of one address are closed: there are too many (--max-sockets-per-address)",
	RefusedFiles:       "connections that say nothing are closed for new ones: raise the limit of open files",
	RefusedError:       "connections cannot be accepted",
	RefusedProxyHeader: "a connection of a trusted proxy is closed: its PROXY header cannot be read",
}

// RefuseConnection counts a connection that was closed unheard or not accepted,
// and says so once a minute.
func (f *Front) RefuseConnection(why Refused, about ...any) {
	f.metrics.connections.WithLabelValues(string(why)).Inc()
	f.refused.Warn("clients", unheard[why], about...)
}
