//go:build integration

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"rollcall/client"
	"rollcall/messages"
)

// namesComeBack is part of TestTokensOfARealProvider, whose issuer and node it shares.
func namesComeBack(t *testing.T, server, user, app string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	namesInProtobuf(ctx, t, server, user)
	namesInAPI(ctx, t, client.Config{Server: server, Token: client.StaticToken(app)})
	wantParts(t, wantStatus(t, 200, server+"/v1/changes?after=start&user=auth0%7C42", app, ""), `"userName":"auth0|42"`)

	c, err := client.New(client.Config{Server: server, Token: client.StaticToken(user)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.Watch(ctx, namedUser); err != nil {
		t.Fatal(err)
	}
	if p := <-c.Changes(); p.UserName != namedUser || p.User != "8:orgid:"+namedGUID || c.State().UserName != "bob" {
		t.Errorf("%+v sees %+v", c.State(), p)
	}
}

func namesInAPI(ctx context.Context, t *testing.T, cfg client.Config) {
	t.Helper()
	api, err := client.NewAPI(cfg)
	if err != nil {
		t.Fatal(err)
	}
	users := []string{namedUser}
	for i := range 400 { // more than one request holds, by number and by size
		users = append(users, fmt.Sprint(strings.Repeat("&", 30), i))
	}
	people, err := api.Read(ctx, users...)
	if err != nil || !slices.EqualFunc(people, users, func(p client.Presence, name string) bool { return p.UserName == name }) {
		t.Fatalf("read %d of %d users, not all with their names: %v", len(people), len(users), err)
	}
	if ids, err := api.IDs(ctx, "cn=a,dc=b", namedUser); err != nil || ids[1] != "8:orgid:"+namedGUID {
		t.Errorf("ids %v, %v", ids, err)
	}
	for _, followed := range [][]string{users[:1], users} {
		for change, err := range api.Follow(ctx, client.Feed{Users: followed, After: client.FromStart}) {
			if err != nil || change.UserName != namedUser {
				t.Errorf("the feed of %d users has %+v, %v", len(followed), change, err)
			}
			break
		}
	}
}

func namesInProtobuf(ctx context.Context, t *testing.T, server, token string) {
	t.Helper()
	ws, _, err := websocket.Dial(ctx, server+"/v1/stream", &websocket.DialOptions{Subprotocols: []string{"rollcall.v1.proto"}}) //nolint:bodyclose // the socket owns it
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ws.CloseNow() }()
	var answer messages.ServerFrame
	for _, f := range []*messages.ClientFrame{
		{Frame: &messages.ClientFrame_Hello{Hello: &messages.Hello{Token: token, Endpoint: "binary"}}},
		{Frame: &messages.ClientFrame_Watch{Watch: &messages.WatchRequest{Add: []string{namedUser}}}},
	} {
		b, _ := f.MarshalVT()
		if err := ws.Write(ctx, websocket.MessageBinary, b); err != nil {
			t.Fatal(err)
		}
		if _, b, err = ws.Read(ctx); err != nil || answer.UnmarshalVT(b) != nil {
			t.Fatalf("frame %x, %v", b, err)
		}
	}
	if items := answer.GetBatch().GetItems(); len(items) != 1 || items[0].UserName != namedUser {
		t.Errorf("got %v", &answer)
	}
}
