package native

import (
	"context"
	"math/rand/v2"
	"time"

	"rollcall/gateway/front"
	"rollcall/messages"
)

// maxTurnWait is how long a new connection waits for the cluster's backlog. Clients give a
// handshake 15 s, and the server gives a request 10 s.
const maxTurnWait = 8 * time.Second

// awaitTurn is actors.System.AdmitLogin with a limit, and with the errors that a client gets.
func (a *API) awaitTurn(ctx context.Context) (greeted func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	defer context.AfterFunc(a.ctx, func() {
		defer a.front.Panics.One("a connection")
		cancel()
	})()
	switch greeted, err = a.front.Actors.AdmitLogin(ctx); {
	case err == nil:
		return greeted, nil
	case a.ctx.Err() != nil:
		return nil, messages.ErrClosing
	}
	return nil, front.ErrConnections.With("the cluster is too busy for new connections, try again").After(time.Second + rand.N(4*time.Second))
}
