package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"rollcall/internal/agent/desktoptest"
)

// agentCommand runs a subcommand of rollcall agent, which prints to out.
func agentCommand(ctx context.Context, out io.Writer, args ...string) error {
	parser := newParser(&commands{})
	parser.Stdout, parser.Stderr = out, out
	k, err := parser.Parse(append([]string{"agent"}, args...))
	if err != nil {
		return err
	}
	k.BindTo(ctx, (*context.Context)(nil))
	return k.Run()
}

func agentSays(t *testing.T, args ...string) string {
	var out strings.Builder
	if err := agentCommand(t.Context(), &out, args...); err != nil {
		return out.String() + err.Error()
	}
	return out.String()
}

// approveAtDex does what Alice does in a browser: she enters the code, and then her password.
func approveAtDex(t *testing.T, issuer, code string) {
	t.Helper()
	form, err := http.PostForm(issuer+"/device/auth/verify_code", url.Values{"user_code": {code}})
	if err != nil || form.Body.Close() != nil {
		t.Fatal(err)
	}
	done, err := http.PostForm(form.Request.URL.String(), url.Values{"login": {"alice@example.com"}, "password": {"secret"}})
	if err != nil || done.Body.Close() != nil || !strings.HasSuffix(done.Request.URL.Path, "/device/callback") || done.StatusCode != http.StatusOK {
		t.Fatalf("signing in at Dex: %v, %+v", err, done)
	}
}

func TestAgentReadsAKeyOnlyFromStandardInput(t *testing.T) {
	home := desktoptest.Isolate(t)
	m, _ := loggingNode(t, t.TempDir())
	token, _, err := devToken(t.Context(), m.URL, url.Values{"user": {"alice"}})
	if err != nil {
		t.Fatal(err)
	}
	key := regexp.MustCompile(`rck-\w+-\w+`).FindString(wantStatus(t, 201, m.URL+"/v1/me/keys", token, `{"name":"desk"}`))
	for _, args := range [][]string{{"--key", key}, {"--key=" + key}} {
		if said := agentSays(t, append([]string{"login", m.URL}, args...)...); strings.Contains(said, key) || !strings.Contains(said, "leave the key out") {
			t.Errorf("%q: %s", args, said)
		}
	}
	wantParts(t, agentSays(t, "login", m.URL), "add --key")

	stdin := os.Stdin
	defer func() { _, os.Stdin = os.Stdin.Close(), stdin }()
	if err = os.WriteFile(home+"/key", []byte(key+"\r\n"), 0o600); err == nil {
		os.Stdin, err = os.Open(home + "/key")
	}
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, agentSays(t, "login", "--key", strings.TrimPrefix(m.URL, "http://")), "Signed in at "+m.URL)
}

func TestAgentSignsInAtDex(t *testing.T) {
	issuer := dexServer(t)
	desktoptest.Isolate(t)
	dir := t.TempDir()
	t.Setenv("ROLLCALL_AGENT_DIR", dir)
	m, _ := loggingNode(t, t.TempDir(), "--issuer="+issuer, "--audience=rollcall", "--audience=agent", "--tenant=example", "--user-claim=email",
		"--user-permissions=Presence.Read.All Presence.ReadWrite", "--page", "--page-client-id=rollcall", "--agent-client-id=agent")
	wantParts(t, agentSays(t), "not signed in", "rollcall agent login ADDRESS")
	wantParts(t, agentSays(t, "install"), "not signed in")

	printed, out := io.Pipe()
	go func() { out.CloseWithError(agentCommand(t.Context(), out, "login", m.URL+"/")) }()
	lines := bufio.NewReader(printed)
	prompt, err := lines.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	approveAtDex(t, issuer, regexp.MustCompile(`[A-Z]{4}-[A-Z]{4}`).FindString(prompt))
	rest, err := io.ReadAll(lines)
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, string(rest), "as alice@example.com")
	first, err := os.ReadFile(dir + "/account.json")
	if err != nil {
		t.Fatal(err)
	}

	// runUntil starts the agent, and stops it once its status has the given text.
	runUntil := func(status string, check func()) {
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- agentCommand(ctx, t.Output()) }()
		defer func() {
			stop()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}()
		desktoptest.Until(t, status, func() bool { return strings.Contains(agentSays(t, "status"), status) })
		check()
	}
	bob := dexToken(t, issuer, "bob")
	for range 2 { // Dex accepts a refresh token once, so the second run needs the one that the first has saved
		runUntil("Connection  connected", func() {
			desktoptest.Until(t, "Alice is available", func() bool {
				return strings.Contains(wantStatus(t, 200, m.URL+"/v1/presence?user=alice@example.com", bob, ""), `"Available"`)
			})
			wantParts(t, agentSays(t, "status", "--json"), `"connection":"connected"`, `"installed":false`)
		})
	}
	wantParts(t, agentSays(t, "install", "--no-now", "--microphone"), "autostart/rollcall-agent.desktop")
	wantParts(t, agentSays(t, "status"), "not running, starts at login", "does not tell when it is used")

	if err := os.WriteFile(dir+"/account.json", first, 0o600); err != nil {
		t.Fatal(err)
	}
	runUntil("sign-in needed: run rollcall agent login", func() { wantParts(t, agentSays(t, "status"), "the identity provider answers") })
	wantParts(t, agentSays(t, "uninstall")+agentSays(t, "logout")+agentSays(t, "status"), "Signed out", "does not start at login (", "not signed in")
}
