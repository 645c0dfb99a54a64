package front

import (
	"net"
	"net/http"
	"net/netip"
	"time"
)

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
