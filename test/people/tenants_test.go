package people_test

import (
	"crypto"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	product "rollcall/node"
	"rollcall/node/admin"
	"rollcall/test/testkit"
)

const (
	shopIssuer = "https://shop.example" // tenants are named by the claim org
	available  = `{"source":"app","key":"k","availability":"Available"}`
)

// shop configures the node of a product with many customers.
func shop(t testing.TB, defaults string) func(*product.Config) {
	return func(c *product.Config) {
		var err error
		c.Verifier, err = auth.New(t.Context(), auth.Config{
			Audience: "rollcall", Keys: map[string][]crypto.PublicKey{shopIssuer: {signingKey.Public()}},
			Mappings: map[string]auth.Mapping{shopIssuer: {TenantClaim: "org"}},
		})
		testkit.Must(t, err)
		c.DefaultPolicy, err = admin.ParseDefaults(defaults)
		testkit.Must(t, err)
		c.StoreNames = true
	}
}

func customer(org, user string, more ...claims) string {
	return sign(append([]claims{{"iss": shopIssuer, "org": org, "sub": user, "scope": userScopes}}, more...)...)
}

// backendKey returns a key for all tenants.
func (n *node) backendKey() string {
	return field(n.post(n.admin+"/admin/v1/keys?name=backend&allTenants=true&scope=read,write,changes,policy", "", ""), "secret")
}

// in sends a request that names a tenant.
func (n *node) in(tenant, method, url, token, body string) string {
	n.t.Helper()
	answer, _ := n.send(method, url, token, body, front.TenantHeader, tenant)
	return answer
}

func TestATenantIsShownOnlyToThoseThatItsPolicyNames(t *testing.T) {
	one, two := startPair(t, shop(t, ""))
	ada, partner, stranger, key := customer("acme", "42"), customer("globex", "7"), customer("initech", "7"), one.backendKey()
	one.has(one.post("/v1/publish", ada, available), "^200")
	acme := field(one.get("/v1/me", ada), "tenant")
	target := "/v1/presence?user=" + acme + "/42"
	change := func(query string) {
		answer, _ := two.send("PATCH", two.admin+"/admin/v1/policy?"+query, "", "")
		two.has(answer, "^200")
	}
	change("tenant=acme&set=privacyMode=false")
	two.has(two.get(target, partner), `"PresenceUnknown"`)
	two.has(two.in("globex", "GET", target, key, ""), `"PresenceUnknown"`)
	two.lacks(two.post("/v1.0/communications/getPresencesByUserId", partner, `{"ids":["`+acme+`/42"]}`), `"Available"`)

	// The partner reads its policy and writes it back, which must not end its looking outward.
	const path = "/admin/v1/tenants/globex/policy"
	read := two.in("globex", "GET", path, key, "")
	two.has(read, `"federation":"allowList","tenants":\[\]`)
	written, _ := two.send("PUT", path, key, read[strings.Index(read, "{"):], front.TenantHeader, "globex", "If-Match", field(read, "version"))
	two.has(written, "^200")
	two.has(two.in("globex", "PUT", path, key, written[strings.Index(written, "{"):]), "^200")
	change("tenant=acme&set=tenants=" + field(two.get("/v1/me", partner), "tenant"))
	one.eventually(target, partner, `"Available"`)
	two.has(two.get(target, stranger), `"PresenceUnknown"`)

	change("tenant=globex&set=federation=allowList")
	one.eventually(target, partner, `"PresenceUnknown"`)
}

func TestDefaultPolicyKeepsCustomersApart(t *testing.T) {
	defaults := []string{"federation=open privacyMode=true", ""}
	one, two := startPair(t, func(c *product.Config) { shop(t, defaults[0])(c); defaults = defaults[1:] })
	two.eventually(two.admin+"/admin/v1/policy?tenant=*", "", `"privacyMode":true`)
	two.eventuallyHealth(`"verdict":"well","reasons":\[(\{"check":"[^p][^}]*\},?)*\]`)
	ada, key := customer("acme", "42"), one.backendKey()
	one.has(one.post("/v1/publish", ada, available), "^200")
	target := "/v1/presence?user=" + field(one.get("/v1/me", ada), "tenant") + "/42"
	change := func(query string) string {
		answer, _ := two.send("PATCH", two.admin+"/admin/v1/policy?"+query, "", "")
		return answer
	}
	two.has(change("tenant=*&set=privacyMode=false"), "^400 .*default-policy")
	two.has(change("tenant=acme&set=grace=20s"), `^200 .*"privacyMode":true`)
	two.has(two.in("acme", "PUT", "/admin/v1/tenants/acme/policy", key, `{"lastSeen":false}`), `^200 .*"privacyMode":true`)
	two.has(two.get(target, customer("globex", "7")), `"PresenceUnknown"`)
	two.has(two.get(target, customer("acme", "7")), `"Available"`)
	two.has(change("tenant=acme&set=privacyMode=false"), "^200")
	two.eventually(target, customer("globex", "7"), `"Available"`)
}

