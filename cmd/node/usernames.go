package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"rollcall/internal/parse"
	"rollcall/presence"
)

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
	ctx, cancel := context.WithTimeout(ctx, adminTime)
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
	if json.NewDecoder(io.LimitReader(res.Body, maxAnswer)).Decode(&answer) != nil || res.StatusCode == http.StatusMisdirectedRequest {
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
