package native

import (
	"math/rand/v2"
	"slices"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/actors/online"
)

// moveSpread is the longest delay of a moved client. It is far below the shortest grace period.
const moveSpread = 250 * time.Millisecond

// Movable returns the WebSockets that may as well be at another gateway. One with a place is where its balancer wants it.
func (a *API) Movable() []Connection {
	return slices.DeleteFunc(a.Connections(), func(c Connection) bool {
		s, isSocket := c.conn.(*stream)
		return !isSocket || s.placed
	})
}

// Move tells the client to connect again. It names no gateway, because nothing says that the client could reach one's own
// address: behind a balancer the client gets that one's choice, and with several addresses it takes its next.
func (c *Connection) Move() {
	c.conn.endsBecause(online.Moved)
	c.conn.goAway(endpoint.Hint{Delay: rand.N(moveSpread)})
	c.api.unlist(c.conn)
}