func (n *node) eventuallyHealth(pattern string) {
	n.t.Helper()
	n.eventually(n.admin+"/admin/v1/health", "", pattern)
}

func TestOneKeyActsInAllTenants(t *testing.T) {
	one, two := startPair(t, shop(t, "privacyMode=true"))
	key, ada := one.backendKey(), customer("acme", "42")
	one.has(one.post("/v1/publish", ada, available), "^200")
	acme := field(one.get("/v1/me", ada), "tenant")
	two.has(two.get("/v1/presence?user=42", key), "^400 .*Rollcall-Tenant")
	two.has(two.in("acme", "GET", "/v1/presence?user=42", key, ""), `"Available"`)
	two.has(two.in(acme, "GET", "/v1.0/users/42/presence", key, ""), `"Available"`)
	two.has(two.in("globex", "GET", "/v1/presence?user=42&user="+acme+"/42", key, ""), `"Offline".*"PresenceUnknown"`)
	two.has(two.in("globex", "GET", "/v1/me", ada, ""), "^403")
	two.has(two.in("acme", "GET", "/v1/me", ada, ""), "^200")
	two.has(two.in("globex", "POST", "/v1/publish", key, `{"user":"7",`+available[1:]), "^200")
	two.has(two.in("initech", "POST", "/v1.0/users/8/presence/setPresence", key, sessionBody), "^200")
	two.has(two.post("/v1/publish", customer("acme", guid(1)), available), "^200")

	one.eventually("/v1/changes?after=start", key, `(?s)("tenantName".*){4}`)
	feed := one.get("/v1/changes?after=start", key)
	if got := field(feed, "tenantName") + " " + field(feed, "userName"); got != "acme,globex,initech,acme 42,7,8,"+guid(1) {
		t.Errorf("got the names %s in %s", got, feed)
	}
	first, _, _ := strings.Cut(field(feed, "token"), ",")
	one.has(one.get("/v1/changes?after="+first, key), `^200 [^\n]*"globex"`)
	one.has(one.in("acme", "GET", "/v1/changes?after="+first, key, ""), "^400")
	one.has(one.in("globex", "GET", "/v1/changes?after=start", key, ""), `^200 \{"token":"[^"]*","item":[^\n]*"userName":"7"[^\n]*\n$`)

	one.has(one.in("acme", "DELETE", "/v1/users/42", key, ""), "^200")
	if feed := two.get("/v1/changes?after=start", key); strings.Contains(feed, `"42"`) || !strings.Contains(feed, `"acme"`) {
		t.Errorf("after an erasure the feed has %s", feed)
	}
	answer, _ := one.send("DELETE", one.admin+"/admin/v1/keys?key=backend&allTenants=true", "", "")
	one.has(answer, `^200 .*"tenant":"\*"`)
	two.has(two.in("acme", "GET", "/v1/presence?user=42", key, ""), "^401")
}

func TestBackendReadsFortyUsersAtOnce(t *testing.T) {
	t.Parallel()
	n := start(t, shop(t, ""))
	key := n.backendKey()
	var reads sync.WaitGroup
	for i := range 40 {
		reads.Go(func() { n.has(n.in("acme", "GET", fmt.Sprint("/v1/presence?user=", i), key, ""), "^200") })
	}
	reads.Wait()
}

