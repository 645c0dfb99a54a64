package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"rollcall/client"
	"rollcall/cmd/node/internal/adminapi"
	"rollcall/gateway/auth/devissuer"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// Access is how the tools reach a node and who they are there.
type Access struct {
	Server []string `default:"http://127.0.0.1:8080" placeholder:"URL" help:"URL of the node; more are further nodes of its cluster, for when it is gone."`
	User   string   `help:"Demo user to be, on a node in development mode: alice, bob, carol or dave. With an application's token: the user to publish for."`
	Token  string   `env:"ROLLCALL_TOKEN" help:"Access token; without one --user gets it from a node in development mode."`

	named map[string]string // see lookUp
}

// config is a client for whoever the flags name.
func (a *Access) config() (client.Config, error) {
	cfg := client.Config{Servers: a.Server}
	switch {
	case a.Token != "":
		cfg.Token = client.StaticToken(strings.TrimSpace(a.Token))
	case a.User != "":
		p, ok := demo(a.User)
		if !ok {
			return cfg, fmt.Errorf("--user %s is no demo user, which are alice, bob, carol and dave; somebody else needs a --token", a.User)
		}
		cfg.Token = (&tokens{servers: a.Server, login: p.Login}).fetch
	default:
		return cfg, errors.New("say who you are: --user alice on a node in development mode, else --token or ROLLCALL_TOKEN")
	}
	return cfg, nil
}

// node is the first address, for advice.
func (a *Access) node() string {
	if len(a.Server) == 0 {
		return ""
	}
	return a.Server[0]
}

// tokens are a demo user's, from the first of several nodes that answers. The
// last one is kept: a node that was hinted at may be the only one left.
type tokens struct {
	servers []string
	login   string

	mu   sync.Mutex
	last string
	ends time.Time
}

// tokenTime bounds each attempt but that at a single node.
const tokenTime = 3 * time.Second

func (t *tokens) fetch(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var failed error
	for _, server := range t.servers {
		token, life, err := t.ask(ctx, server)
		if err == nil {
			t.last, t.ends = token, time.Now().Add(life)
			return token, nil
		}
		failed = errors.Join(failed, err)
	}
	if time.Now().Before(t.ends) {
		return t.last, nil
	}
	return "", failed
}

func (t *tokens) ask(ctx context.Context, server string) (string, time.Duration, error) {
	if len(t.servers) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tokenTime)
		defer cancel()
	}
	return devToken(ctx, server, url.Values{"user": {t.login}})
}

// person is a user of the command line: what the protocol calls them, and what
// people do.
type person struct{ id, label string }

// demo finds a demo user by name, GUID or MRI.
func demo(name string) (devissuer.Person, bool) {
	for _, p := range devissuer.Demo {
		if strings.EqualFold(name, p.Login) || len(name) >= len(p.ID) && strings.EqualFold(name[len(name)-len(p.ID):], p.ID) {
			return p, true
		}
	}
	return devissuer.Person{}, false
}

// resolve reads a demo user's name; a GUID or an MRI is for the client to read.
func resolve(name string) person {
	p, ok := devissuer.Find(presence.PlainID(name))
	if !ok {
		return person{name, name}
	}
	id := "8:orgid:" + p.ID
	if p.Tenant != devissuer.HomeTenant {
		id = presence.UserID{Tenant: p.Tenant, MRI: id}.String()
	}
	return person{id, p.Login}
}

// lookUp asks a node for the ids of the users who are called by name: with a real
// issuer "bob" is not the demo user. It returns them by what was typed, and
// warns of names that the cluster has never seen.
func (a *Access) lookUp(ctx context.Context, users ...string) (map[string]string, error) {
	names := slices.DeleteFunc(slices.Clone(users), func(u string) bool {
		_, name, err := parse.User(u, presence.TenantID{1}, true) // the tenant does not matter
		return err != nil || name == ""
	})
	ids := make(map[string]string)
	if a.Token == "" || len(names) == 0 {
		return ids, nil
	}
	for _, server := range a.Server {
		switch status, found := a.readIDs(ctx, server, names); {
		case status == 0: // if no node answers, the command itself says so
		case status == http.StatusBadRequest, status == http.StatusUnauthorized: // the issuer has no names, or the token is bad
			return ids, nil
		case len(found) != len(names):
			return nil, fmt.Errorf("%s does not tell the ids of %q (status %d): give their GUIDs, or a token that may read presence", server, names, status)
		default:
			for i, name := range names {
				ids[name] = found[i].User
				if found[i].Unknown {
					fmt.Fprintf(os.Stderr, "! The cluster has never seen a presence of %q: check the spelling. Names are case-sensitive.\n", name)
				}
			}
			return ids, nil
		}
	}
	return ids, nil
}

// foundUser is what lookUp needs of a presence item.
type foundUser struct {
	User    string
	Unknown bool
}

// readIDs reads the presence of users; status 0 means no answer.
func (a *Access) readIDs(ctx context.Context, server string, names []string) (status int, items []foundUser) {
	ctx, cancel := context.WithTimeout(ctx, adminapi.Timeout)
	defer cancel()
	body, _ := json.Marshal(map[string][]string{"users": names}) // texts cannot fail
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimRight(server, "/")+"/v1/presence", bytes.NewReader(body))
	if err != nil {
		return 0, nil
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(a.Token))
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil
	}
	defer func() { _ = res.Body.Close() }() // it was read
	var answer struct{ Items []foundUser }
	if json.NewDecoder(io.LimitReader(res.Body, adminapi.MaxResponse)).Decode(&answer) != nil || res.StatusCode == http.StatusMisdirectedRequest {
		return 0, nil
	}
	return res.StatusCode, answer.Items
}

// person is a user that was looked up, or else what resolve makes of the name.
func (a *Access) person(name string) person {
	if id, ok := a.named[name]; ok {
		return person{id, name}
	}
	return resolve(name)
}
