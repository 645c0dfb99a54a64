package native

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"rollcall/gateway/apispec"
	"rollcall/gateway/front"
	"rollcall/persistence/changefeed"

	"rollcall/actors/endpoint"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
)

// API is the http.Handler of the native protocol.
type API struct {
	front   *front.Front
	feed    *changefeed.Server
	sockets *wsconn.Config
	mux     *http.ServeMux
	closes  closes
	tickets *ticketOffice
	notices *changeNotices

	began      time.Time
	clockAhead time.Duration // how far front.Now was then ahead of time.Now; 0 unless the node was given a clock of its own

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	mu       sync.Mutex
	open     map[connection]arrival
	revoked  []revoked // the oldest first
	arrived  int64     // arrival time of the newest connection, in Unix microseconds
	refusing bool      // new connections are refused
	closed   bool
	live     sync.WaitGroup // counts the open sockets, event streams and feeds
}

// New returns an API. Call Close to end its connections.
func New(f *front.Front, feed *changefeed.Server) *API {
	a := &API{front: f, feed: feed, mux: http.NewServeMux(), open: make(map[connection]arrival)}
	a.began = f.Now()
	a.clockAhead = time.Until(a.began).Round(time.Second)
	a.closes = newCloses(f.Registerer)
	a.tickets = newTicketOffice(f.Actors.Cluster(), f.Now)
	f.Actors.ServeTickets(a.tickets.Serve)
	f.Actors.UseDirectory(f.Directory.Of)
	a.notices = newChangeNotices(f)
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.sockets = &wsconn.Config{
		MaxMessage: maxListMessage, Subprotocols: []string{protocolJSON, protocolProto}, Origin: a.origin,
	}
	a.mux.HandleFunc("GET /v1/stream", a.serveStream)
	a.mux.HandleFunc("GET /v1/events", a.serveEvents)
	a.mux.HandleFunc("GET /v1/time", f.ServeTime)
	a.mux.HandleFunc("GET /v1/openapi.json", apispec.ServeOpenAPI)
	a.mux.HandleFunc("GET /v1/frames.schema.json", apispec.ServeFrames)
	a.mux.HandleFunc("POST /v1/ticket", a.serveTicket)
	a.mux.HandleFunc("POST /v1/publish", a.servePublish)
	a.mux.HandleFunc("POST /v1/watch", a.serveWatch)
	a.mux.HandleFunc("POST /trouter/", a.serveTrouter)
	a.mux.HandleFunc("GET /v1/presence", a.servePresence)
	a.mux.HandleFunc("POST /v1/presence", a.servePresence)
	a.mux.HandleFunc("GET /v1/room", a.serveRoom)
	a.mux.HandleFunc("GET /v1/rooms", a.serveRooms)
	a.mux.HandleFunc("PUT /v1/groups/{id}", a.serveGroupWrite)
	a.mux.HandleFunc("PATCH /v1/groups/{id}", a.serveGroupWrite)
	a.mux.HandleFunc("DELETE /v1/groups/{id}", a.serveGroupWrite)
	a.mux.HandleFunc("POST /v1/ids", a.serveIDs)
	a.mux.HandleFunc("GET /v1/changes", a.serveChanges)
	a.mux.HandleFunc("POST /v1/changes", a.serveChanges)
	routeMe(a.mux, f)
	routeDirectory(a.mux, f)
	routeConnectors(a.mux, f)
	return a
}

// ServeHTTP serves all paths under /v1/ and /trouter/.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := a.reportIgnored(w, r); err != nil {
		front.WriteError(w, err)
		return
	}
	front.Route(a.mux, w, r)
}

// origin reports whether a web page of the given origin may open a WebSocket. Pages served by this node may, and so may
// the origins that the operator has allowed.
func (a *API) origin(origin, host string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return false
	}
	return strings.EqualFold(u.Host, host) || a.front.Admits(origin)
}

// Refuse makes the API reject new sockets, event streams and change feeds. Open connections are not affected.
func (a *API) Refuse() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusing = true
}

// enter counts a new long-lived connection, or returns ErrClosing if the node does not serve or is shutting down. Each
// successful call must be paired with a call to leave or give.
func (a *API) enter() error {
	if err := a.front.Actors.Ready(); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.refusing {
		return messages.ErrClosing
	}
	a.live.Add(1)
	return nil
}

// register adds an admitted connection to a.open, where Close and the admin API can find it.
func (a *API) register(c connection, r *http.Request) {
	from := newArrival(r, a.front.Now())
	a.mu.Lock()
	from.at = max(from.at, a.arrived+1)
	a.open[c], a.arrived = from, from.at
	closed := a.closed
	a.mu.Unlock()
	if closed {
		c.goAway(endpoint.Hint{Delay: rand.N(leastSpread)})
	}
	a.endIfRevoked(c)
}

func (a *API) leave(c connection) {
	a.unlist(c)
	a.live.Done()
}

// admit reserves a slot for a new connection. If it cannot, it writes the error response and ok is false. The caller
// must call greeted once the client's hello has been handled.
func (a *API) admit(w http.ResponseWriter, r *http.Request) (slot front.ConnSlot, greeted func(), ok bool) {
	err := a.enter()
	if err == nil {
		if slot, err = a.front.Conns.Acquire(r.RemoteAddr); err == nil {
			if greeted, err = a.awaitTurn(r.Context()); err == nil {
				return slot, greeted, true
			}
			slot.Release()
		}
		a.live.Done()
	}
	front.WriteError(w, err)
	return slot, nil, false
}

func (a *API) give(slot front.ConnSlot) {
	slot.Release()
	a.live.Done()
}

const (
	leastSpread = time.Second
	// mostSpread is the longest reconnect delay. It is short enough for a client to reconnect within a short grace
	// period; a client that returns later is shown as offline in between.
	mostSpread = 5 * time.Second
)

// spread returns the period over which n disconnected clients should spread their reconnects, so that they stay within
// the handshake rate limit. The result is between leastSpread and mostSpread.
func (a *API) spread(n int) time.Duration {
	r := a.front.Conns.Limits().Handshakes
	return min(max(r.Per*time.Duration(n)/time.Duration(max(r.Count, 1)), leastSpread), mostSpread)
}

// Dismiss tells every client that it should reconnect to the same address. An SDK that is refused there tries its next one.
func (a *API) Dismiss() {
	a.mu.Lock()
	all := slices.Collect(maps.Keys(a.open))
	a.mu.Unlock()
	within := a.spread(len(all))
	for _, c := range all {
		c.goAway(endpoint.Hint{Delay: rand.N(within)})
		a.unlist(c)
	}
}

// Close dismisses all clients, and waits until their connections have ended. That takes a few seconds at most, even if
// clients do not respond.
func (a *API) Close() {
	a.mu.Lock()
	a.refusing, a.closed = true, true
	a.mu.Unlock()
	a.cancel()
	a.Dismiss()
	a.live.Wait()
	a.notices.pacer.Wait()
}

// Panics returns the number of socket callbacks that have panicked. Each is a bug.
func (a *API) Panics() uint64 { return a.sockets.Panics() }

// requestTimeout limits how long an HTTP request waits for actors.
const requestTimeout = 10 * time.Second

func requestContext(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.Context(), requestTimeout)
}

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
