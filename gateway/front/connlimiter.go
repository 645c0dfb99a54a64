package front

import (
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
