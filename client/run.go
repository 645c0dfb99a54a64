package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"rollcall/client/connstate"
	"rollcall/internal/pause"
	"rollcall/messages"
)

const (
	// stepTimeout is the timeout for each step of connecting, and for each write or HTTP request.
	stepTimeout = connstate.StepTimeout
	// maxFrame is the maximum size of a received frame in bytes. Real batches are much smaller.
	maxFrame = 1 << 20
)

// run reconnects until the client is closed or fails permanently.
func (c *Client) run() {
	var backoff connstate.Backoff
	failures, refusals := 0, 0
	for {
		var lasted time.Duration
		var h *hint
		var err error
		t := c.nextTurn()
		if t.rests {
			c.closeIdle()
			<-t.Done()
		} else {
			lasted, h, err = c.connect(t)
		}
		if cause := context.Cause(c.ctx); cause != nil {
			if errors.Is(cause, context.Canceled) { // Close was called, which is not an error
				cause = nil
			}
			c.end(cause)
			return
		}
		if t.Err() != nil && !errors.Is(err, ErrUserChanged) {
			// The client has gone to the background, has done an errand there, or is back.
			backoff = 0
			continue
		}
		if lasted >= connstate.Settled {
			failures, refusals = 0, 0
		}
		shorten(&backoff, lasted, err)
		e := endingOf(err)
		if c.gateways.mistaken(err) {
			e = ending{failed: true}
		}
		if e.refused {
			e.stay = lasted > 0
			refusals++
		}
		if e.failed || e.refused && c.cfg.hasStaticToken() {
			failures++
		}
		if e.final || failures == maxFailures {
			c.end(err)
			return
		}
		if e.fresh {
			c.session.Abandon()
		}
		wait := c.route(e, h)
		switch {
		case c.gateways.roundGoesOn(lasted == 0 && h == nil && outage(err)):
			// Another address may serve.
		case h != nil:
			wait += backoff.WaitToMove(h.delay, c.cfg.jitter)
		default:
			wait += backoff.Wait(c.cfg.jitter)
		}
		c.pause(t, wait, err, refusals)
	}
}

// reachedNoNode reports whether an attempt has failed in the network or at a proxy.
func reachedNoNode(err error) bool {
	if e, ok := errors.AsType[*Error](err); ok {
		return strings.HasPrefix(e.Code, "http_5")
	}
	_, closed := errors.AsType[*Closed](err)
	return !closed && !errors.Is(err, errNoToken)
}

// outage reports whether a connection or an attempt has failed in the network, at a proxy, or at a node that does not serve.
func outage(err error) bool {
	if closed, ok := errors.AsType[*Closed](err); ok {
		return closed.Code == int(messages.CloseGoingAway)
	}
	return reachedNoNode(err) || errors.Is(err, messages.ErrClosing) || errors.Is(err, messages.ErrMoved)
}

// shorten forgets the failures that no longer count after a connection has lasted for some time and ended with err.
func shorten(backoff *connstate.Backoff, lasted time.Duration, err error) {
	if outage(err) {
		backoff.Outage()
	}
	if lasted == 0 {
		return
	}
	backoff.Lasted(lasted)
	if closed, ok := errors.AsType[*Closed](err); ok && closed.Text == errTokenInvalid.Code {
		// The withdrawal of a token that the node had accepted is no failure.
		*backoff = 0
	}
}

func jitter(most time.Duration) time.Duration { return rand.N(most) }

// pause waits for d after an attempt or a connection has ended with err.
func (c *Client) pause(ctx context.Context, d time.Duration, err error, refusals int) {
	c.cfg.Log.Info("not connected", "error", err, "retryIn", d)
	refused := endingOf(err).refused
	c.mu.Lock()
	c.failures++
	switch {
	case !c.inBackground:
		c.move(State{Status: Waiting, Err: err, Retry: time.Now().Add(d), Refusals: refusals})
	case c.state.Status == Connected:
		// The farewell has met a broken connection, and gets its attempt at once.
		d = 0
	case d > 0:
		// No address is left to try.
		c.failErrands(err)
	}
	if refused && refusals >= maxFailures || errors.Is(err, errTokenHangs) {
		close(c.stalled)
		c.stalled = make(chan struct{})
	}
	c.mu.Unlock()
	var sooner <-chan struct{}
	if refused || errors.Is(err, errNoToken) {
		sooner = c.renewNow
	}
	t := time.NewTimer(d)
	defer t.Stop()
	_ = pause.For(ctx, min(d, connstate.MinBackoff)) // a caller may answer each refusal with RenewToken
	select {
	case <-t.C:
	case <-sooner:
	case <-ctx.Done():
	}
}

// end moves the client to Ended and fails all waiting calls with err.
func (c *Client) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.move(State{Status: Ended, Err: err})
	c.queue.failAll(c.ended())
	for _, w := range c.groups {
		w.end()
	}
	for _, e := range c.rooms {
		e.end(err)
	}
}

