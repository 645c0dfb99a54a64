package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/client/connstate"
	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/presence"
)

// API makes HTTP requests without keeping a connection. It is safe for concurrent use and needs no Close.
//
// A request is sent to the next address if a node is unreachable, silent or shutting down, and so are those after a
// write to a node that is cut off from its cluster. A request is retried if the user has moved to another node, the token has
// expired, or reads are rate-limited. Other refusals are returned as an [*Error], whose RetryAfter is the time to wait.
//
// A write carries the time at which it was sent, so that a copy delayed in a proxy cannot replace a later write. The
// first write, and the first after ten minutes without one, asks the node for the time.
type API struct {
	*apiState
	tenant *string // set by InTenant
}

// apiState is what the APIs for different tenants share.
type apiState struct {
	cfg    Config
	nodes  []gateway
	turn   atomic.Int64 // index of the node to try first
	clock  connstate.ClusterClock
	tokens *tokenSource

	mu        sync.Mutex
	token     string
	renewAt   time.Time
	askTimeAt time.Time // do not ask for the cluster's time before this
}

// NewAPI returns an API. It uses the fields Server, Servers, Token, HTTP and Log of cfg. Errors wrap [ErrConfig].
func NewAPI(cfg Config) (*API, error) {
	to, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	cfg.HTTP = cmp.Or(cfg.HTTP, http.DefaultClient)
	return &API{apiState: &apiState{cfg: cfg, nodes: to.all, tokens: cfg.tokenSource()}}, nil
}

// Post is shorthand for [NewAPI] followed by [API.Publish], for programs that publish once.
func Post(ctx context.Context, cfg Config, s Source) (presence.Version, error) {
	a, err := NewAPI(cfg)
	if err != nil {
		return 0, err
	}
	return a.Publish(ctx, s)
}

// Publish publishes a source and returns the version of the user's presence once it is stored. An application names the
// user with [For]. A [Device] needs a connection and cannot be published here.
func (a *API) Publish(ctx context.Context, s Source) (presence.Version, error) {
	var done struct {
		Version          string
		Refused, Unknown []string
	}
	f, err := checkedFrame(s)
	if err != nil {
		return 0, err
	}
	body := sourceJSON(f)
	if err := a.call(ctx, request{method: http.MethodPost, path: "/v1/publish", body: body}, &done); err != nil {
		return 0, fmt.Errorf("publish %s: %w", body.Source, err)
	}
	a.cfg.warnOfRefused(done.Refused)
	a.cfg.warnOfUnknown(done.Unknown)
	v, err := version(done.Version)
	return presence.Version(v), err
}

// warnOfRefused logs the entries of a calendar that the node has left out.
func (cfg *Config) warnOfRefused(entries []string) {
	if len(entries) > 0 {
		cfg.Log.Warn("the node has left out parts of a calendar", "refused", entries)
	}
}

// warnOfUnknown logs the names in a write or a watch that may be misspelled.
func (cfg *Config) warnOfUnknown(names []string) {
	if len(names) > 0 {
		cfg.Log.Warn("the cluster has never seen a presence of these users; names are case-sensitive", "users", names)
	}
}

// Limits on the list of users in one request. A request may have 64 KiB, which is enough for maxNamed ids of the
// maximum length. Names can be longer than ids, so the bytes are limited too.
const (
	maxNamed     = 380
	maxListBytes = 63 << 10
)

type userList struct {
	Users []string `json:"users"`
}

