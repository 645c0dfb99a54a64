package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/cmd/serve"
)

func TestExplainAndEraseAsOperatorsTypeThem(t *testing.T) {
	t.Parallel()
	parse := func(args ...string) *commands {
		var c commands
		if _, err := kong.Must(&c).Parse(args); err != nil {
			t.Fatal(err)
		}
		return &c
	}
	log := &journal{}
	m, err := serve.Start(t.Context(), &parse("--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0", "--data", t.TempDir()+"/store", "--no-fsync").Serve, log)
	if err != nil {
		t.Fatal(err)
	}
	defer stopped(t, m)
	token, err := (&Token{Server: m.URL, User: "alice"}).fetch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Log(request(t, http.MethodPost, m.URL+"/v1/publish", token, `{"source":"app","key":"pbx","availability":"Away","activity":"Away"}`, "Content-Type", "application/json"))
	explains := func(pattern string, args ...string) {
		t.Helper()
		var out strings.Builder
		err := parse(append([]string{"explain", "--admin", m.Admin}, args...)...).Explain.run(t.Context(), &out, time.Now())
		if err != nil || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) {
			t.Errorf("%q: %v\n%s", args, err, &out)
		}
	}
	explains(`^Shown as Away since .*\nNext: Offline at .*won: ranks highest.*\n> .* application pbx says Away\n`, "alice")
	explains(`^The viewer would see PresenceUnknown .* privacy mode`, "alice", "--viewer", "dave", "--if", "policy awayAfter=20 minutes, privacyMode=on")
	explains(`^At .* shown as Offline`, "--server", m.URL, "--token", token, "--at", "1h ago")
	err = parse("erase", "--admin", m.Admin, "carol", "alice").Erase.run(t.Context(), t.Output())
	if err == nil || !strings.Contains(err.Error(), "nothing is stored of carol") {
		t.Errorf("erase: %v", err)
	}
	explains(`^Shown as Offline .* erased`, "alice")
	for _, line := range []string{`explain.* by=operator`, `explain.* by=\S+a11ce000`, `erase.* user=\S+a11ce000.* outcome=ok`} {
		if !regexp.MustCompile("audit: " + line).MatchString(log.String()) {
			t.Errorf("no line %s in\n%s", line, log)
		}
	}
}
