package contract

import (
	"io"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/test/testkit"
)

// headerReads has each place at which the described routes read a header: the file and the argument. It gives the header
// and a pattern for the operations that get there.
var headerReads = map[string]struct{ header, operations string }{
	`gateway/front/wrap.go "Traceparent"`:       {"traceparent", `.`},
	`gateway/front/wrap.go "client-request-id"`: {"client-request-id", `.`},
	`gateway/front/wrap.go headerSentAt`:        {"Rollcall-Sent-At", `^(POST|PUT|PATCH|DELETE) `},
	// TestOperationsDeclareTheTenantIfTheyReadIt finds the other operations that get to this one.
	`gateway/front/identity.go TenantHeader`:      {"Rollcall-Tenant", `^POST /v1/presence$`},
	`gateway/native/stream.go front.TenantHeader`: {"Rollcall-Tenant", `^GET /v1/stream$`},
	`gateway/native/events.go "Last-Event-ID"`:    {"Last-Event-ID", `^GET /v1/events$`},
	`gateway/native/people.go ServeContent`:       {"If-None-Match", `^GET /v1/people/.*/photo$`},
	`node/admin/company.go "If-None-Match"`:       {"If-None-Match", `^GET /v1/company$`},
	`node/admin/policy.go "If-Match"`:             {"If-Match", `^PUT /admin/v1/tenants/.*/policy$`},
}

var (
	headerRead = regexp.MustCompile(`(?:\.Header\.(?:Get|Values)\(|\.Header\[|\(r\.Header, )([^,)\]]+)|http\.(ServeContent)`)
	// foreignSource serves the foreignRoutes, or calls other servers.
	foreignSource = regexp.MustCompile(`^gateway/(graph|scim|signin|webhooks)/|^node/(adminclient|autotls)/|_test\.go$`)
	// noParameter matches the headers that a caller's code does not set. OpenAPI describes the first two in other ways.
	// The others come from HTTP libraries, browsers and proxies, or from the node's own commands.
	noParameter = regexp.MustCompile(`^"(Authorization|Content-Type|Content-Encoding|Connection|Upgrade|Origin|Sec-.*|Access-Control-.*|` +
		`Forwarded|X-Forwarded-.*)"$|^adminclient\.ProofHeader$`)
)

// TestEveryHeaderIsDeclared guards generated clients, which can send only the headers that an operation declares.
func TestEveryHeaderIsDeclared(t *testing.T) {
	testkit.NoRace(t)
	found := readsOfHeaders(t)
	for _, read := range found {
		if _, known := headerReads[read]; !known {
			t.Errorf("%s: declare this header in gateway/apispec/src, and name its operations in headerReads", read)
		}
	}
	d := readDescription(t)
	for read, want := range headerReads {
		matches := regexp.MustCompile(want.operations).MatchString
		if !slices.Contains(found, read) || !slices.ContainsFunc(keys(d.operations()), matches) {
			t.Errorf("%s is in headerReads, but the source or the operation is gone", read)
		}
		for pattern, operation := range d.operations() {
			if matches(pattern) && d.parameters(operation, "header")[want.header] == "" {
				t.Errorf("%s reads the header %s, and does not declare it", pattern, want.header)
			}
		}
	}
}

// readsOfHeaders returns the reads in the node's source, in the form of the keys of headerReads.
func readsOfHeaders(t *testing.T) (reads []string) {
	t.Helper()
	visit := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || foreignSource.MatchString(name) {
			return err
		}
		for _, m := range headerRead.FindAllStringSubmatch(readFile(t, root+name), -1) {
			if argument := m[1] + m[2]; !noParameter.MatchString(argument) {
				reads = append(reads, name+" "+argument)
			}
		}
		return nil
	}
	for _, dir := range []string{"gateway", "node"} {
		testkit.Must(t, fs.WalkDir(os.DirFS(root), dir, visit))
	}
	return reads
}

// TestOperationsDeclareTheTenantIfTheyReadIt names another tenant than the token's. A route that reads the header refuses that.
func TestOperationsDeclareTheTenantIfTheyReadIt(t *testing.T) {
	testkit.NoRace(t)
	c := newClient(t, t.TempDir())
	token := c.token("app")
	for pattern, operation := range c.api.operations() {
		if pattern == "GET /v1/stream" || slices.Contains(texts(c.api.get(operation)["tags"]), "admin") {
			continue // the token of a WebSocket comes in its hello, and an operator's has no tenant
		}
		method, path, _ := strings.Cut(pattern, " ")
		path = regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, devissuer.HomeTenant.String())
		r, err := http.NewRequestWithContext(c.ctx, method, c.node.URL+path, nil)
		testkit.Must(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set(front.TenantHeader, "00000000-0000-4000-8000-000000000300")
		res := c.roundTrip(r) //nolint:bodyclose // it is closed when the test ends
		body, err := io.ReadAll(res.Body)
		testkit.Must(t, err)
		reads := res.StatusCode == http.StatusForbidden && strings.Contains(string(body), front.TenantHeader)
		if declared := c.api.parameters(operation, "header")[front.TenantHeader] != ""; declared != reads {
			t.Errorf("%s: %s is declared: %t, but another tenant's name in it gets %d %.200s", pattern, front.TenantHeader, declared, res.StatusCode, body)
		}
	}
}
