package identity

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// demo lists the logins of a development node's demo users.
var demo = []string{"alice", "bob", "carol", "dave"}

// DemoUsers is the number of demo users on a development node.
var DemoUsers = len(demo)

// Dev provides the demo users of a node in development mode.
type Dev struct {
	server string
	users  []User

	mu     sync.Mutex
	tokens []cachedToken
}

type cachedToken struct {
	token  string
	ends   time.Time
	issuer string
}

// renewBefore is how long before its expiry a token is replaced.
const renewBefore = 5 * time.Minute

// NewDev fetches tokens for the demo users of a development node. It returns ErrFew if the test needs more users than
// the node has.
func NewDev(ctx context.Context, server string, n Needs) (*Dev, error) {
	if len(n.Tenant) > len(demo) {
		return nil, fmt.Errorf("%w: a development node has %d users and the scenario %d: "+
			"give --issuer to the node and to this command (see: loadtest issuer), use --token-command, or --users %d",
			ErrFew, len(demo), len(n.Tenant), len(demo))
	}
	d := &Dev{server: strings.TrimRight(server, "/"), tokens: make([]cachedToken, len(n.Tenant))}
	for u := range n.Tenant {
		token, err := d.Token(ctx, int32(u))
		if err != nil {
			return nil, err
		}
		user, _, err := claims(token)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", server, err)
		}
		d.users = append(d.users, user)
	}
	return d, nil
}

// Users returns as many demo users as the test needs.
func (d *Dev) Users() []User { return d.users }

// Token returns the user's cached token, or a new one if that expires soon.
func (d *Dev) Token(ctx context.Context, user int32) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &d.tokens[user]
	if time.Until(h.ends) > renewBefore {
		return h.token, nil
	}
	token, err := d.ask(ctx, demo[user])
	if err != nil {
		return "", err
	}
	_, ends, err := claims(token)
	if err != nil {
		return "", fmt.Errorf("%s: %w", d.server, err)
	}
	*h = cachedToken{token: token, ends: ends}
	return token, nil
}

func (d *Dev) ask(ctx context.Context, login string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.server+"/dev/token",
		strings.NewReader(url.Values{"user": {login}}.Encode()))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", fmt.Errorf("no node answers at %s: %w", d.server, err)
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if err != nil {
		return "", err
	}
	var answer struct {
		Token string `json:"access_token"`
	}
	if json.Unmarshal(text, &answer) != nil || answer.Token == "" {
		return "", fmt.Errorf("%s gives no tokens: it is not a node in development mode; "+
			"start it with --issuer (see: loadtest issuer), or use --token-command", d.server)
	}
	return answer.Token, nil
}
