package main

import (
	"bufio"
	"bytes"
	"context"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"rollcall/cmd/node/internal/adminapi"
	"rollcall/cmd/serve"
)

// The GUID of the user "auth0|42" in the tenant "example", computed with Python's uuid.uuid5.
const namedUser, namedGUID = "auth0|42", "654ef224-878f-5d62-be7d-01f49c325b80"

// oidcServer runs npm's oidc-provider.
func oidcServer(t *testing.T) (issuer string, stop func()) {
	t.Helper()
	cmd := exec.Command("../../tools/oidc/serve", "--alg=PS256")
	cmd.Stderr, cmd.WaitDelay = t.Output(), 10*time.Second
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	t.Cleanup(stop)
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal("the OpenID Connect server did not start:", err)
	}
	return strings.TrimSpace(line), stop
}

// loggingNode starts a node with its store and its log in dir.
func loggingNode(t *testing.T, dir string, args ...string) (m *serve.Main, log func() string) {
	t.Helper()
	c, err := parsed(t, append(args, "--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0", "--no-fsync", "--log=json", "--data="+dir+"/data")...)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(dir, "log"))
	if err == nil {
		m, err = serve.Start(t.Context(), &c.Serve, file)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = m.Close(), file.Close() })
	return m, func() string {
		text, _ := os.ReadFile(file.Name())
		return string(text)
	}
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %.3000s", part, text)
		}
	}
}

// wantStatus sends a GET, or a POST if there is a body, and checks the status.
func wantStatus(t *testing.T, want int, address, token, body string, header ...string) string {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	status, answer := request(t, method, address, token, body, header...)
	if status != want {
		t.Fatalf("%s: %d %s, want %d", address, status, answer, want)
	}
	return answer
}

func TestTokensOfARealProvider(t *testing.T) {
	issuer, stopIssuer := oidcServer(t)
	dir, args := t.TempDir(), []string{"--issuer=" + issuer, "--audience=api://rollcall", "--audience=second", "--tenant=example"}
	m, log := loggingNode(t, dir, args...)
	user := wantStatus(t, 200, issuer+"/sign-in?user="+url.QueryEscape(namedUser), "", "")
	granted := wantStatus(t, 200, issuer+"/token", "", "grant_type=client_credentials&scope=Presence.ReadWrite.All+Presence.Changes.Read.All",
		"Content-Type", "application/x-www-form-urlencoded", "Authorization", "Basic c2VydmljZTpzZWNyZXQ=")
	app, err := readToken(strings.NewReader(granted))
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, 200, m.URL+"/v1/publish", app, `{"source":"note","note":"by name","user":"auth0|42"}`)
	wantParts(t, wantStatus(t, 200, m.URL+"/v1.0/me/presence", user, ""), namedGUID, "by name")
	wantParts(t, wantStatus(t, 200, m.URL+"/v1.0/users/auth0%7C42/presence", app, ""), `"id":"auth0|42"`, "by name")
	wantParts(t, wantStatus(t, 200, m.URL+"/v1/presence?user=auth0%7C42", app, ""), namedGUID, `"userName":"auth0|42"`, "by name")
	wantStatus(t, 403, m.URL+"/v1/publish", user, `{"source":"note","note":"x","user":"bob"}`)
	bob := wantStatus(t, 200, issuer+"/sign-in?user=bob", "", "") // not the demo user
	watchByName(t, m, bob)
	namesComeBack(t, m.URL, bob, app)
	c, err := parsed(t, "publish", "--server="+m.URL, "--token="+app, "--user=bob", "--note=by command")
	if err == nil {
		_, err = run(t, &c.Publish)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, wantStatus(t, 200, m.URL+"/v1.0/me/presence", bob, ""), "by command")

	wrong := wantStatus(t, 200, issuer+"/sign-in?audience=api://other", "", "")
	for range 3 {
		if answer := wantStatus(t, 401, m.URL+"/v1/presence", wrong, ""); strings.Contains(answer, "aud") {
			t.Errorf("the client is told %s", answer)
		}
	}
	if n := strings.Count(log(), `aud is \"api://other\", want an --audience: [\"api://rollcall\" \"second\"]`); n != 1 {
		t.Errorf("the reason is logged %d times: %s", n, log())
	}
	wantParts(t, wantStatus(t, 200, m.Admin+"/metrics", "", ""), `rollcall_token_refusals_total{reason="audience"} 3`)
	for token, want := range map[string]string{user: `sub is "auth0|42": 8:orgid:` + namedGUID, wrong: "REFUSED  audience", "opaque": "REFUSED  format"} {
		var out bytes.Buffer
		explainer := Token{Client: adminapi.Client{Admin: m.Admin}}
		if err := explainer.explain(t.Context(), strings.NewReader(token), &out); (err == nil) != (token == user) {
			t.Errorf("%s: %v", want, err)
		}
		wantParts(t, out.String(), want)
	}

	peopleNamedAsClients(t, issuer, app, args)

	stopIssuer()
	stopped(t, m)
	m, _ = loggingNode(t, dir, args...)
	wantParts(t, wantStatus(t, 200, m.URL+"/v1.0/me/presence", user, ""), "by name")
	m, _ = loggingNode(t, t.TempDir(), args...)
	wantParts(t, wantStatus(t, 503, m.URL+"/v1/presence", user, ""), "issuer_unavailable")
	wantParts(t, wantStatus(t, 503, m.URL+"/readyz", "", ""), "no issuer")
	wantParts(t, wantStatus(t, 200, m.Admin+"/metrics", "", ""), "\nrollcall_ready 0\n")
}

