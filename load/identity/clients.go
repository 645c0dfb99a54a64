package identity

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"golang.org/x/oauth2/clientcredentials"
)

// Clients get tokens by OAuth's client-credentials flow. A token is of its client, so
// each person is a client of their own.
type Clients struct {
	TokenURL string
	File     string // a client's id and secret a line
	Scopes   []string
	Audience string // empty: none is asked for
}

// fetchTime bounds the request for one token.
const fetchTime = 30 * time.Second

// Fetch gets a token for each user, one after another, and ends at the first refusal.
func (c Clients) Fetch(ctx context.Context, n Needs) (*Command, error) {
	text, err := os.ReadFile(c.File)
	if err != nil {
		return nil, fmt.Errorf("--clients: %w", err)
	}
	flow := &clientcredentials.Config{TokenURL: c.TokenURL, Scopes: c.Scopes}
	if c.Audience != "" {
		flow.EndpointParams = url.Values{"audience": {c.Audience}}
	}
	return n.supplied(ctx, text, "--clients", " of "+c.File, func(line string) (string, error) {
		words := strings.Fields(line)
		if len(words) != 2 {
			return "", errors.New("want a client's id and its secret, with a space between")
		}
		flow.ClientID, flow.ClientSecret = words[0], words[1]
		ctx, cancel := context.WithTimeout(ctx, fetchTime)
		defer cancel()
		token, err := flow.Token(ctx)
		if err != nil {
			return "", fmt.Errorf("%s gives no token: %w", c.TokenURL, err)
		}
		return token.AccessToken, nil
	})
}
