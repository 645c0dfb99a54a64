package remote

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
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/sync/singleflight"

	"rollcall/internal/lazy"
)

const (
	// failedTokenPause is how long a failure to get a token is remembered. It keeps a wrong secret from being tried once
	// for every calendar.
	failedTokenPause = 5 * time.Second
	// ReplacePause is the shortest time between two replacements of tokens that have not expired. Permissions are written
	// into a token, so this is also how long a new permission can stay unnoticed.
	ReplacePause = 20 * time.Second
	// replaceAhead is how long before its expiry a token is replaced.
	replaceAhead = 5 * time.Minute
)

// Token caches an OAuth access token. It is safe for concurrent use. Only requests that have no usable token wait for a
// new one.
type Token struct {
	// Fetch asks for a new token. Its context carries the HTTP client for package oauth2.
	Fetch func(context.Context) (*oauth2.Token, error)
	// FixedScope means that every token allows the same, so that status 403 is no reason to ask for another.
	FixedScope bool

	current  atomic.Pointer[oauth2.Token]
	expiring atomic.Pointer[oauth2.Token] // the last token that a request has tried to replace ahead of its expiry

	fetching  singleflight.Group // its function owns the fields below
	replaceAt time.Time          // when a token that has not expired may next be replaced
	err       error
	retryAt   time.Time // when err is forgotten
}

// TokenError is a failure to get a token.
type TokenError struct{ Err error }

func (e *TokenError) Error() string { return "the connector could not sign in: " + e.Err.Error() }
func (e *TokenError) Unwrap() error { return e.Err }

// get returns a valid token.
func (t *Token) get(ctx context.Context, c *Client) (*oauth2.Token, error) {
	token := t.current.Load()
	if !token.Valid() {
		return t.replace(ctx, c, token)
	}
	// One request fetches the next token, while the others go on with this one.
	if !token.Expiry.IsZero() && time.Until(token.Expiry) < replaceAhead && t.expiring.Swap(token) != token {
		if next, err := t.replace(ctx, c, token); err == nil {
			return next, nil
		}
	}
	return token, nil
}

// replace returns the successor of a token. That is the token itself if it is valid and the last replacement is recent.
func (t *Token) replace(ctx context.Context, c *Client, old *oauth2.Token) (*oauth2.Token, error) {
	next, err, _ := t.fetching.Do("", func() (any, error) {
		token, now := t.current.Load(), time.Now()
		switch {
		case token.Valid() && (token != old || now.Before(t.replaceAt)):
			return token, nil
		case now.Before(t.retryAt):
			return nil, t.err
		case token.Valid():
			t.replaceAt = now.Add(ReplacePause)
		}
		return t.fetch(ctx, c)
	})
	if err != nil {
		return nil, err
	}
	return next.(*oauth2.Token), nil
}

func (t *Token) fetch(ctx context.Context, c *Client) (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	client := *c.HTTP
	client.Transport = contextTransport{ctx, c.HTTP.Transport}
	token, err := t.Fetch(context.WithValue(ctx, oauth2.HTTPClient, &client))
	if err != nil {
		t.err, t.retryAt = &TokenError{describeTokenError(err)}, time.Now().Add(failedTokenPause)
		return nil, t.err
	}
	t.current.Store(token)
	return token, nil
}

// contextTransport gives each request a context, which package oauth2/jwt does not do.
type contextTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

func (t contextTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(req.WithContext(t.ctx))
}

// entraCode matches the number by which Microsoft documents a failed sign-in.
var entraCode = lazy.Regexp(`AADSTS\d+`)

// describeTokenError converts an error of package oauth2, which may quote the server's whole answer.
func describeTokenError(err error) error {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		var answer struct{ Error string }
		_ = json.Unmarshal(e.Body, &answer) // The status is enough if the body is not JSON.
		return newStatusError(e.Response, cmp.Or(string(entraCode().Find(e.Body)), answer.Error))
	}
	if _, ok := errors.AsType[*url.Error](err); ok {
		return describe(err)
	}
	if e, ok := errors.AsType[*RequestError](err); ok {
		return e
	}
	return &RequestError{"no token was received", err}
}

// JSON sends a request with a token and decodes the answer. It posts body as JSON, or sends a GET if body is nil. If the
// token is refused or lacks a permission, it tries once more with a new one.
func (c *Client) JSON(ctx context.Context, t *Token, address string, body, answer any) (err error) {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	token, err := t.get(ctx, c)
	if err != nil {
		return err
	}
	err = c.exchangeJSON(ctx, method, address, token, bytes.NewReader(text), answer)
	forbidden := HasStatus(err, http.StatusForbidden)
	if !Denied(err) || forbidden && t.FixedScope {
		return err
	}
	next, tokenErr := t.replace(ctx, c, token)
	switch {
	case forbidden && (tokenErr != nil || next == token): // the token may be good for other requests
		return err
	case tokenErr != nil:
		t.current.CompareAndSwap(token, nil) // so that later requests name the cause too
		return tokenErr
	}
	return c.exchangeJSON(ctx, method, address, next, bytes.NewReader(text), answer)
}

func (c *Client) exchangeJSON(ctx context.Context, method, address string, token *oauth2.Token, body io.Reader, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, address, body)
	if err != nil {
		return fmt.Errorf("the request could not be made: %w", describe(err))
	}
	token.SetAuthHeader(req)
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	return c.Do(req, func(_ http.Header, body []byte) error {
		if json.Unmarshal(body, answer) != nil {
			return ErrMalformed
		}
		return nil
	})
}