// peopleNamedAsClients checks that, with the recipe for RFC 9068, no choice of user name turns a person into an
// application.
func peopleNamedAsClients(t *testing.T, issuer, app string, args []string) {
	t.Helper()
	m, _ := loggingNode(t, t.TempDir(), append([]string{"--service-account=client_id=service"}, args...)...)
	wantStatus(t, 200, m.URL+"/v1/publish", app, `{"source":"note","note":"x","user":"bob"}`)
	for name, status := range map[string]int{"page": 401, "page@clients": 200, "service": 200, "service@clients": 200} {
		token := wantStatus(t, 200, issuer+"/sign-in?user="+url.QueryEscape(name), "", "")
		wantStatus(t, status, m.URL+"/v1.0/me/presence", token, "")
	}
}

func watchByName(t *testing.T, m *serve.Main, bob string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, m.URL+"/v1/stream", nil) //nolint:bodyclose // the socket owns it
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ws.CloseNow() }()
	for _, step := range [][2]string{
		{`{"type":"hello","endpoint":"e","token":"` + bob + `"}`, `"userName":"bob"`},
		{`{"type":"watch","add":["auth0|42"]}`, `,"userName":"auth0|42"}]}`},
	} {
		if err := ws.Write(ctx, websocket.MessageText, []byte(step[0])); err != nil {
			t.Fatal(err)
		}
		_, frame, err := ws.Read(ctx)
		if err != nil {
			t.Fatal(err)
		}
		wantParts(t, string(frame), step[1])
	}
}

func TestReadTokenAcceptsCopiedForms(t *testing.T) {
	for _, typed := range []string{
		"\ufeffa.b.c\r\n", `"a.b.c"`, "a.b\n  .c", "Bearer a.b.c", "'authorization: bearer a.b.c'", "\xff\xfea\x00.\x00b\x00.\x00c\x00",
	} {
		if got, err := readToken(strings.NewReader(typed)); got != "a.b.c" {
			t.Errorf("%q is %q, %v", typed, got, err)
		}
	}
	for args, ok := range map[string]bool{"token explain": true, "token --app": true, "token": false, "token a.b.c": false, "token explain --app": false} {
		if _, err := parsed(t, strings.Fields(args)...); (err == nil) != ok {
			t.Errorf("%s: %v", args, err)
		}
	}
}
