package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/node"
	"rollcall/persistence"
	"rollcall/test/nodetest"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

type reply struct {
	status int
	header http.Header
	body   string
}

// code returns the error code in the body, or "" if the response is not an error.
func (r reply) code() string {
	var b struct{ Error front.ErrorBody }
	if json.Unmarshal([]byte(r.body), &b) != nil {
		return ""
	}
	return b.Error.Code
}

func call(t testing.TB, method, url, token, body string) reply {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return do(t, req)
}

func do(t testing.TB, req *http.Request) reply {
	t.Helper()
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: maxWait}
	res, err := c.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }() // it is read
	var b bytes.Buffer
	if _, err := io.Copy(&b, res.Body); err != nil {
		t.Fatal(err)
	}
	return reply{res.StatusCode, res.Header, b.String()}
}

func TestHealth(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	for _, base := range []string{n.URL, n.Admin} {
		for path, want := range map[string]string{"/livez": `{"status":"live"}`, "/readyz": `{"status":"ready"}`} {
			if r := call(t, http.MethodGet, base+path, "", ""); r.status != http.StatusOK || r.body != want {
				t.Errorf("%s%s: %d %s", base, path, r.status, r.body)
			}
		}
	}
}

func TestMetricsAndProfilesStayPrivate(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	for _, path := range []string{"/metrics", "/debug/pprof/", "/debug/pprof/cmdline"} {
		if r := call(t, http.MethodGet, n.Admin+path, "", ""); r.status != http.StatusOK {
			t.Errorf("%s: %d", path, r.status)
		}
		if r := call(t, http.MethodGet, n.URL+path, "", ""); r.status != http.StatusNotFound {
			t.Errorf("%s is public: %d", path, r.status)
		}
	}
	r := call(t, http.MethodGet, n.Admin+"/metrics", "", "")
	for _, name := range []string{
		"rollcall_publishes_total", "rollcall_visible_changes_total", "rollcall_deliveries_total", "rollcall_acknowledged_total",
		"rollcall_resends_total", "rollcall_queue_items", "rollcall_publish_ack_seconds_bucket", "rollcall_sockets",
		"rollcall_http_requests_total", "rollcall_socket_panics_total", "go_goroutines",
	} {
		if !strings.Contains(r.body, "\n"+name) {
			t.Errorf("no metric %s", name)
		}
	}
}

func TestResponsesHaveRequestIDs(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	req, err := http.NewRequest(http.MethodGet, n.URL+"/v1/nothing", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("client-request-id", "mine-1")
	r := do(t, req)
	if r.status != http.StatusNotFound || r.code() != "not_found" || r.header.Get("client-request-id") != "mine-1" || len(r.header.Get("request-id")) != 32 {
		t.Errorf("%d %s %v", r.status, r.body, r.header)
	}
	req.Header.Set("client-request-id", "a b")
	if got := do(t, req).header.Get("client-request-id"); got != "" {
		t.Errorf("echoed %q", got)
	}
	if r := call(t, http.MethodPatch, n.URL+"/v1/publish", "", ""); r.status != http.StatusMethodNotAllowed ||
		r.code() != "method_not_allowed" || r.header.Get("Allow") != "POST" {
		t.Errorf("%d %s %q", r.status, r.body, r.header.Get("Allow"))
	}
}

func TestAllProtocolsAreMounted(t *testing.T) {
	graph := func(f *front.Front) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/beta/panic" {
				panic("SECRET")
			}
			if _, err := f.Authenticate(r); err != nil {
				front.WriteError(w, err)
				return
			}
			w.WriteHeader(http.StatusTeapot)
		})
	}
	n := inprocess.Start(t, inprocess.Options{Graph: graph})
	for _, path := range []string{"/v1.0/me/presence", "/beta/me/presence"} {
		if r := call(t, http.MethodGet, n.URL+path, n.User(t, "alice"), ""); r.status != http.StatusTeapot {
			t.Errorf("%s: %d", path, r.status)
		}
	}
	if r := call(t, http.MethodGet, n.URL+"/beta/panic", "", ""); r.status != http.StatusInternalServerError || r.code() != "internal" || strings.Contains(r.body, "SECRET") {
		t.Errorf("a panic was answered %d %s", r.status, r.body)
	}
	if r := call(t, http.MethodGet, n.Admin+"/metrics", "", ""); !strings.Contains(r.body, "\nrollcall_http_panics_total 1\n") {
		t.Error("the panic was not counted")
	}
	if r := call(t, http.MethodGet, n.URL+"/dev/token?user=alice", "", ""); r.status != http.StatusOK {
		t.Errorf("development token: %d %s", r.status, r.body)
	}
}

