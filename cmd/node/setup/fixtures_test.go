package setup

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"go.uber.org/goleak"

	"rollcall/cluster/secrets"
	"rollcall/gateway/auth/devissuer"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"), goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

const clientSecret = "s3cret+of/the~client"

type claims = map[string]any

// mock is a provider that signs one person in without asking.
type mock struct {
	path       string // of the issuer
	id, access claims // without claims, the access token is opaque
	needs      string // a parameter without which there is no refresh token
	denial     string // the error with which a sign-in ends
	mute       bool   // the token endpoint hangs up
	keyless    bool   // the key endpoint hangs up once the token endpoint has been called
}

// start returns the issuer.
func (p mock) start(t *testing.T) string {
	_, key, _ := ed25519.GenerateKey(nil)
	keys, _ := devissuer.NewSigner(key, "")
	mux := http.NewServeMux()
	var redeemed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.keyless && redeemed.Load() && strings.HasSuffix(r.URL.Path, "/jwks") {
			panic(http.ErrAbortHandler)
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	issuer, path := server.URL+p.path, strings.TrimSuffix(p.path, "/")
	keys.Documents(mux, path, issuer, server.URL+path, claims{"authorization_endpoint": server.URL + "/authorize", "token_endpoint": server.URL + "/token"})
	mux.HandleFunc("/authorize", func(w http.ResponseWriter, r *http.Request) {
		answer := url.Values{"state": {r.FormValue("state")}, "code": {r.URL.RawQuery}, "error": {p.denial}}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+answer.Encode(), http.StatusSeeOther)
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		if redeemed.Store(true); p.mute {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		client, secret, _ := r.BasicAuth()
		if secret != url.QueryEscape(clientSecret) {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"error":"invalid_client"}`)
			return
		}
		request, _ := url.ParseQuery(r.FormValue("code"))
		sign := func(c, more claims) string {
			maps.Copy(c, more)
			token, _ := keys.Sign(devissuer.Token{Issuer: issuer, Audience: client, Issued: time.Now(), Life: time.Hour}, c)
			return token
		}
		answer := claims{"access_token": "opaque", "id_token": sign(claims{"sub": "u1", "nonce": request.Get("nonce")}, p.id)}
		if p.access != nil {
			answer["access_token"] = sign(claims{"uid": rand.Text()}, p.access) // as authentik does
		}
		if strings.Contains(r.FormValue("code"), p.needs) {
			answer["refresh_token"] = "refresh"
		}
		_ = json.NewEncoder(w).Encode(answer)
	})
	return issuer
}

// machine is a folder with a client's secret, and the ports of a node.
type machine struct {
	*testing.T
	dir, listen, admin string
	browser            *http.Client
}

func newMachine(t *testing.T) *machine {
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	m := &machine{t, t.TempDir(), testkit.FreeAddress(t), testkit.FreeAddress(t), browser}
	m.write("secret.txt", "\ufeff"+clientSecret+"\r\n")
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) write(name, text string) {
	testkit.Must(m, os.MkdirAll(filepath.Dir(m.path(name)), 0o700))
	testkit.Must(m, os.WriteFile(m.path(name), []byte(text), 0o600))
}

func (m *machine) read(name string) string {
	text, _ := os.ReadFile(m.path(name)) // a missing file counts as empty
	return string(text)
}

func (m *machine) config() string { return m.read("rollcall.yaml") }

// certificate makes a certificate for 127.0.0.1 that is valid for an hour from a time, and returns its two files.
func (m *machine) certificate(from time.Time) (cert, key string) {
	nodes := []secrets.SetNode{{Name: "own", Hosts: []string{"127.0.0.1"}}}
	testkit.Must(m, secrets.WriteSet(secrets.Set{Dir: m.path("ca"), Cluster: "test", Now: from, Valid: time.Hour, Nodes: nodes}))
	return m.path("ca/own/node.pem"), m.path("ca/own/node-key.pem")
}

// flags returns all answers for a first run. Later flags override them.
func (m *machine) flags(issuer string, more ...string) []string {
	return append([]string{
		"--address=http://" + m.listen, "--https=proxy", "--listen=" + m.listen, "--admin-listen=" + m.admin,
		"--issuer=" + issuer, "--client-id=rollcall", "--client-secret-file=" + m.path("secret.txt"),
	}, more...)
}

var signInLink = regexp.MustCompile(`(?m)^(http\S+state=\S+)\s`)

// setup runs the command without a terminal, and opens its link. It returns the output, followed by any error.
func (m *machine) setup(flags ...string) string {
	var c Command
	_, err := kong.Must(&c).Parse(append(flags, "--config="+m.path("rollcall.yaml")))
	testkit.Must(m, err)
	out, done := new(nodetest.Log), make(chan error, 1)
	go func() { done <- c.Run(m.Context(), strings.NewReader(""), out) }()
	testkit.Eventually(m, "setup ends or prints a link", func() bool { return len(done) > 0 || signInLink.MatchString(out.String()) })
	if link := signInLink.FindStringSubmatch(out.String()); link != nil {
		m.request(http.MethodGet, link[1], "")
	}
	if err := <-done; err != nil {
		return out.String() + "FAILED: " + err.Error()
	}
	return out.String()
}

const success = "Rollcall is set up."

// request returns the body and the address at which the browser ends.
func (m *machine) request(method, address, body string, header ...string) (text, end string) {
	m.Helper()
	r, err := http.NewRequestWithContext(m.Context(), method, address, strings.NewReader(body))
	testkit.Must(m, err)
	if header != nil {
		r.Header.Set(header[0], header[1])
	}
	answer, err := m.browser.Do(r)
	testkit.Must(m, err)
	defer func() { _ = answer.Body.Close() }()
	all, err := io.ReadAll(answer.Body)
	testkit.Must(m, err)
	return string(all), answer.Request.URL.String()
}

// want checks that text has each part, except those that begin with "no:".
func want(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if rest, absent := strings.CutPrefix(part, "no:"); strings.Contains(text, rest) == absent {
			t.Fatalf("want %q in:\n%s", part, text)
		}
	}
}
