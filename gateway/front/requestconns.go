package front

import (
	"container/list"
	"net"
	"net/http"
)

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