// Read returns the presence of the given users, in the same order. It accepts any number of users, in the forms that
// [Client.Watch] accepts.
func (a *API) Read(ctx context.Context, users ...string) ([]Presence, error) {
	items, err := a.readItems(ctx, "/v1/presence", users)
	if err != nil {
		return nil, err
	}
	all := make([]Presence, len(items))
	for i := range items {
		if all[i], err = items[i].presence(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// readItems reads users at a path of the route /v1/presence.
func (a *API) readItems(ctx context.Context, path string, users []string) ([]answeredItem, error) {
	texts := make([]string, len(users))
	for i, user := range users {
		u, err := parseUser(user, anyTenant)
		if err != nil {
			return nil, err
		}
		texts[i] = u.text
	}
	items, err := a.items(ctx, path, texts)
	if err != nil {
		return nil, fmt.Errorf("read presence: %w", err)
	}
	return items, nil
}

// Blocked returns the ids of the users that the token's user has blocked. See [API.IDs].
func (a *API) Blocked(ctx context.Context) ([]string, error) {
	var got userList
	err := a.call(ctx, request{method: http.MethodGet, path: "/v1/me/blocks"}, &got)
	return got.Users, err
}

// Block makes the token's user appear Offline to the given user. If the cluster has never seen that name, the block is
// still stored and Config.Log gets a warning.
func (a *API) Block(ctx context.Context, user string) error {
	return a.block(ctx, http.MethodPut, user)
}

// Unblock undoes [API.Block].
func (a *API) Unblock(ctx context.Context, user string) error {
	return a.block(ctx, http.MethodDelete, user)
}

func (a *API) block(ctx context.Context, method, user string) error {
	u, err := parseUser(user, anyTenant)
	if err != nil {
		return err
	}
	var answer struct{ Unknown []string }
	err = a.call(ctx, request{method: method, path: "/v1/me/blocks/" + url.PathEscape(u.text), mayBeEmpty: true}, &answer)
	a.cfg.warnOfUnknown(answer.Unknown)
	return err
}

// Settings are a user's personal settings.
type Settings struct {
	LastSeen bool `json:"lastSeen"` // whether others see Presence.LastActive
}

// Settings returns the settings of the token's user.
func (a *API) Settings(ctx context.Context) (s Settings, err error) {
	err = a.call(ctx, request{method: http.MethodGet, path: "/v1/me/settings"}, &s)
	return s, err
}

// SetSettings replaces the settings of the token's user.
func (a *API) SetSettings(ctx context.Context, s Settings) error {
	return a.call(ctx, request{method: http.MethodPut, path: "/v1/me/settings", body: s}, nil)
}

// Errors that an API handles itself.
var (
	errRate         = &Error{Code: "rate_limited"}
	errTokenExpired = &Error{Code: "token_expired"}
	errTokenInvalid = &Error{Code: "token_invalid"}
	errConflict     = &Error{Code: "version_conflict"}
)

// maxAnswer is the maximum size of a response body in bytes. Real responses are much smaller.
const maxAnswer = 16 << 20

type request struct {
	method, path string
	body         any // sent as JSON, unless nil
	ifMatch      string
	readOnly     bool  // a POST that changes nothing
	mayBeEmpty   bool  // the answer may have no body
	sentAt       int64 // timestamp of a write, set by call for each attempt; 0 if there is none
}

func (r *request) isWrite() bool { return r.method != http.MethodGet && !r.readOnly }

// call sends a request, with retries, and decodes the JSON response into the last argument, unless that is nil. A
// *[]byte receives the raw response.
func (a *API) call(ctx context.Context, r request, into any) error {
	return a.retry(ctx, func(to *gateway, token string) (err error) {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		if r.isWrite() {
			if r.sentAt, err = a.sentAt(ctx, to, token); err != nil {
				return err
			}
		}
		resp, err := a.send(ctx, to, token, r)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
		if err != nil {
			return unreached(to.server, err)
		}
		if raw, ok := into.(*[]byte); ok {
			*raw = text
			return nil
		}
		if into == nil || r.mayBeEmpty && len(text) == 0 {
			return nil
		}
		return decodeJSON(text, into)
	})
}

func decodeJSON(text []byte, into any) error {
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	return nil
}

// retry calls attempt until it succeeds or fails permanently. The documentation of API lists the errors that are
// retried.
func (a *API) retry(ctx context.Context, attempt func(to *gateway, token string) error) error {
	at, others, retries, renewed := int(a.turn.Load()), len(a.nodes)-1, 0, false
	for {
		token, err := a.bearer(ctx)
		if err != nil {
			return err
		}
		switch err = attempt(&a.nodes[at], token); {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			if errors.Is(ctx.Err(), context.DeadlineExceeded) { // or callers with short deadlines would never leave a hung node
				a.leave(&a.nodes[at])
			}
			return err
		case needsToken(err):
			if a.dropToken(); renewed {
				return err
			}
			renewed = true
		case perhapsElsewhere(err) && others > 0:
			a.leave(&a.nodes[at])
			at, others = (at+1)%len(a.nodes), others-1
		case (errors.Is(err, messages.ErrMoved) || errors.Is(err, errRate)) && retries < maxRetries:
			wait := retryIn(err, retries)
			if pause.For(ctx, wait+a.cfg.jitter(wait/2)) != nil {
				return fmt.Errorf("%w: %w", err, ctx.Err())
			}
			retries++
		default:
			return err
		}
	}
}

// leave makes later requests begin at the node after from, unless another request has already moved on.
func (a *API) leave(from *gateway) {
	if at := a.turn.Load(); from == &a.nodes[at] {
		a.turn.CompareAndSwap(at, (at+1)%int64(len(a.nodes)))
	}
}

func needsToken(err error) bool {
	return errors.Is(err, errTokenExpired) || errors.Is(err, errTokenInvalid)
}

// perhapsElsewhere reports whether another node might succeed after err. A 5xx response without an error code comes
// from a proxy that cannot reach its node.
func perhapsElsewhere(err error) bool {
	var e *Error
	if errors.As(err, &e) {
		return errors.Is(e, messages.ErrClosing) || strings.HasPrefix(e.Code, "http_5")
	}
	return !errors.Is(err, ErrProtocol)
}

// bearer returns the cached token, or fetches a new one if it is about to expire.
func (a *API) bearer(ctx context.Context) (string, error) {
	now := time.Now()
	a.mu.Lock()
	token, fresh := a.token, now.Before(a.renewAt)
	a.mu.Unlock()
	if fresh {
		return token, nil
	}
	token, err := a.tokens.fetch(ctx)
	if err != nil {
		return "", err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.token, a.renewAt = token, now.Add(renewIn(token, now))
	return token, nil
}

// RenewToken calls Config.Token now, so that later requests have a changed grant.
func (a *API) RenewToken(ctx context.Context) error {
	a.dropToken()
	a.tokens.overdue.Store(nil) // its token may predate the change of the grant
	_, err := a.bearer(ctx)
	return err
}

func (a *API) dropToken() {
	a.tokens.refuse()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.renewAt = time.Time{}
}

// send makes one attempt. On success it returns the response, whose body the caller must close.
func (a *API) send(ctx context.Context, to *gateway, token string, r request) (*http.Response, error) {
	resp, err := a.roundTrip(ctx, to, token, r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		defer func() { _ = resp.Body.Close() }()
		return nil, explainToken(refused(to.server, resp), token)
	}
	return resp, nil
}

// roundTrip sends a request and returns the response, whatever its status.
func (a *API) roundTrip(ctx context.Context, to *gateway, token string, r request) (resp *http.Response, err error) {
	var text []byte
	header := http.Header{"Authorization": {"Bearer " + token}, "User-Agent": {userAgent()}}
	if err = a.nameTenant(header); err != nil {
		return nil, err
	}
	if r.body != nil {
		if text, err = json.Marshal(r.body); err != nil {
			return nil, err
		}
		header.Set("Content-Type", "application/json")
	}
	if r.ifMatch != "" {
		header.Set("If-Match", `"`+r.ifMatch+`"`)
	}
	if r.sentAt != 0 {
		header.Set(sentAtHeader, strconv.FormatInt(r.sentAt, 10))
	}
	req, err := http.NewRequestWithContext(ctx, r.method, to.base()+r.path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header = header
	if resp, err = a.cfg.HTTP.Do(req); err != nil {
		return nil, unreached(to.server, err)
	}
	a.observeTime(resp.Header)
	return resp, nil
}

const (
	sentAtHeader = "Rollcall-Sent-At"
	timeHeader   = "Rollcall-Time"

	// maxSampleAge is how old the last reading of the cluster's time may be before a write asks for a new one.
	maxSampleAge = 10 * time.Minute
	// noTimePause is how long writes go without a timestamp after a server has failed to report its time.
	noTimePause = time.Minute
)

// sentAt returns the timestamp for a write that is about to be sent, and asks the node for the time if necessary. It
// returns 0 if the node does not report its time, as behind a proxy that does not pass the route.
func (a *API) sentAt(ctx context.Context, to *gateway, token string) (int64, error) {
	if !a.clock.SampledWithin(maxSampleAge, time.Now()) {
		a.mu.Lock()
		paused := time.Now().Before(a.askTimeAt)
		a.mu.Unlock()
		if paused {
			return 0, nil
		}
		sample, err := a.askTime(ctx, to, token)
		if err != nil {
			return 0, err
		}
		if sample <= 0 {
			a.mu.Lock()
			a.askTimeAt = time.Now().Add(noTimePause)
			a.mu.Unlock()
			return 0, nil
		}
		a.clock.Observe(sample, time.Now())
	}
	return a.clock.Next(time.Now()), nil
}

// askTime returns a node's time, or 0 if the response has none. An error means that the node is unreachable or shutting
// down; a proxy reports that with 502, 503 or 504.
func (a *API) askTime(ctx context.Context, to *gateway, token string) (int64, error) {
	resp, err := a.roundTrip(ctx, to, token, request{method: http.MethodGet, path: "/v1/time"})
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch resp.StatusCode {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		if err := refused(to.server, resp); perhapsElsewhere(err) {
			return 0, err
		}
		return 0, nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxFrame))
	if err != nil {
		return 0, unreached(to.server, err)
	}
	var answer struct{ Time int64 }
	if valid := resp.StatusCode == http.StatusOK && json.Unmarshal(text, &answer) == nil; !valid {
		return 0, nil
	}
	return answer.Time, nil
}

// observeTime updates the clock from the time header of a response, if there is one.
func (a *API) observeTime(h http.Header) {
	if sample, err := strconv.ParseInt(h.Get(timeHeader), 10, 64); err == nil {
		a.clock.Observe(sample, time.Now())
	}
}
