package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"rollcall/internal/pause"
	"rollcall/messages"
)

// Errors that an API handles itself.
var (
	errRate         = &Error{Code: "rate_limited"}
	errTokenExpired = &Error{Code: "token_expired"}
	errTokenInvalid = &Error{Code: "token_invalid"}
	errMethod       = &Error{Code: "method_not_allowed"}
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

// call sends a request, with retries, and decodes the JSON response into into, unless that is nil.
func (a *API) call(ctx context.Context, r request, into any) error {
	return a.retry(ctx, func(to *gateway, token string) (err error) {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		if r.isWrite() {
			if r.sentAt, err = a.sentAt(ctx, to, token); err != nil {
				return err
			}
		}
		body, err := a.send(ctx, to, token, r)
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		text, err := io.ReadAll(io.LimitReader(body, maxAnswer))
		if err != nil {
			return unreached(to.server, err)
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
	at, others, retries, renewed := int(a.turn.Load())%len(a.nodes), len(a.nodes)-1, 0, false
	for {
		token, err := a.bearer(ctx)
		if err != nil {
			return err
		}
		switch err = attempt(&a.nodes[at], token); {
		case err == nil || ctx.Err() != nil:
			return err
		case needsToken(err):
			if a.dropToken(); renewed {
				return err
			}
			renewed = true
		case perhapsElsewhere(err) && others > 0:
			at, others = (at+1)%len(a.nodes), others-1
			a.turn.Store(int64(at))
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
	token, err := a.cfg.fetchToken(ctx)
	if err != nil {
		return "", err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.token, a.renewAt = token, now.Add(renewIn(token, now))
	return token, nil
}

func (a *API) dropToken() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.renewAt = time.Time{}
}

// send makes one attempt. On success it returns the response body, which the caller must close.
func (a *API) send(ctx context.Context, to *gateway, token string, r request) (io.ReadCloser, error) {
	resp, err := a.roundTrip(ctx, to, token, r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		defer func() { _ = resp.Body.Close() }()
		return nil, explainToken(refused(to.server, resp), token)
	}
	return resp.Body, nil
}

// roundTrip sends a request and returns the response, whatever its status.
func (a *API) roundTrip(ctx context.Context, to *gateway, token string, r request) (resp *http.Response, err error) {
	var text []byte
	header := http.Header{"Authorization": {"Bearer " + token}, "User-Agent": {userAgent()}}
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
