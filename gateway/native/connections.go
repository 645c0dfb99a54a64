package native

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"time"
	"unique"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// The kinds of connections.
const (
	KindWebSocket = "websocket"
	KindEvents    = "events"
	KindFeed      = "feed"
)

// maxClient bounds what is kept of a client's name and version, in bytes.
const maxClient = 160

const closedByOperator = "closed_by_operator"

// connection is a socket, an event stream or the reader of a feed. No method blocks.
type connection interface {
	// goAway tells the client to connect elsewhere.
	goAway(h actors.Hint)
	// expel ends the connection with a close code.
	expel(code uint16, reason string)
	// describe leaves out what is in the arrival. Before the hello there is no Identity.
	describe() Connection
}

// arrival is all that is kept of a connection for operators: 32 bytes.
type arrival struct {
	at      int64 // unix µs, unique on this node
	address [16]byte
	client  unique.Handle[string]
}

func newArrival(r *http.Request, now time.Time) arrival {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // or else it is shown as ::
	client := cmp.Or(r.URL.Query().Get("client"), r.UserAgent())
	return arrival{now.UnixMicro(), from.Addr().As16(), unique.Make(strings.ToValidUTF8(client[:min(len(client), maxClient)], ""))}
}

// Connection is an open connection as operators see it.
type Connection struct {
	Kind     string
	Identity *auth.Identity
	Key      actors.EndpointKey // a feed has no ID
	Device   presence.Device
	Since    time.Time // no two of a node have the same microsecond
	Address  netip.Addr
	Client   string // the client's own text

	conn connection
	api  *API
}

// Close ends the connection. Without reconnect the client is told not to come back.
func (c *Connection) Close(reconnect bool) {
	defer c.api.unlist(c.conn)
	if reconnect {
		c.conn.goAway(actors.Hint{Delay: rand.N(leastSpread)})
		return
	}
	c.conn.expel(messages.CloseForbidden, closedByOperator)
}

// unlist hides a connection that was told to end. Its socket may stay open for some seconds, until
// the client has read the reason.
func (a *API) unlist(c connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, c)
}

// Connections lists those that have shown a token, in any order.
func (a *API) Connections() []Connection {
	type entry struct {
		conn connection
		arrival
	}
	a.mu.Lock()
	all := make([]entry, 0, len(a.open))
	for c, from := range a.open {
		all = append(all, entry{c, from})
	}
	a.mu.Unlock()
	list := make([]Connection, 0, len(all))
	for _, e := range all {
		if c := e.conn.describe(); c.Identity != nil {
			c.conn, c.Since, c.Address, c.Client = e.conn, time.UnixMicro(e.at), netip.AddrFrom16(e.address).Unmap(), e.client.Value()
			c.api = a
			list = append(list, c)
		}
	}
	return list
}

// EndRevoked ends those of the connections whose tokens are revoked, and counts them.
func (a *API) EndRevoked(list []Connection) (ended int) {
	for i := range list {
		if a.endIfRevoked(list[i].conn) {
			ended++
		}
	}
	return ended
}

// endIfRevoked is also called whenever a connection has got a token: the revocation may have
// come between the token's check and now.
func (a *API) endIfRevoked(c connection) bool {
	id := c.describe().Identity
	if id == nil || a.front.Verifier.Revoked(id) == nil {
		return false
	}
	c.expel(messages.CloseToken, auth.ErrRevoked.Code)
	a.unlist(c)
	return true
}

func (s *stream) expel(code uint16, reason string) { s.ws.Close(code, reason) }

func (s *stream) describe() Connection {
	id := s.lease.identity()
	if id == nil { // key and device may be being written
		return Connection{}
	}
	return Connection{Kind: KindWebSocket, Identity: id, Key: s.key, Device: s.device}
}

// expel drops the ticket, with which a browser would come back by itself.
func (e *events) expel(code uint16, reason string) {
	e.ticket.Revoke()
	e.end(code, reason)
}

func (e *events) describe() Connection {
	return Connection{Kind: KindEvents, Identity: e.id, Key: e.key, Device: e.device}
}

// feedReader is a request for the change feed.
type feedReader struct {
	id     *auth.Identity
	cancel context.CancelCauseFunc
}

func (f *feedReader) goAway(actors.Hint) { f.cancel(nil) }

func (f *feedReader) expel(code uint16, _ string) {
	if code == messages.CloseToken {
		f.cancel(auth.ErrRevoked)
		return
	}
	f.cancel(messages.ErrForbidden.With("an operator has closed the connection"))
}

func (f *feedReader) describe() Connection {
	return Connection{Kind: KindFeed, Identity: f.id, Key: actors.EndpointKey{User: front.EndpointOwner(f.id)}}
}