func TestWithdrawalRefusesOnlyTheUsersEarlierTokens(t *testing.T) {
	one, two := startPair(t, shop(t, ""))
	key, ada, others := one.backendKey(), customer("acme", "42"), []string{customer("acme", "7"), customer("globex", "42")}
	others = append(others, field(one.post("/v1/me/keys", ada, `{"name":"lamp"}`), "secret"))
	req, err := http.NewRequestWithContext(t.Context(), "GET", two.url+"/v1/events?endpoint=e", nil)
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+ada)
	stream, err := web.Do(req)
	testkit.Must(t, err)
	defer func() { _ = stream.Body.Close() }()
	testkit.Eventually(t, "the stream is open", func() bool { return two.Front.Conns.Sockets() == 1 })

	var report admin.UserTokensReport
	testkit.Must(t, json.Unmarshal([]byte(one.in("acme", "POST", "/v1/users/42/withdraw", key, "")[4:]), &report))
	for _, token := range append(others, customer("acme", "42")) {
		two.has(two.get("/v1/me", token), "^200")
	}
	testkit.Eventually(t, "the stream has ended", func() bool { return two.Front.Conns.Sockets() == 0 })
	one.has(one.in("acme", "POST", "/v1/users/42/withdraw?issuedBefore=2020-01-01T00:00:00Z", key, ""), "^200") // weakens nothing
	one.has(one.in("acme", "POST", "/v1/users/42/withdraw?issuedBefore=in 1h", key, ""), "^400 .*issuedBefore")
	two.has(two.get("/v1/me", ada), "^401")
	two.has(two.get("/v1/me", customer("acme", "42", claims{"iat": report.IssuedBefore.Add(-time.Second).Unix()})), "^401")
	one.has(one.get(one.admin+"/admin/v1/revocations", ""), `"total":0`)
}

func TestWithdrawalTellsOfAMisspelledTenant(t *testing.T) {
	t.Parallel()
	n := start(t, shop(t, ""))
	key := n.backendKey()
	n.has(n.post("/v1/publish", customer("Müller", "42"), available), "^200")
	for tenant, want := range map[string]string{"Müller": `Z"\}`, "M\xfcller": `Z"\}`, "müller": `"unknown":true`} {
		n.has(n.in(tenant, "POST", "/v1/users/42/withdraw?issuedBefore=2020-01-01T00:00:00Z", key, ""), "^200 .*"+want)
	}
}

func TestApplicationRevokesForGoodAndWeakensNothing(t *testing.T) {
	t.Parallel()
	n := start(t, shop(t, ""))
	key := n.backendKey()
	answer, _ := n.send("PUT", n.admin+"/admin/v1/revocations?tenant=acme&user=7&reason=fraud", "", "")
	n.has(answer, "^200")
	for _, path := range []string{"7/withdraw?issuedBefore=2020-01-01T00:00:00Z", "7/revoke", "42/revoke"} {
		n.has(n.in("acme", "POST", "/v1/users/"+path, key, ""), "^200")
		n.has(n.get("/v1/me", customer("acme", path[:strings.IndexByte(path, '/')], claims{"iat": time.Now().Unix() + 5})), "^401")
	}
	n.has(n.get(n.admin+"/admin/v1/revocations", ""), `"total":2.*revoked by the application rck-.*"fraud"`)
	n.has(n.get("/v1/me", customer("globex", "42")), "^200")
}

// With four nodes none has all users, so a reader's node merges the logs of the others.
func TestFeedOfAllTenantsSpansTheCluster(t *testing.T) {
	testkit.Slow(t)
	var nodes []*node
	var seeds []string
	for range 4 {
		n := start(t, func(c *product.Config) {
			shop(t, "")(c)
			c.Cluster = &product.ClusterConfig{Name: "people", Gossip: "127.0.0.1:0", Peer: "127.0.0.1:0", Join: seeds}
		})
		m, _ := n.Membership()
		nodes, seeds = append(nodes, n), append(seeds, m.Gossip)
	}
	for _, n := range nodes {
		testkit.Eventually(t, "the shards have settled", func() bool { r := n.Report(); return len(r.Members) == 4 && r.Shards.Settled })
	}
	key := nodes[0].backendKey()
	after := field(nodes[1].get("/v1/changes?checkpoints=true", key), "token")
	for i := range 20 {
		nodes[2].has(nodes[2].post("/v1/publish", customer(fmt.Sprint("org", i), fmt.Sprint(i)), available), "^200")
	}
	for i := range 20 {
		nodes[3].eventually("/v1/changes?after="+after, key, fmt.Sprintf(`"tenantName":"org%d"[^\n]*"userName":"%[1]d"`, i))
	}
}
