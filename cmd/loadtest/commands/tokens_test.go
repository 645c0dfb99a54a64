package commands

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/load/identity"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// ownTokens writes a file with a product's tokens for 24 people, whose three customers take turns.
func ownTokens(t *testing.T, secret string, claims map[string]any) string {
	t.Helper()
	encode := base64.RawURLEncoding.EncodeToString
	var lines []string
	for u := range 24 {
		claims["org"], claims["sub"] = fmt.Sprint("customer", u%3), fmt.Sprint("person", u/3)
		claims["iat"], claims["exp"] = time.Now().Unix(), time.Now().Add(time.Hour).Unix()
		payload, err := json.Marshal(claims)
		testkit.Must(t, err)
		text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(payload)
		mac := hmac.New(sha256.New, []byte(secret))
		_, _ = io.WriteString(mac, text)
		lines = append(lines, text+"."+encode(mac.Sum(nil)))
	}
	return scenarioFile(t, strings.Join(lines, "\n"))
}

const customers = `
name: customers
duration: 2s
settle: 20s
population: {users: 24, tenants: 2, foreign: 0.3, team: 4, pages: 0.3, contacts: {median: 8}}
rooms: {share: 1, size: 4, moves: 2}
connect: {over: 0s}
activity: {kind: rate, rate: 8, pause: 2s}
objectives: [lost == 0, denied == 0, delivered > 0]
`

func TestOwnTokensInSeveralTenants(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	key, err := identity.NewKey()
	testkit.Must(t, err)
	keys, err := identity.ServeKey("127.0.0.1:0", key)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, keys.Close()) }()
	secret := rand.Text() + rand.Text()
	f, err := target.Start(t.Context(), target.Config{
		Command: []string{os.Args[0]}, Dir: t.TempDir(), Issuer: keys.URL, Audience: identity.Audience, Sockets: 1000, NoFsync: true,
		More: []string{"--token-secret-file", scenarioFile(t, secret), "--tenant-claim", "own=org"},
	})
	testkit.Must(t, err)
	defer func() { testkit.Must(t, f.Stop()) }()
	n, file, base := standing{Node: f.Nodes[0]}, scenarioFile(t, customers), filepath.Join(t.TempDir(), "report")
	tokens := ownTokens(t, secret, map[string]any{"scope": "Presence.Read.All Presence.ReadWrite"})
	play := func(tokens string) (string, error) {
		return loadtest(t, n.args("run", file, "--admin", n.Admin, "--token-file", tokens, "--report", base)...)
	}
	operate := func(method, route, body string) string {
		req, err := http.NewRequestWithContext(t.Context(), method, n.Admin+"/admin/v1/"+route, strings.NewReader(body))
		testkit.Must(t, err)
		res, err := nodetest.Operator.Do(req)
		testkit.Must(t, err)
		defer func() { _ = res.Body.Close() }()
		text, _ := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", route, text)
		}
		return string(text)
	}

	for want, tokens := range map[string]string{"may not see": ownTokens(t, secret, map[string]any{}), "let the tenants see each other": tokens} {
		if out, err := play(tokens); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q\n%s", err, want, out)
		}
	}
	for customer := range 3 {
		operate(http.MethodPatch, fmt.Sprint("policy?set=federation%3Dopen&tenant=customer", customer), "")
	}
	out, err := play(tokens)
	if o, _ := report.Read(base + ".json"); err != nil || o.Population.Tenants != 3 || !strings.Contains(out, cleaned) {
		t.Fatalf("%v\n%s", err, out)
	}
	n.awaitStore(t, `"lists":0,`)

	operate(http.MethodPut, "directory?enabled=true&tenant=customer1", "")
	operate(http.MethodPost, "directory/import?userColumn=id&tenant=customer1", "id,displayName\nboss,A real person\n")
	clean := n.args("clean", file, "--admin", n.Admin, "--token-file", tokens)
	_, played := play(tokens)
	_, removed := loadtest(t, clean...)
	for _, err := range []error{played, removed} {
		if err == nil || !strings.Contains(err.Error(), "left alone") {
			t.Errorf("with a real directory: %v", err)
		}
	}
	if found := operate(http.MethodGet, "directory/search?text=real&tenant=customer1", ""); !strings.Contains(found, "A real person") {
		t.Errorf("the real directory is gone: %s", found)
	}

	_, err = loadtest(t, "clean", scenarioFile(t, strings.Replace(customers, "pages: 0.3, ", "", 1)),
		"--target", n.URL, "--admin", n.Admin, "--token-file", tokens, "--erase")
	testkit.Must(t, err)
	n.awaitStore(t, `"users":0,`)
}

// At ten requests a second, the policies alone would take longer than the test may. Hot users are watched from other tenants too.
func TestManyTenantsOnARunningNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, file := stand(t), scenarioFile(t, `
name: many
duration: 2s
settle: 30s
population: {users: 600, tenants: 300, even: true, team: 2, contacts: {median: 1}, hot: {users: 1, watchers: 500}}
connect: {over: 1s}
activity: {kind: rate, rate: 5, hot_every: 1s}
objectives: [lost == 0, denied == 0, delivered > 400]
`)
	began := time.Now()
	if out, err := loadtest(t, n.args("run", file, "--admin", n.Admin, "--report=")...); err != nil || time.Since(began) > time.Minute {
		t.Errorf("%v after %s\n%s", err, time.Since(began), out)
	}
}

func TestPartnersGrowWithTheContactsAndNotWithTheTenants(t *testing.T) {
	t.Parallel()
	s, err := scenario.Parse("many", []byte("name: many\npopulation: {users: 20_000, tenants: 10_000, even: true, foreign: 0.5, team: 2, contacts: {median: 3, sigma: 0}}"))
	testkit.Must(t, err)
	people := scenario.Generate(s.Population, s.Seed)
	key, err := identity.NewKey()
	testkit.Must(t, err)
	users := identity.NewIssuer("", key, identity.Needs{Tenant: people.Tenants()}).Users()
	partners, foreign := partnersOf(people, users), 0
	for u, list := range people.Watches {
		own := users[u].Tenant
		for _, w := range list {
			if other := users[w].Tenant; other != own {
				foreign++
				if !slices.Contains(partners[own], other) || !slices.Contains(partners[other], own) || len(partners[own]) > 4 {
					t.Fatalf("%s watches %s, and has the partners %v", own, other, partners[own])
				}
			}
		}
	}
	if tenants := len(identity.Tenants(users)); tenants != 10_000 || foreign == 0 {
		t.Errorf("%d tenants, %d foreign contacts", tenants, foreign)
	}
}
