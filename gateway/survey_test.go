package gateway

import (
	"context"
	"net"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// silentLinks lose everything.
type silentLinks struct{}

func (silentLinks) Send(string, *messages.Routed) error   { return nil }
func (silentLinks) Return(string, *messages.Routed) error { return nil }
func (silentLinks) Notify(string, *messages.Notify) error { return nil }

func TestOperatorsQuestions(t *testing.T) {
	t.Parallel()
	const iss = "http://127.0.0.1/dev"
	issuer, err := devissuer.New(devissuer.Config{URL: iss, Audience: Audience})
	if err != nil {
		t.Fatal(err)
	}
	trust := auth.Config{Keys: issuer.Keys(), Audience: Audience}
	verifier, err := auth.New(t.Context(), trust)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n, err := Start(t.Context(), Config{
		Server: ServerConfig{Public: l}, Store: persistence.Config{Dir: t.TempDir(), NoSync: true, Ballast: -1}, Verifier: verifier,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Close() }() // other tests look at that

	t.Run("a name is the user of the tokens", func(t *testing.T) {
		token, _ := issuer.UserToken("alice", time.Hour)
		alice, _ := devissuer.Find("alice")
		home := devissuer.HomeTenant.String()
		for _, c := range []struct {
			mapping      auth.Mapping
			user, tenant string
			ok           bool
		}{
			{auth.Mapping{}, alice.ID, home, true},
			{auth.Mapping{}, home + "/" + alice.ID, "", true},
			{auth.Mapping{}, alice.ID, "", false},
			{auth.Mapping{}, "alice", home, false},
			{auth.Mapping{Tenant: home, UserClaim: "name"}, alice.DisplayName, "", true},
			{auth.Mapping{Tenant: home, UserClaim: "name"}, alice.DisplayName, "other", false},
			{auth.Mapping{TenantClaim: "aud", UserClaim: "name"}, alice.DisplayName, Audience, true},
			{auth.Mapping{TenantClaim: "aud", UserClaim: "name"}, alice.DisplayName, "", false},
		} {
			trust.Mappings = map[string]auth.Mapping{iss: c.mapping}
			if err := verifier.Reload(t.Context(), trust); err != nil {
				t.Fatal(err)
			}
			id, _ := verifier.Verify(t.Context(), token)
			if u, err := n.namedUser(c.user, c.tenant); (err == nil) != c.ok || c.ok && (u != id.User || u == presence.UserID{}) {
				t.Errorf("%+v: %v, %v; the token has %v", c, u, err, id.User)
			}
		}
	})

	t.Run("older and silent nodes are named", func(t *testing.T) {
		old := topology.Member{ID: "old", Incarnation: 1, Roles: topology.Gateway, Protocol: 3}
		silent := topology.Member{ID: "silent", Incarnation: 1, Roles: topology.Gateway, Protocol: n.self.Protocol}
		n.actors.Cluster().Connect(silentLinks{})
		n.actors.Cluster().SetMembers([]topology.Member{n.self, old, silent})
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, missing := survey[uint64](ctx, n, "revocations", nil)
		reasons := map[string]string{}
		for _, m := range missing {
			reasons[m.ID] = m.Reason
		}
		if reasons["old"] != "it is of an older release" || reasons["silent"] != "it did not answer" {
			t.Errorf("missing: %+v", missing)
		}
	})
}
