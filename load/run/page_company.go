package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"rollcall/directory"
	"rollcall/internal/pause"
	"rollcall/load/identity"
	"rollcall/node/adminclient"
	"rollcall/presence"
)

// This code simulates open pages for the load tester. It makes a directory of the simulated people, lists the watches
// of groups that the real page's first view has, puts their frames together, and compares the result with the truth.

// Company is the directory of all tenants. Names sort by user number, so a group is a range of users.
type Company struct {
	users   []identity.User
	numbers map[string]int32 // by MRI
	tenants []*tenant
	teamOf  []*group // by user
}

type tenant struct {
	id        string
	everybody *group
	teams     []*group
}

// group has the users [from, to).
type group struct {
	id, name string
	from, to int32
	tenant   *tenant
}

// NewCompany puts consecutive users into teams of the given size. The users of a tenant must be consecutive.
func NewCompany(users []identity.User, teamSize int) *Company {
	c := &Company{users: users, numbers: make(map[string]int32, len(users)), teamOf: make([]*group, len(users))}
	var t *tenant
	var team *group
	for i, user := range users {
		u := int32(i)
		if t == nil || t.id != user.Tenant {
			t, team = &tenant{id: user.Tenant}, nil
			t.everybody = &group{id: "*", name: "of everybody", from: u, tenant: t}
			c.tenants = append(c.tenants, t)
		}
		if team == nil || int(u-team.from) >= teamSize {
			id, _ := presence.ParseTenant(t.id) // the import reports an invalid one
			team = &group{name: fmt.Sprintf("Team %07d", len(t.teams)), from: u, tenant: t}
			team.id = directory.GroupID(id, directory.CSV, "name:"+strings.ToLower(team.name))
			t.teams = append(t.teams, team)
		}
		t.everybody.to, team.to, c.teamOf[u], c.numbers[user.MRI] = u+1, u+1, team, u
	}
	return c
}

// Import turns on and fills each tenant's directory through a node's admin listener. The token may be empty.
func (c *Company) Import(ctx context.Context, admin, token string) error {
	for _, t := range c.tenants {
		file := []byte("id,displayName,mail,title,department\n")
		for u := t.everybody.from; u < t.everybody.to; u++ {
			file = fmt.Appendf(file, "%s,Person %07d,person%[2]d@example.com,Engineer,%s\n", c.users[u].MRI, u, c.teamOf[u].name)
		}
		err := send(ctx, http.MethodPut, admin+"/admin/v1/directory?enabled=true&tenant="+t.id, token, nil)
		if err == nil {
			err = send(ctx, http.MethodPost, admin+"/admin/v1/directory/import?userColumn=id&tenant="+t.id, token, file)
		}
		if err != nil {
			return fmt.Errorf("import the directory of tenant %s: %w", t.id, err)
		}
	}
	return nil
}

// Remove turns each tenant's directory off, which deletes its entries.
func (c *Company) Remove(ctx context.Context, admin, token string) error {
	for _, t := range c.tenants {
		if err := send(ctx, http.MethodPut, admin+"/admin/v1/directory?enabled=false&tenant="+t.id, token, nil); err != nil {
			return fmt.Errorf("remove the directory of tenant %s: %w", t.id, err)
		}
	}
	return nil
}

// errBusy is the answer of a node that imports another file, as for another part of the test.
var errBusy = errors.New("answered 503 Service Unavailable")

// busyTries is how many seconds send waits for a busy node.
const busyTries = 300

func send(ctx context.Context, method, url, token string, body []byte) error {
	for try := 1; ; try++ {
		err := sendOnce(ctx, method, url, token, body)
		if !errors.Is(err, errBusy) || try == busyTries || pause.For(ctx, time.Second) != nil {
			return err
		}
	}
}

func sendOnce(ctx context.Context, method, url, token string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := adminclient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode >= http.StatusBadRequest {
		text, _ := io.ReadAll(io.LimitReader(res.Body, 300)) // the status is enough without it
		if res.StatusCode == http.StatusServiceUnavailable && res.Header.Get("Retry-After") != "" {
			return fmt.Errorf("%w: %s", errBusy, text)
		}
		return fmt.Errorf("answered %s: %s", res.Status, text)
	}
	return nil
}
