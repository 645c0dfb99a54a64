package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"rollcall/messages"
)

const (
	// renewAhead is how long before its expiry a token is renewed. Short-lived tokens are renewed after three quarters
	// of their remaining life.
	renewAhead = 2 * time.Minute
	// tokenPatience is how long an overdue call of Config.Token is waited for again, instead of making another.
	tokenPatience = time.Minute
)

var (
	errNoToken    = errors.New("get a token")
	errTokenHangs = errors.New("has not returned")
)

// StaticToken returns a function for Config.Token that always returns token. The client ends when the token expires or
// is revoked, because no other can follow.
func StaticToken(token string) func(context.Context) (string, error) { return staticToken(token).get }

type staticToken string

func (t staticToken) get(context.Context) (string, error) { return string(t), nil }

// hasStaticToken reports whether Token is a result of StaticToken. All values of one method share their code pointer.
func (cfg *Config) hasStaticToken() bool {
	return reflect.ValueOf(cfg.Token).Pointer() == reflect.ValueOf(StaticToken("")).Pointer()
}

func (cfg *Config) tokenSource() *tokenSource {
	return &tokenSource{name: "Config.Token", get: cfg.Token, log: cfg.panicLog}
}

// tokenSource calls a function of the program that returns tokens, and that may ignore its context. It is safe for
// concurrent use.
type tokenSource struct {
	name    string
	get     func(context.Context) (string, error)
	log     *slog.Logger              // for a panic of get
	overdue atomic.Pointer[tokenCall] // the last call whose caller has stopped waiting

	last, refused atomic.Pointer[string] // the last result of get, and the last token that a node has refused
}

type refusedKey struct{}

// TokenRefused reports whether a call of Config.Token or RoomOptions.Grant, whose context is ctx, follows a node's refusal
// of the last token. A token from a cache will then not do.
func TokenRefused(ctx context.Context) bool {
	refused, _ := ctx.Value(refusedKey{}).(bool)
	return refused
}

// noteResult takes the result of using the last token.
func (s *tokenSource) noteResult(err error) {
	if needsToken(err) {
		s.refuse()
	}
}

func (s *tokenSource) refuse() { s.refused.Store(s.last.Load()) }

// tokenCall is one call of a tokenSource's function. Its goroutine ends when that function returns.
type tokenCall struct {
	began time.Time
	done  chan struct{} // closed when token and err are set
	token string
	err   error
}

// fetch returns a token without surrounding white space and without a "Bearer" prefix. It waits for at most
// stepTimeout. The result of a slower call goes to the next fetch.
func (s *tokenSource) fetch(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if k := s.overdue.Load(); k != nil && time.Since(k.began) < tokenPatience {
		if err := s.wait(ctx, k); err != nil {
			return "", err
		}
		if s.overdue.CompareAndSwap(k, nil); k.err == nil {
			return k.token, nil
		}
	}
	k := &tokenCall{began: time.Now(), done: make(chan struct{})}
	last, refused := s.last.Load(), s.refused.Load()
	go s.run(context.WithValue(ctx, refusedKey{}, refused != nil && *refused == *last), k)
	if err := s.wait(ctx, k); err != nil {
		s.overdue.Store(k)
		return "", err
	}
	return k.token, k.err
}

func (s *tokenSource) run(ctx context.Context, k *tokenCall) {
	defer close(k.done)
	token, err := "", errors.New(s.name+" has panicked")
	if callBack(s.log, s.name, func() { token, err = s.get(ctx) }); err != nil {
		k.err = fmt.Errorf("%w: %w", errNoToken, err)
		return
	}
	k.token = strings.TrimSpace(token)
	if scheme, rest, ok := strings.Cut(k.token, " "); ok && strings.EqualFold(scheme, "Bearer") {
		k.token = strings.TrimSpace(rest)
	}
	s.last.Store(&k.token)
}

func (s *tokenSource) wait(ctx context.Context, k *tokenCall) error {
	select {
	case <-k.done:
		if k.err == nil || ctx.Err() == nil {
			return nil
		}
	case <-ctx.Done():
	}
	return fmt.Errorf("%w: %s %w: %w", errNoToken, s.name, errTokenHangs, ctx.Err())
}

var jwtForm = regexp.MustCompile(`^[\w-]+\.[\w-]+\.[\w-]*$`)

// explainToken adds the likely cause to an error about an invalid token. The node reveals no cause to callers,
// except a revocation.
func explainToken(err error, token string) error {
	if !errors.Is(err, errTokenInvalid) || strings.Contains(messages.ErrorOf(err).Text, "revoked") || strings.HasPrefix(token, messages.APIKeyPrefix) {
		return err
	}
	var claims struct{ Iss, Aud any }
	if !jwtForm.MatchString(token) || !readClaims(token, &claims) {
		return fmt.Errorf("%w (the token is not a JWT: supply the access token alone)", err)
	}
	return fmt.Errorf("%w (its issuer is %.200q and its audience %.200q: compare them with the node's, or run rollcall token explain)",
		err, fmt.Sprint(claims.Iss), fmt.Sprint(claims.Aud))
}

// renewIn returns the time until a token should be replaced. If the token has no readable expiry, it returns the
// maximum duration, and the client relies on the node's warning.
func renewIn(token string, now time.Time) time.Duration {
	end, ok := expiry(token)
	if !ok {
		return math.MaxInt64
	}
	left := end.Sub(now)
	return max(left-min(renewAhead, left/4), 0)
}

// expiry returns the expiry time of a JWT. It does not verify the token, because the time is only used to schedule the
// renewal.
func expiry(token string) (time.Time, bool) {
	var claims struct {
		Exp float64 `json:"exp"`
	}
	const last = 1 << 40 // seconds, some 35,000 years
	if !readClaims(token, &claims) || claims.Exp <= 0 || claims.Exp > last {
		return time.Time{}, false
	}
	return time.Unix(int64(claims.Exp), 0), true
}

// readClaims decodes the claims of a JWT without verifying them, and reports whether it could.
func readClaims(token string, into any) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	return err == nil && json.Unmarshal(text, into) == nil
}
