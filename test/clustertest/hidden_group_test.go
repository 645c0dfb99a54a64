//go:build integration

package clustertest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/coder/websocket"
)

const watchedGroup = "watchGroup"

// groupAnswer has the fields of the frames that answer a watchGroup.
type groupAnswer struct {
	Type, Code, Message string
	Pending             int
	Counts              map[string]int
	Members             []struct{ Presence *shownItem }
}

// firstGroupView watches the group of everybody, and returns the members of its first view if the counts match them.
func firstGroupView(a *asker, people []*someone) (items []*shownItem, err error) {
	view, err := a.watchEverybody()
	if err != nil {
		return nil, err
	}
	byUser := map[string]*shownItem{}
	for _, m := range view.Members {
		byUser[m.Presence.User] = m.Presence
		view.Counts[m.Presence.Availability]--
	}
	if view.Pending > 0 || slices.ContainsFunc(slices.Collect(maps.Values(view.Counts)), func(n int) bool { return n != 0 }) {
		return nil, &refusal{http.StatusConflict, "counts", fmt.Sprint(view.Pending, " pending; the counts less the members are ", view.Counts)}
	}
	for _, name := range a.names(people) {
		items = append(items, byUser[name])
	}
	return items, nil
}

func (a *asker) watchEverybody() (*groupAnswer, error) {
	ctx, cancel := context.WithTimeout(a.ctx, maxWait)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, a.node+"/v1/stream", &websocket.DialOptions{HTTPClient: &http.Client{Transport: a.http.Transport}}) //nolint:bodyclose // Dial closes it
	if err != nil {
		return nil, err
	}
	defer func() { _ = ws.CloseNow() }()
	for _, frame := range []map[string]any{
		{"type": "hello", "token": a.token, "endpoint": rand.Text()}, {"type": "watchGroup", "watch": "a", "group": "*", "size": 200},
	} {
		_ = ws.Write(ctx, websocket.MessageText, encoded(frame)) // after a refused hello, the read gets the reason
	}
	for {
		var f groupAnswer
		_, payload, err := ws.Read(ctx)
		if err == nil {
			err = json.Unmarshal(payload, &f)
		}
		switch {
		case err != nil, f.Type == "group":
			return &f, err
		case f.Code == "forbidden":
			return nil, &refusal{http.StatusForbidden, f.Code, f.Message}
		case f.Type == "error":
			return nil, &refusal{http.StatusServiceUnavailable, f.Code, f.Message}
		}
	}
}

// turnOnDirectories turns on every tenant's directory, and makes each person sign in to get an entry.
func (h *hidden) turnOnDirectories() {
	for _, tenant := range h.tenants {
		if err := h.patiently(func() error {
			url := h.cluster.nodes[0].admin("/admin/v1/directory?enabled=true&tenant=" + tenant)
			_, err := fetch(h.t.Context(), h.cluster.http, url, &request{method: http.MethodPut, token: operatorToken})
			return err
		}); err != nil {
			h.t.Fatal(err)
		}
	}
	for _, p := range h.world.people {
		if _, err := fetch(h.t.Context(), h.cluster.http, h.cluster.nodes[0].url("/v1/me"), &request{token: h.token(p)}); err != nil {
			h.t.Fatal(err)
		}
	}
}