// connect makes one connection and runs it until it ends. It returns how long the connection was up, the node's hint if
// it sent one, and the reason for the end.
func (c *Client) connect(t *turn) (time.Duration, *hint, error) {
	var l *link
	err := c.withToken(t, func(token string) error {
		for { // at most four times: at a known place, without it, at a new one, and without that
			l = newLink(c, t, token)
			if err := l.open(); !errors.Is(err, errMoved) {
				return err
			}
		}
	})
	if err != nil {
		return 0, nil, err
	}
	up := time.Now()
	err = l.serve()
	c.tokens.noteResult(err)
	c.mu.Lock()
	c.session.lost, c.session.heard = time.Now(), l.conn.Heard()
	for _, e := range c.rooms {
		e.lose(c.session.lost)
	}
	c.mu.Unlock()
	return time.Since(up), l.hint, err
}

// dial performs the WebSocket handshake. If the node refuses it, the error wraps an *Error.
func (c *Client) dial(ctx context.Context, to *gateway, heard func()) (*websocket.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	ws, resp, err := websocket.Dial(ctx, to.streamAt(c.gateways.place.Path()), &websocket.DialOptions{ //nolint:bodyclose // nothing is left to close: see its documentation
		HTTPClient: c.http, Subprotocols: []string{c.codec.subprotocol()}, HTTPHeader: http.Header{"User-Agent": {userAgent()}},
		OnPingReceived: func(context.Context, []byte) bool {
			heard()
			return true
		},
	})
	if err != nil {
		return nil, dialError(to.server, resp, err)
	}
	if ws.Subprotocol() != c.codec.subprotocol() {
		_ = ws.CloseNow()
		return nil, fmt.Errorf("%w: %s does not speak %s", ErrProtocol, to.server, c.codec.subprotocol())
	}
	ws.SetReadLimit(maxFrame)
	return ws, nil
}

func dialError(server string, resp *http.Response, err error) error {
	if resp != nil && resp.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("connect to %s: %w", server, refused(server, resp))
	}
	return unreached(server, err)
}

// unreached returns the error for a failed connection to server, with advice if the port may expect TLS.
func unreached(server string, err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	if errors.Is(err, io.EOF) && !usesTLS(server) {
		return fmt.Errorf("no connection to %s: %w (it was closed without an answer: if the port expects TLS, use https://)", server, err)
	}
	return fmt.Errorf("no connection to %s: %w", server, err)
}

func usesTLS(server string) bool {
	u, err := url.Parse(server)
	return err == nil && (u.Scheme == "https" || u.Scheme == "wss")
}

// addressAdvice returns advice on the likely mistake in the address of a server that does not have a node's routes.
func addressAdvice(server string) string {
	if u, err := url.Parse(server); err == nil && strings.Trim(u.Path, "/") != "" {
		return "the server must be the address of a node, without a route such as /v1"
	}
	return "the server must be the public address of a node, not its admin listener or another service"
}

// jsonError is the error object in an HTTP response.
type jsonError struct {
	Code, Message string
	RetryAfterMs  int64
	Users         []string
}

func (j *jsonError) refusal() *Error {
	return &Error{Code: j.Code, Text: j.Message, RetryAfter: time.Duration(j.RetryAfterMs) * time.Millisecond}
}

// refused converts an unsuccessful HTTP response to an error.
func refused(server string, resp *http.Response) error {
	var body struct{ Error jsonError }
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxFrame)) // a truncated body fails to parse below, and the status is used instead
	e := &Error{Code: "http_" + strconv.Itoa(resp.StatusCode), Text: "the answer was " + resp.Status}
	if json.Unmarshal(text, &body) == nil && body.Error.Code != "" {
		e = body.Error.refusal()
	}
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && e.RetryAfter == 0 {
		e.RetryAfter = time.Duration(s) * time.Second
	}
	if e.RetryAfter == 0 && resp.StatusCode >= 500 {
		e.RetryAfter = connstate.MinBackoff
	}
	switch {
	case len(body.Error.Users) > 0:
		return fmt.Errorf("%w (caused by %s)", e, someUsers(body.Error.Users))
	case resp.StatusCode == http.StatusOK, e.Code == "not_found", e.Code == "http_404":
		return fmt.Errorf("%w (%s)", e, addressAdvice(server))
	case e.Code == "http_400" && !usesTLS(server):
		return fmt.Errorf("%w (if the port expects TLS, use https://)", e)
	}
	return e
}

func failure(f *messages.Failure) *Error {
	return &Error{Code: f.Code, Text: f.Text, RetryAfter: time.Duration(f.RetryAfterMs) * time.Millisecond}
}

// userAgent returns the User-Agent header, which operators see in the list of connections.
var userAgent = sync.OnceValue(func() string {
	version := "devel" // also used if a local directory replaces the module
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if v := cmp.Or(m.Replace, m).Version; m.Path == "rollcall" && v != "" && v != "(devel)" {
				version = v
			}
		}
	}
	return "rollcall-go/" + version
})
