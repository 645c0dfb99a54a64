package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"rollcall/messages"
)

const (
	// renewAhead is how long before its expiry a token is renewed. Short-lived tokens are renewed after three quarters
	// of their remaining life.
	renewAhead = 2 * time.Minute
	// renewAgain is the delay before retrying a failed renewal.
	renewAgain = 10 * time.Second
)

// fetchToken calls Config.Token, and removes surrounding white space and a "Bearer" prefix from the result.
func (cfg *Config) fetchToken(ctx context.Context) (string, error) {
	token, err := cfg.Token(ctx)
	if err != nil {
		return "", fmt.Errorf("get a token: %w", err)
	}
	token = strings.TrimSpace(token)
	if scheme, rest, ok := strings.Cut(token, " "); ok && strings.EqualFold(scheme, "Bearer") {
		token = strings.TrimSpace(rest)
	}
	return token, nil
}

var jwtForm = regexp.MustCompile(`^[\w-]+\.[\w-]+\.[\w-]*$`)

// explainToken adds the likely cause to an error about an invalid token. The node does not reveal the cause to callers.
func explainToken(err error, token string) error {
	if !errors.Is(err, errTokenInvalid) || strings.HasPrefix(token, messages.APIKeyPrefix) {
		return err
	}
	var claims struct{ Iss, Aud any }
	if !jwtForm.MatchString(token) || !readClaims(token, &claims) {
		return fmt.Errorf("%w (the token is not a JWT: supply the access token alone)", err)
	}
	return fmt.Errorf("%w (its issuer is %.200q and its audience %.200q: compare them with the node's, or run rollcall token explain)",
		err, fmt.Sprint(claims.Iss), fmt.Sprint(claims.Aud))
}

// renew replaces the connection's token before it expires, until the connection ends. If renewal keeps failing, the
// node closes the connection. A token of another user ends the client at once.
func (l *link) renew() {
	wait := renewIn(l.token, time.Now())
	for {
		t := time.NewTimer(wait)
		select {
		case <-t.C:
		case <-l.expiring:
		case <-l.ctx.Done():
			t.Stop()
			return
		}
		t.Stop()
		wait = renewAgain
		err := l.replaceToken()
		if isOtherUser(err) {
			l.cancel(ErrUserChanged)
			return
		}
		if err != nil {
			l.c.cfg.Log.Warn("the token could not be renewed", "error", err)
			continue
		}
		wait = max(renewIn(l.token, time.Now()), renewAgain)
	}
}

// isOtherUser reports whether a node has refused a token frame because the token is another user's or
// application's. A missing scope has the same code, so the text decides; every release sends this one.
func isOtherUser(err error) bool {
	var e *Error
	return errors.As(err, &e) && errors.Is(e, messages.ErrForbidden) && e.Text == "the token is another user's"
}

// replaceToken fetches a token and sends it to the node if it differs from the current one.
func (l *link) replaceToken() error {
	fresh, err := l.c.token(l.ctx)
	if err != nil || fresh == l.token {
		return err
	}
	f := &messages.ClientFrame{Frame: &messages.ClientFrame_Token{Token: &messages.TokenRefresh{Token: fresh}}}
	k := &call{frame: f, link: true}
	if err := l.c.enqueue(k); err != nil {
		return err
	}
	a, err := l.c.await(l.ctx, k)
	if err == nil {
		err = a.err
	}
	if err == nil {
		l.token = fresh
	}
	return err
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
