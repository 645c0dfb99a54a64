package people_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// A backend widens a grant, adds one for a room, and withdraws both.
func TestGoSDKFollowsItsGrants(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, ctx := start(t, unlimited), t.Context()
	n.appear(token(1))
	var current atomic.Pointer[string]
	current.Store(new(granted(2, claims{})))
	cfg := n.config("")
	cfg.Encoding, cfg.Token = client.JSON, func(context.Context) (string, error) { return *current.Load(), nil }
	c, err := client.Dial(ctx, cfg)
	testkit.Must(t, err)
	defer func() { _ = c.Close() }() // never fails
	_, err = c.Publish(ctx, client.Device{Availability: presence.Busy})
	testkit.Must(t, errors.Join(err, c.Watch(ctx, guid(1))))
	sees := func(want presence.Availability) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprint("the other user is ", want), func() bool {
			p, ok := c.Presence(guid(1))
			return ok && !p.Stale && p.Availability == want
		})
	}
	sees(presence.PresenceUnknown)
	current.Store(new(granted(2, claims{"users": []string{guid(1)}})))
	testkit.Must(t, c.RenewToken(ctx))
	sees(presence.Available)

	if _, err := c.EnterRoom(ctx, "doc:7", client.RoomOptions{}); !errors.Is(err, messages.ErrForbidden) {
		t.Fatalf("without a grant: %v", err)
	}
	room, err := c.EnterRoom(ctx, "doc:7", client.RoomOptions{Data: 7, Grant: client.StaticToken(granted(2, claims{"rooms": []string{"doc:*"}}))})
	testkit.Must(t, err)
	shows := func(want string) {
		t.Helper()
		var v client.RoomView
		testkit.AwaitText(t, func() string {
			select {
			case v = <-room.Views():
			default:
			}
			return fmt.Sprintf("%d members, typing %v, error %v", v.Total, v.Typing, v.Err)
		}, want)
	}
	room.SetTyping(true)
	shows("1 members, typing [{" + mri(2) + "  Busy Busy 7 }]")

	answer, _ := n.send(http.MethodPut, n.admin+"/admin/v1/revocations?issuedBefore=now&user="+home.String()+"/"+mri(2), "", "")
	n.has(answer, "^200")
	testkit.Eventually(t, "the stale token is refused again and again", func() bool { return c.State().Refusals >= 3 })
	current.Store(new(granted(2, claims{}, claims{"iat": time.Now().Unix() + 1})))
	sees(presence.PresenceUnknown)
	shows("0 members, typing [], error The token was revoked or withdrawn.")
}

func TestGoSDKActsInAllTenants(t *testing.T) {
	t.Parallel()
	n, ctx := start(t, shop(t, "")), t.Context()
	api, err := client.NewAPI(n.config(n.backendKey()))
	testkit.Must(t, err)
	const org = "Müller & 株式会社"
	ada, namesake := customer(org, "a/b"), customer("acme", "a/b")
	n.has(n.post("/v1/publish", ada, available), "^200")
	if got, err := api.InTenant(org).Read(ctx, "a/b"); err != nil || got[0].Availability != presence.Available {
		t.Errorf("got %+v, %v", got, err)
	}
	for change, err := range api.Follow(ctx, client.Feed{After: client.FromStart}) {
		if err != nil || change.UserName != "a/b" || change.TenantName != org || change.Tenant != field(n.get("/v1/me", ada), "tenant") {
			t.Errorf("got %+v, %v", change, err)
		}
		break
	}
	for _, name := range []string{"", " acme"} {
		if _, err := api.InTenant(name).FeedEnd(ctx); !errors.Is(err, messages.ErrBadID) {
			t.Errorf("the tenant %q: got %v", name, err)
		}
	}
	testkit.Must(t, api.InTenant(org).Withdraw(ctx, "a/b"))
	n.has(n.get("/v1/me", ada)+n.get("/v1/me", namesake)+n.get("/v1/me", customer(org, "a/b")), `(?s)^401 .*200 \{.*200 \{`)
	testkit.Must(t, api.InTenant(org).Revoke(ctx, "a/b"))
	n.has(n.get("/v1/me", customer(org, "a/b", claims{"iat": time.Now().Unix() + 5})), "^401")
}