func policyURL(base string) string {
	return base + "/admin/v1/tenants/" + devissuer.HomeTenant.String() + "/policy"
}

func TestPolicyIsReadAndWritten(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	first := call(t, http.MethodGet, policyURL(n.Admin), n.App(t), "")
	const usual = `{"version":"A00000000000000000000","org":"","federation":"open","tenants":[],"privacyMode":false,"lastSeen":true,` +
		`"optIn":false,"mutualHiding":false,"withoutDevice":false,` +
		`"idleAfter":"PT5M","awayAfter":"PT10M","grace":"PT15S","changeInterval":"PT2S","history":"P1D","background":"P1D","quotas":{"endpoints":20,` +
		`"watchesPerEndpoint":1000,"watchers":100000,"coalesceAt":10000,"devicePublishPerMinute":60,"devicePublishBurst":5,` +
		`"userPublishPerMinute":300,"userPublishBurst":20,"tenantPublishPerUser":20,"targetsPerHour":5000,"targetsPerDay":20000}}`
	if first.status != http.StatusOK || first.body != usual {
		t.Fatalf("%d %s", first.status, first.body)
	}
	guest := devissuer.GuestTenant.String()
	set := call(t, http.MethodPut, policyURL(n.URL), n.App(t), `{"federation":"allowList","tenants":["`+guest+`"],"org":"acme",
		"idleAfter":"PT1M","changeInterval":"PT0S","history":"0","quotas":{"endpoints":3}}`)
	for _, want := range []string{
		`"federation":"allowList"`, guest, `"org":"acme"`, `"idleAfter":"PT1M"`, `"awayAfter":"PT10M"`, `"changeInterval":"PT0S","history":"PT0S"`,
		`"endpoints":3,"watchesPerEndpoint":1000`,
	} {
		if set.status != http.StatusOK || !strings.Contains(set.body, want) {
			t.Errorf("%d %s lacks %s", set.status, set.body, want)
		}
	}
	again := call(t, http.MethodGet, policyURL(n.Admin), n.App(t), "")
	if again.body != set.body || again.header.Get("ETag") == first.header.Get("ETag") {
		t.Errorf("read %s %s, set %s", again.header.Get("ETag"), again.body, set.body)
	}
	if r := call(t, http.MethodPut, policyURL(n.Admin), n.App(t), again.body); r.status != http.StatusOK { // the response of a GET is a valid body for a PUT
		t.Errorf("%d %s", r.status, r.body)
	}
}

func TestPolicyIsGuarded(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	guest, err := n.Issuer.AppToken(devissuer.GuestTenant, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		method, url, token, body string
		status                   int
		code, names              string
	}{
		"no token":              {"GET", policyURL(n.Admin), "", "", 401, "token_missing", ""},
		"a user":                {"GET", policyURL(n.Admin), n.User(t, "alice"), "", 403, "forbidden", ""},
		"another tenant's":      {"PUT", policyURL(n.URL), guest, "{}", 403, "forbidden", ""},
		"no tenant":             {"GET", n.Admin + "/admin/v1/tenants/x/policy", n.App(t), "", 400, "bad_id", ""},
		"no such path":          {"GET", n.Admin + "/admin/v1/tenants/x/y/policy", n.App(t), "", 404, "not_found", ""},
		"no such method":        {"POST", policyURL(n.Admin), n.App(t), "{}", 405, "method_not_allowed", ""},
		"unknown field":         {"PUT", policyURL(n.URL), n.App(t), `{"privacy":true}`, 400, "bad_json", "privacy"},
		"unknown federation":    {"PUT", policyURL(n.URL), n.App(t), `{"federation":"half"}`, 400, "bad_request", "federation"},
		"a tenant that is none": {"PUT", policyURL(n.URL), n.App(t), `{"tenants":["x"]}`, 400, "bad_id", "tenants"},
		"a time that is none":   {"PUT", policyURL(n.URL), n.App(t), `{"grace":"15"}`, 400, "bad_duration", "grace"},
		"a time out of bounds":  {"PUT", policyURL(n.URL), n.App(t), `{"grace":"PT1S"}`, 400, "bad_request", "grace"},
		"a quota above the top": {"PUT", policyURL(n.URL), n.App(t), `{"quotas":{"endpoints":21}}`, 400, "bad_request", "endpoints"},
	} {
		var r reply
		testkit.Eventually(t, "the rate limit admits a request", func() bool { // the table has more than it allows at once
			r = call(t, tt.method, tt.url, tt.token, tt.body)
			return r.code() != "rate_limited"
		})
		if r.status != tt.status || r.code() != tt.code || !strings.Contains(r.body, tt.names) {
			t.Errorf("%s: %d %s", name, r.status, r.body)
		}
	}
}

