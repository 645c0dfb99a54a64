package sim

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"rollcall/client"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/auth/signer"
	"rollcall/internal/node"
)

const (
	issuerName = "https://issuer.example"
	roomName   = "doc:7"
)

// tenant is the one organisation, with its identity provider.
type tenant struct {
	development *devissuer.Issuer // puts the nodes into development mode
	signer      *signer.Signer
	appToken    string
	group       string
	entries     [numPeople]string // the people's SCIM ids
}

type account struct{ guid, id, token string }

func newTenant() *tenant {
	t := &tenant{
		development: must(devissuer.New(devissuer.Config{URL: "http://127.0.1.10/dev", Audience: node.Audience})),
		signer:      must(signer.New(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), "")),
	}
	t.appToken = t.sign(map[string]any{
		"sub": devissuer.DemoApp, "idtyp": "app",
		"roles": []string{"Presence.Read.All", "Presence.ReadWrite.All", "Presence.Policy.ReadWrite.All", "Directory.Read.All", "Directory.ReadWrite.All"},
	})
	return t
}

func (t *tenant) sign(claims map[string]any) string { return t.signFor(time.Hour, claims) }

func (t *tenant) signFor(life time.Duration, claims map[string]any) string {
	claims["tid"], claims["azp"] = devissuer.HomeTenant.String(), devissuer.DemoApp
	return must(t.signer.Sign(signer.Token{Issuer: issuerName, Audience: node.Audience, Issued: time.Now(), Life: life}, claims))
}

// newAccount returns a user in a random shard, whose id ends with the given number.
func (t *tenant) newAccount(d dice, number int) account {
	guid := fmt.Sprintf("%08x-6c1f-4f0e-a9be-%012d", d.Uint32(), number)
	return account{guid, "8:orgid:" + guid, t.userToken(guid)}
}

func (t *tenant) userToken(guid string) string {
	return t.sign(map[string]any{"sub": guid, "oid": guid, "idtyp": "user", "scp": "Presence.Read.All Presence.ReadWrite"})
}

func (t *tenant) verifier() *auth.Verifier {
	keys := map[string][]crypto.PublicKey{issuerName: {t.signer.Public()}}
	return must(auth.New(context.Background(), auth.Config{Keys: keys, Audience: node.Audience}))
}

// setUpTenant sets the grace and fills the directory. Everybody agrees to be shown, and is in the group.
func (w *world) setUpTenant() {
	t, server := w.tenant, w.servers[0]
	create := func(kind, body string) string {
		var created struct{ ID string }
		check(json.Unmarshal(must(w.request(http.MethodPost, server+"/scim/v2/"+kind, t.appToken, body)), &created))
		return created.ID
	}
	enrol := func(a account) string {
		check(w.api(a.token, server).Agree(context.Background(), true))
		return create("Users", fmt.Sprintf(`{"userName":%q,"externalId":%[1]q}`, a.guid))
	}
	check(w.updatePolicy(server, func(p *client.Policy) { p.Grace = w.history.grace }))
	t.group = create("Groups", `{"displayName":"Team"}`)
	for i, p := range w.people {
		t.entries[i] = enrol(p.account)
		check(w.patchGroup(server, "add", i))
	}
	for _, x := range w.watchers {
		enrol(x.account)
	}
}

func (w *world) patchGroup(server, op string, person int) error {
	body := fmt.Sprintf(`{"Operations":[{"op":%q,"path":"members","value":[{"value":%q}]}]}`, op, w.tenant.entries[person])
	_, err := w.request(http.MethodPatch, server+"/scim/v2/Groups/"+w.tenant.group, w.tenant.appToken, body)
	return err
}

func (w *world) changeGroup(d dice) {
	for {
		w.awaitTurn(d, 4, 15)
		server, op, person := pick(d, w.servers...), pick(d, "add", "remove"), d.IntN(numPeople)
		err := w.patchGroup(server, op, person)
		w.timeline.add(person, "group: %s p%d at %v%s", op, person, w.nodeAt(server), outcome(err))
	}
}

func (w *world) updatePolicy(server string, change func(*client.Policy)) error {
	return attempt(func(ctx context.Context) error {
		_, err := w.api(w.tenant.appToken, server).UpdatePolicy(ctx, devissuer.HomeTenant.String(), change)
		return err
	})
}

func (w *world) changePolicy(d dice) {
	for {
		w.awaitTurn(d, 5, 30)
		server, lastSeen, optIn := pick(d, w.servers...), !d.oneIn(3), d.oneIn(2)
		err := w.updatePolicy(server, func(p *client.Policy) { p.LastSeen, p.OptIn = lastSeen, optIn })
		w.timeline.add(everybody, "policy: lastSeen=%t optIn=%t at %v%s", lastSeen, optIn, w.nodeAt(server), outcome(err))
	}
}
