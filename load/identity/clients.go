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

// Clients fetches tokens from an OAuth token endpoint. Each user needs either a client of its own (client-credentials
// flow) or a test account (password flow).
type Clients struct {
	TokenURL string
	File     string // one user per line: client ID and secret, then optionally account and password
	Scopes   []string
	Audience string // the audience to request, if any
}

// fetchTime is the timeout for fetching one token.
const fetchTime = 30 * time.Second

// Fetch gets a token for each user in turn, and stops at the first error.
func (c Clients) Fetch(ctx context.Context, n Needs) (*Command, error) {
	text, err := os.ReadFile(c.File)
	if err != nil {
		return nil, fmt.Errorf("--clients: %w", err)
	}
	flow := &clientcredentials.Config{TokenURL: c.TokenURL, Scopes: c.Scopes}
	return n.supplied(ctx, text, "--clients", " of "+c.File, func(line string) (string, error) {
		words := strings.Fields(line)
		switch len(words) {
		case 2:
			flow.EndpointParams = url.Values{}
		case 4:
			flow.EndpointParams = url.Values{"grant_type": {"password"}, "username": {words[2]}, "password": {words[3]}}
		default:
			return "", errors.New("want a client's id and secret, and perhaps an account's name and password, with a space between")
		}
		if c.Audience != "" {
			flow.EndpointParams.Set("audience", c.Audience)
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
