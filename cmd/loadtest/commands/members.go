package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/virtual"
	"rollcall/node/adminclient"
)

// This file asks a running cluster for its members, so that a load test measures each of them exactly once. Apart
// from forgetting the load tester's own gateways, it changes nothing.

// clusterMember is a running node of the cluster under test.
type clusterMember struct {
	ID, Name string
	Admin    string // the URL below which its metrics are read: its own admin listener, or a route at another's
	Problem  error  // why they cannot be read, or nil
}

type view struct {
	Self    string
	Members []listed
}

type listed struct{ ID, Name, State string }

func (m listed) runs() bool { return m.State != "left" && m.State != "dead" }

// findMembers returns the running members of the cluster that has the given admin listeners, without load gateways. The
// member of the first listener comes first.
func findMembers(ctx context.Context, admins []string) ([]clusterMember, error) {
	var first view
	direct := map[string]string{}
	for i, admin := range admins {
		var v view
		if err := ask(ctx, http.MethodGet, admin, "/admin/v1/cluster", &v); err != nil {
			return nil, err
		}
		if i == 0 {
			first = v
		}
		if !slices.ContainsFunc(first.Members, func(m listed) bool { return m.ID == v.Self }) {
			return nil, fmt.Errorf("%s and %s are not in one cluster", admins[0], admin)
		}
		direct[v.Self] = admin
	}
	var all []clusterMember
	for _, m := range first.Members {
		if m.runs() && m.Name != virtual.NodeName {
			admin := cmp.Or(direct[m.ID], strings.TrimRight(admins[0], "/")+"/admin/v1/members/"+url.PathEscape(m.ID))
			at := len(all)
			if m.ID == first.Self {
				at = 0
			}
			name := m.Name
			if name == "" || slices.ContainsFunc(first.Members, func(o listed) bool { return o.Name == name && o.ID != m.ID }) {
				name = m.ID
			}
			all = slices.Insert(all, at, clusterMember{ID: m.ID, Name: name, Admin: admin})
		}
	}
	return all, nil
}

// forgetLoadGateways makes the cluster forget the load gateways that no longer run. A purge would wait for them.
func forgetLoadGateways(ctx context.Context, admin string) error {
	for range 4 { // the node may not have heard yet that one has left
		if err := pause.For(ctx, time.Second/2); err != nil {
			return err
		}
		if err := ask(ctx, http.MethodPost, admin, "/admin/v1/forget?member="+virtual.NodeName, &struct{}{}); !errors.Is(err, errRefused) {
			return err
		}
	}
	return nil
}

var errRefused = errors.New("the node refuses the request")

const (
	askTime   = 10 * time.Second
	maxAnswer = 16 << 20
)

func ask(ctx context.Context, method, admin, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	to := strings.TrimRight(admin, "/") + path
	req, err := http.NewRequestWithContext(ctx, method, to, nil)
	if err != nil {
		return err
	}
	res, err := adminclient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if res.StatusCode == http.StatusBadRequest {
		err = fmt.Errorf("%w: %.300s", errRefused, strings.TrimSpace(string(body)))
	} else if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("it is answered %s: %.300s", res.Status, strings.TrimSpace(string(body)))
	}
	if err = cmp.Or(err, json.Unmarshal(body, answer)); err != nil {
		return fmt.Errorf("%s: %w", to, err)
	}
	return nil
}
