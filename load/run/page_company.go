package run

import (
	"bytes"
	"context"
	"encoding/json"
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

// directoriesAtOnce is the number of tenants whose directories are checked or switched at once. A node imports one file at a time.
const directoriesAtOnce = 16

// directories calls an admin listener about the tenants' directories.
type directories struct {
	by           *http.Client
	admin, token string
}

func (c *Config) directories(ctx context.Context) directories {
	return directories{adminclient.NewClient(ctx, directoriesAtOnce), strings.TrimRight(c.Admins[0], "/"), c.AdminToken}
}

// eachTenant calls do for so many tenants at once. what names the work in an error.
func (c *Company) eachTenant(ctx context.Context, atOnce int, what string, do func(context.Context, *tenant) error) error {
	all := make([]int32, len(c.tenants))
	for i := range all {
		all[i] = int32(i)
	}
	return forEach(ctx, all, atOnce, func(ctx context.Context, i int32) error {
		if err := do(ctx, c.tenants[i]); err != nil {
			return fmt.Errorf("%s the directory of tenant %s: %w", what, c.tenants[i].id, err)
		}
		return nil
	})
}

// title marks the entries that a load test has imported.
const title = "Loadtester"

// errOthersDirectory is returned for a directory that a test must neither replace nor remove.
var errOthersDirectory = errors.New("it has entries that no load test has made, so it is left alone; pages need tokens of tenants that only the test uses")

// checkUnused returns an error if a tenant's directory has entries other than those of a load test.
func (c *Company) checkUnused(ctx context.Context, d directories) error {
	return c.eachTenant(ctx, directoriesAtOnce, "check", func(ctx context.Context, t *tenant) error {
		var all struct{ People, Inactive, Groups int }
		var ours struct{ Total int }
		if err := d.send(ctx, http.MethodGet, "?tenant="+t.id, nil, &all); err != nil || all.People+all.Inactive+all.Groups == 0 {
			return err
		}
		if err := d.send(ctx, http.MethodGet, "/search?limit=1&text="+title+"&tenant="+t.id, nil, &ours); err != nil {
			return err
		}
		if ours.Total == 0 || ours.Total < all.People+all.Inactive {
			return errOthersDirectory
		}
		return nil
	})
}

// fill turns on and fills each tenant's directory.
func (c *Company) fill(ctx context.Context, d directories) error {
	if err := c.turn(ctx, d, "turn on", true); err != nil {
		return err
	}
	return c.eachTenant(ctx, 1, "import", func(ctx context.Context, t *tenant) error {
		file := []byte("id,displayName,mail,title,department\n")
		for u := t.everybody.from; u < t.everybody.to; u++ {
			file = fmt.Appendf(file, "%s,Person %07d,person%[2]d@example.com,%s,%s\n", c.users[u].MRI, u, title, c.teamOf[u].name)
		}
		return d.send(ctx, http.MethodPost, "/import?userColumn=id&tenant="+t.id, file, nil)
	})
}

// turn switches each tenant's directory on or off. Turning it off deletes its entries.
func (c *Company) turn(ctx context.Context, d directories, what string, on bool) error {
	return c.eachTenant(ctx, directoriesAtOnce, what, func(ctx context.Context, t *tenant) error {
		return d.send(ctx, http.MethodPut, fmt.Sprintf("?enabled=%t&tenant=%s", on, t.id), nil, nil)
	})
}

// errBusy is the answer of a node that imports another file, as for another part of the test.
var errBusy = errors.New("answered 503 Service Unavailable")

// busyTries is how many seconds send waits for a busy node.
const busyTries = 300

// send calls a route below /admin/v1/directory, and decodes the answer unless into is nil.
func (d directories) send(ctx context.Context, method, route string, body []byte, into any) error {
	for try := 1; ; try++ {
		err := d.sendOnce(ctx, method, route, body, into)
		if !errors.Is(err, errBusy) || try == busyTries || pause.For(ctx, time.Second) != nil {
			return err
		}
	}
}

func (d directories) sendOnce(ctx context.Context, method, route string, body []byte, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, d.admin+"/admin/v1/directory"+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if d.token != "" {
		req.Header.Set("Authorization", "Bearer "+d.token)
	}
	res, err := d.by.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, mostAnswer))
	switch {
	case res.StatusCode == http.StatusServiceUnavailable && res.Header.Get("Retry-After") != "":
		return fmt.Errorf("%w: %.300s", errBusy, text)
	case res.StatusCode >= http.StatusBadRequest:
		return fmt.Errorf("answered %s: %.300s", res.Status, text)
	case err != nil || into == nil:
		return err
	}
	return json.Unmarshal(text, into)
}
