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
	"regexp"
	"sync"
	"time"

	"golang.org/x/oauth2"
)

// failedTokenPause is how long a failure to get a token is remembered. It keeps a wrong secret from being tried once for
// every calendar.
const failedTokenPause = 5 * time.Second

// Token caches an OAuth access token. It is safe for concurrent use.
type Token struct {
	// Fetch asks for a new token. Its context carries the HTTP client for package oauth2.
	Fetch func(context.Context) (*oauth2.Token, error)

	mu      sync.Mutex
	token   *oauth2.Token
	err     error
	retryAt time.Time // when err is forgotten
}

// TokenError is a failure to get a token.
type TokenError struct{ Err error }

func (e *TokenError) Error() string { return "the connector could not sign in: " + e.Err.Error() }
func (e *TokenError) Unwrap() error { return e.Err }

// get returns a valid token. If the cached token is the one given as refused, it fetches a new one.
func (t *Token) get(ctx context.Context, c *Client, refused *oauth2.Token) (*oauth2.Token, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.token.Valid() && t.token != refused {
		return t.token, nil
	}
	if time.Now().Before(t.retryAt) {
		return nil, t.err
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	client := *c.HTTP
	client.Transport = contextTransport{ctx, c.HTTP.Transport}
	token, err := t.Fetch(context.WithValue(ctx, oauth2.HTTPClient, &client))
	if t.token = token; err != nil {
		t.err, t.retryAt = &TokenError{describeTokenError(err)}, time.Now().Add(failedTokenPause)
		return nil, t.err
	}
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
var entraCode = regexp.MustCompile(`AADSTS\d+`)

// describeTokenError converts an error of package oauth2, which may quote the server's whole answer.
func describeTokenError(err error) error {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		var answer struct{ Error string }
		_ = json.Unmarshal(e.Body, &answer) // The status is enough if the body is not JSON.
		return newStatusError(e.Response, cmp.Or(string(entraCode.Find(e.Body)), answer.Error))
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
// token is refused, it tries once more with a new one.
func (c *Client) JSON(ctx context.Context, t *Token, address string, body, answer any) (err error) {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	var token *oauth2.Token
	for range 2 {
		if token, err = t.get(ctx, c, token); err != nil {
			return err
		}
		err = c.exchangeJSON(ctx, method, address, token, bytes.NewReader(text), answer)
		if !HasStatus(err, http.StatusUnauthorized) {
			break
		}
	}
	return err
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
