package sim

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rollcall/client"
	"rollcall/test/simnet"
)

// terminal is a client of the Go SDK on a machine of its own.
type terminal struct {
	*client.Client // nil for a follower
	world          *world
	process        *simnet.Process
	note           func(format string, args ...any)

	// These fields are guarded by world.mu.
	tried   *member         // the node that it has last sent a request to
	gateway *member         // of the present or last connection
	peer    *simnet.Process // the gateway's process; nil while the SDK has no connection
	since   time.Duration   // when it last connected
	attention
}

// newMachine returns a terminal without a client, and sets the addresses in c. The server with the index first is tried first.
func (w *world) newMachine(c *client.Config, first int, note func(format string, args ...any)) *terminal {
	t := &terminal{world: w, process: w.newProcess(), note: note, tried: w.servers[first], gateway: w.servers[first]}
	for _, m := range slices.Concat(w.servers[first:], w.servers[:first]) {
		c.Servers = append(c.Servers, m.url())
	}
	next := w.httpClient(t.process).Transport
	c.HTTP = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		w.locked(func() { t.tried = w.nodeAt("http://" + r.URL.Host) })
		return next.RoundTrip(r)
	})}
	return t
}

func (w *world) newTerminal(c client.Config, first int, note func(format string, args ...any)) *terminal {
	t := w.newMachine(&c, first, note)
	c.OnState = func(s client.State) {
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case s.Status == client.Connected:
			t.connected(w.nodeAt(s.Server))
		case t.peer != nil || s.Status == client.Waiting:
			t.peer = nil
			note("is %v%s", s.Status, outcome(s.Err))
		}
	}
	t.Client = must(client.New(c))
	return t
}

// connected notes a new connection. world.mu must be held.
func (t *terminal) connected(to *member) {
	t.gateway, t.peer, t.since = to, to.process, t.world.now()
	t.wasQuiet = t.quiet
	t.note("is connected to %v", to)
}

// connection returns the true state of the connection, which the SDK may not know yet. world.mu must be held.
func (t *terminal) connection() connection {
	if t == nil {
		return connection{}
	}
	c := connection{node: t.gateway.index, silent: !t.world.net.Reaches(t.process.IP, t.gateway.ip)}
	c.quiet, c.wasQuiet = t.quiet, t.wasQuiet
	c.up = t.peer != nil && !t.peer.Killed() && !c.silent
	c.unaware = t.peer != nil && !c.up
	c.knocks = !c.up && t.world.net.Reaches(t.process.IP, t.tried.ip)
	return c
}

func (w *world) nodeAt(url string) *member {
	return w.nodes[slices.IndexFunc(w.nodes[:], func(m *member) bool { return m.url() == url })]
}

func (w *world) newProcess() *simnet.Process {
	n := w.machines.Add(1)
	return w.net.Start(netip.AddrFrom4([4]byte{127, 1, byte(n >> 8), byte(n)}))
}

// transport is an http.RoundTripper.
type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// proxy stands between all clients and the nodes, to plant a fault.
type proxy func(r *http.Request, next transport) (*http.Response, error)

func (w *world) httpClient(p *simnet.Process) *http.Client {
	direct := &http.Transport{
		DialContext:     func(ctx context.Context, _, addr string) (net.Conn, error) { return p.Dial(ctx, addr) },
		IdleConnTimeout: 2 * auditEvery, DisableCompression: true,
	}
	return &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		if through := w.proxy.Load(); through != nil {
			return (*through)(r, direct.RoundTrip)
		}
		return direct.RoundTrip(r)
	})}
}

func (w *world) api(token string, at *member) *client.API {
	return must(client.NewAPI(client.Config{Server: at.url(), Token: client.StaticToken(token), HTTP: w.httpClient(w.newProcess())}))
}

// attempt gives a request the time that a person would.
func attempt(request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	return request(ctx)
}

// request calls a route that the SDK lacks.
func (w *world) request(method, url, token, body string) (answer []byte, err error) {
	err = attempt(func(ctx context.Context) error {
		r := must(http.NewRequestWithContext(ctx, method, url, strings.NewReader(body)))
		r.Header.Set("Content-Type", "application/json")
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		response, err := w.httpClient(w.newProcess()).Do(r)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		if answer, err = io.ReadAll(response.Body); response.StatusCode >= 300 {
			return fmt.Errorf("%s: %s", response.Status, answer)
		}
		return err
	})
	return answer, err
}