func TestPolicyIfMatch(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	put := func(match string) reply {
		req, err := http.NewRequest(http.MethodPut, policyURL(n.Admin), strings.NewReader(`{"privacyMode":true}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+n.App(t))
		req.Header.Set("If-Match", match)
		return do(t, req)
	}
	old := call(t, http.MethodGet, policyURL(n.Admin), n.App(t), "").header.Get("ETag")
	if r := put(old); r.status != http.StatusOK {
		t.Fatalf("%d %s", r.status, r.body)
	}
	if r := put(old); r.status != http.StatusPreconditionFailed || r.code() != "version_conflict" {
		t.Errorf("an old version: %d %s", r.status, r.body)
	}
	if r := put("*"); r.status != http.StatusOK {
		t.Errorf("any version: %d %s", r.status, r.body)
	}
	now := call(t, http.MethodHead, policyURL(n.Admin), n.App(t), "").header.Get("ETag")
	if r := put(old + `, W/` + now); r.status != http.StatusOK {
		t.Errorf("one of a list: %d %s", r.status, r.body)
	}
	if r := put(old + `, "x"`); r.status != http.StatusPreconditionFailed {
		t.Errorf("none of a list: %d %s", r.status, r.body)
	}
}

func TestChangesThatFellDueWhileTheNodeWasDownAreAnnounced(t *testing.T) {
	dir := t.TempDir()
	var moved time.Duration
	n := inprocess.Start(t, inprocess.Options{Dir: dir})
	token := n.User(t, "alice")
	for _, body := range []string{
		`{"source":"app","key":"a","availability":"Busy","activity":"InACall","duration":"PT5M"}`,
		`{"source":"app","key":"b","availability":"Available","duration":"PT1H"}`,
	} {
		if r := call(t, http.MethodPost, n.URL+"/v1/publish", token, body); r.status != http.StatusOK {
			t.Fatalf("%d %s", r.status, r.body)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	moved = 6 * time.Minute
	n = inprocess.Start(t, inprocess.Options{Dir: dir, Now: func() time.Time { return time.Now().Add(moved) }})
	want := `"activity":"Inactive"` // the call has ended, the other session has faded
	testkit.Await(t, func() error {
		if r := call(t, http.MethodGet, n.URL+"/v1/changes?after=start", n.App(t), ""); !strings.Contains(r.body, want) {
			return fmt.Errorf("the feed has no %s: %s", want, r.body)
		}
		return nil
	})
}

func TestFailedStartLeavesNothingRunning(t *testing.T) {
	l, err := node.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, err = node.Start(t.Context(), node.Config{ // neither verifier nor issuer
		Server: node.ServerConfig{Public: l}, Store: persistence.Config{Dir: t.TempDir(), Ballast: -1}, Base: "http://" + l.Addr().String(),
	})
	if err == nil {
		t.Fatal("a node that cannot tell who calls has started")
	}
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the address was still taken: %v", err)
	}
}

func TestClientsCannotMakeCloseFail(t *testing.T) {
	const warning = "unfinished requests are cut off"
	for name, cutOff := range map[string]bool{"no request": false, "half a body": true} {
		t.Run(name, func(t *testing.T) {
			if cutOff {
				testkit.Slow(t)
			}
			t.Parallel()
			log := nodetest.NewLog(t)
			n := inprocess.Start(t, inprocess.Options{Log: slog.New(slog.NewJSONHandler(log, nil))})
			c, err := net.Dial("tcp", strings.TrimPrefix(n.URL, "http://"))
			testkit.Must(t, err)
			defer func() { _ = c.Close() }() // the node has closed it
			if cutOff {
				_, err = io.WriteString(c, "POST /v1/publish HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer "+n.User(t, "alice")+
					"\r\nExpect: 100-continue\r\nContent-Length: 10\r\n\r\n")
				testkit.Must(t, err)
				_, err = c.Read(make([]byte, 1)) // the handler has begun to read the body
				testkit.Must(t, err)
			}
			call(t, http.MethodGet, n.URL+"/livez", "", "") // connections are accepted in order
			testkit.Must(t, n.Close())
			if got := strings.Contains(log.String(), warning); got != cutOff {
				t.Errorf("the log has %q: %v, want %v", warning, got, cutOff)
			}
		})
	}
}
