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
	"rollcall/internal/testkit/simnet"
)

// terminal is a client of the Go SDK on a machine of its own.
type terminal struct {
	*client.Client
	world   *world
	process *simnet.Process

	gateway *member         // of the present or last connection
	peer    *simnet.Process // the gateway's process; nil while the SDK has no connection
	since   time.Duration   // when it last connected
}

// newTerminal starts a client that tries the server with the index first before the others.
func (w *world) newTerminal(c client.Config, first int, note func(format string, args ...any)) *terminal {
	t := &terminal{world: w, process: w.newProcess(), gateway: w.nodes[first]}
	c.Servers, c.HTTP = slices.Concat(w.servers[first:], w.servers[:first]), httpClient(t.process)
	c.OnState = func(s client.State) {
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case s.Status == client.Connected:
			t.gateway = w.nodeAt(s.Server)
			t.peer, t.since = t.gateway.process, w.now()
			note("is connected to %v", t.gateway)
		case t.peer != nil || s.Status == client.Waiting:
			t.peer = nil
			note("is %v%s", s.Status, outcome(s.Err))
		}
	}
	t.Client = must(client.New(c))
	return t
}

// connection returns the true state of the connection, which the SDK may not know yet. world.mu must be held.
func (t *terminal) connection() connection {
	if t == nil {
		return connection{}
	}
	silent := !t.world.net.Reaches(t.process.IP, t.gateway.ip)
	return connection{node: t.gateway.index, up: t.peer != nil && !t.peer.Killed() && !silent, silent: silent}
}

func (w *world) nodeAt(url string) *member {
	return w.nodes[slices.IndexFunc(w.nodes[:], func(m *member) bool { return m.url() == url })]
}

func (w *world) newProcess() *simnet.Process {
	n := w.machines.Add(1)
	return w.net.Start(netip.AddrFrom4([4]byte{127, 1, byte(n >> 8), byte(n)}))
}

func httpClient(p *simnet.Process) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:     func(ctx context.Context, _, addr string) (net.Conn, error) { return p.Dial(ctx, addr) },
		IdleConnTimeout: 2 * auditEvery, DisableCompression: true,
	}}
}

func (w *world) api(token, server string) *client.API {
	return must(client.NewAPI(client.Config{Server: server, Token: client.StaticToken(token), HTTP: httpClient(w.newProcess())}))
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
		response, err := httpClient(w.newProcess()).Do(r)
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
