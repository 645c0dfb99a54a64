package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"rollcall/gateway/explain"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// Explain are the flags of node explain.
type Explain struct {
	AdminClient `embed:""`
	User        string   `arg:"" optional:"" help:"GUID or name of the user. With a user's own token: nothing."`
	Tenant      string   `help:"GUID or name of the user's tenant, where the node has several."`
	Viewer      string   `placeholder:"USER" help:"Also say what this user sees, and why."`
	At          string   `placeholder:"TIME" help:"A past moment, in this machine's time zone: 10:02, 'yesterday 5pm', '10m ago', 2026-03-01T10:02:00Z."`
	If          []string `sep:"none" placeholder:"CHANGE" help:"Suppose a change without making it: 'policy awayAfter=20m', 'without calendar', blocked, unblocked. May be repeated."`
	All         bool     `help:"The whole timeline, not only the changes nearest to the moment."`
	JSON        bool     `name:"json" help:"Print the result as JSON, one value a line."`
	Server      string   `placeholder:"URL" help:"Ask at a node's public address, as a user or a tenant's administrator, and not at --admin."`
	Token       string   `help:"Access token for --server. Default: ROLLCALL_TOKEN."`
}

// Run prints the explanation.
func (e *Explain) Run(ctx context.Context) error { return e.run(ctx, os.Stdout, time.Now()) }

func (e *Explain) run(ctx context.Context, out io.Writer, now time.Time) error {
	at, err := explain.ParseMoment(e.At, now)
	if err != nil {
		return fmt.Errorf("--%w", err)
	}
	query := url.Values{"user": {e.User}, "viewer": {e.Viewer}, "if": e.If, "tz": {now.Format("Z07:00")}}
	// Nodes of earlier releases read only tz. The range covers the history and the longest source.
	query.Set("offsets", parse.FormatOffsets(now.Location(), now.Add(-presence.MaxPreferred), now.Add(presence.MaxPreferred)))
	if !at.IsZero() {
		query.Set("at", at.Format(time.RFC3339Nano))
		query.Set("tz", at.In(now.Location()).Format("Z07:00"))
	}
	body, err := e.fetch(ctx, query)
	if err != nil {
		return err
	}
	var r explain.Report
	if err := json.Unmarshal(body, &r); err != nil || r.Summary == "" {
		return errors.Join(errors.New("the answer is no explanation: is that a node of this version?"), err)
	}
	if e.JSON {
		return writeJSON(out, json.RawMessage(body))
	}
	_, err = io.WriteString(out, drawExplanation(&r, now.Location(), e.All))
	return err
}

func (e *Explain) fetch(ctx context.Context, query url.Values) ([]byte, error) {
	switch {
	case e.Server != "" || e.Token != "":
		if e.Tenant != "" {
			warnOfFlag(os.Stderr, "--tenant", "with --server or --token: the token decides the tenant")
		}
		return e.fetchAsClient(ctx, query)
	case e.User == "":
		return nil, errors.New("name a user, or ask about yourself with --server and a token")
	}
	query.Set("tenant", e.Tenant)
	return e.ask(ctx, http.MethodGet, "/admin/v1/explain?"+query.Encode())
}

func (e *Explain) fetchAsClient(ctx context.Context, query url.Values) ([]byte, error) {
	server := strings.TrimRight(cmp.Or(e.Server, "http://127.0.0.1:8080"), "/")
	access := Access{Server: []string{server}, Token: strings.TrimSpace(cmp.Or(e.Token, os.Getenv("ROLLCALL_TOKEN")))}
	if access.Token == "" {
		return nil, errors.New("--server needs --token or ROLLCALL_TOKEN")
	}
	var err error
	if access.named, err = access.lookUp(ctx, e.User, e.Viewer); err != nil {
		return nil, err
	}
	query.Set("user", access.person(e.User).id)
	query.Set("viewer", access.person(e.Viewer).id)
	ctx, cancel := context.WithTimeout(ctx, adminTime)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/v1/explain?"+query.Encode(), nil)
	if err != nil {
		return nil, fmt.Errorf("--server: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+access.Token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, fmt.Errorf("no node answers at %s (%w)", server, err)
	}
	defer func() { _ = res.Body.Close() }() // it was read
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	switch res.StatusCode {
	case http.StatusOK:
		return body, err
	case http.StatusNotFound:
		return nil, fmt.Errorf("%s has no /v1/explain: is it the public address of a node of this version?", server)
	}
	return nil, refused(server, "/v1/explain", res.StatusCode, body)
}
