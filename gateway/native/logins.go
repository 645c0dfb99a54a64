package native

import (
	"context"
	"math/rand/v2"
	"time"

	"rollcall/gateway/front"
	"rollcall/messages"
)

const (
	// maxTurnWait is how long a new connection waits for the cluster's backlog. Clients give a
	// handshake 15 s, and the server gives a request 10 s.
	maxTurnWait = 8 * time.Second
	// minLoginRate is how many connections a second a node admits under any backlog.
	minLoginRate = 10
)

// awaitTurn holds a new connection back while its login would slow down those who are connected.
func (a *API) awaitTurn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	defer context.AfterFunc(a.ctx, func() {
		defer a.front.Panics.One("a connection")
		cancel()
	})()
	switch err := a.logins.Wait(ctx); {
	case err == nil:
		return nil
	case a.ctx.Err() != nil:
		return messages.ErrClosing
	}
	return front.ErrConnections.With("the cluster is too busy for new connections, try again").After(time.Second + rand.N(4*time.Second))
}
