package native

import (
	"context"
	"math/rand/v2"
	"time"

	"rollcall/gateway/front"
	"rollcall/messages"
)

// maxTurnWait is how long a new connection may wait while the cluster is busy. It is shorter than the clients'
// handshake timeout (15 s) and the server's request timeout (10 s).
const maxTurnWait = 8 * time.Second

// awaitTurn waits up to maxTurnWait until the cluster has capacity for another login. Its errors can be sent to the
// client. Call greeted once the connection's hello has been handled.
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
