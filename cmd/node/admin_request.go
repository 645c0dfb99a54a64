package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"rollcall/cmd/serve"
)

// AdminToken is an operator's credential. No flag takes the token itself: other users can read command lines.
type AdminToken struct {
	AdminTokenFile string `env:"ROLLCALL_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File whose first token is sent to the administration. Default: the token in ROLLCALL_ADMIN_TOKEN, if any."`
}

func (a AdminToken) token() (string, error) {
	tokens, err := serve.ReadAdminTokens(a.AdminTokenFile)
	if len(tokens) > 0 {
		return tokens[0], nil
	}
	return strings.TrimSpace(os.Getenv("ROLLCALL_ADMIN_TOKEN")), err
}

// open makes a request of the administration and returns the body of an answer with status 200.
func (o *AdminClient) open(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	u, err := url.Parse(o.Admin)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("--admin must be as http://127.0.0.1:8081, not %q", o.Admin)
	}
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(o.Admin, "/")+path, body)
	if err != nil {
		return nil, fmt.Errorf("--admin: %w", err)
	}
	token, err := o.token()
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, fmt.Errorf("no node answers at %s, its --admin-listen is the address to give (%w)", o.Admin, err)
	}
	if res.StatusCode == http.StatusOK {
		return res.Body, nil
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	return nil, errors.Join(refused(o.Admin, path, res.StatusCode, text), err, res.Body.Close())
}

func (o *AdminClient) askJSON(ctx context.Context, method, path string, answer any) error {
	body, err := o.ask(ctx, method, path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, answer); err != nil {
		return fmt.Errorf("%s did not answer as a node of this version does: %w", o.Admin, err)
	}
	return nil
}
