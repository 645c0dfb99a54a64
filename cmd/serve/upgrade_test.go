package serve

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rollcall/persistence/datadir"
	"rollcall/test/testkit"
)

func TestUpgradeStepsApplyToTheInstallation(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "secret", rand.Text()+rand.Text())
	for _, dir := range []string{"used", "older"} {
		testkit.Must(t, os.Mkdir(dir, 0o700))
		save(t, dir+"/identity", "{}")
	}
	save(t, "older/roster", `{"members":[{"id":"7","name":"n7","protocol":10,"stores":true}]}`)
	const (
		own    = "--token-secret-file=secret "
		entra  = "--audience=a --issuer=https://login.example.com/00000000-0000-0000-0000-000000000001/v2.0 "
		open   = "default-policy: federation=open"
		claims = own + "--token-strict --tenant-claim=org "
	)
	topics := []string{"own token", open, "privacyMode=false", "1.0.0", "admin listener", "change feed", "calendar links", "--encoding", "ldap-teams", "wall"}
	for args, want := range map[string]string{
		"--data=used":          "",
		own:                    "own token",
		own + "--token-strict": "",
		claims:                 open,
		claims + "--default-policy=privacyMode=false": open,
		claims + "--default-policy=privacyMode=true":  "privacyMode=false",
		claims + "--default-policy=federation=open":   "",
		entra:                                       "",
		entra + own + "--token-strict":              open,
		entra + "--data=used --page":                "admin listener,change feed,calendar links,wall",
		entra + "--data=used --directory-on":        "admin listener,change feed,calendar links,--encoding",
		entra + "--data=used --ldap-url=ldaps://dc": "admin listener,change feed,ldap-teams",
		own + "--data=older --admin-listen=":        "own token,1.0.0,change feed",
	} {
		s, err := flags(t, strings.Fields(args)...)
		testkit.Must(t, err)
		var got []string
		for _, step := range s.UpgradeSteps() {
			for _, topic := range topics {
				if strings.Contains(step, topic) {
					got = append(got, topic)
				}
			}
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%s: got %q, want %s", args, got, want)
		}
	}
}

func TestUpgradeStepsEndWithTheFirstStart(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "secret", rand.Text()+rand.Text())
	s, err := flags(t, "--token-secret-file=secret", "--listen=127.0.0.1:0", "--admin-listen=", "--no-fsync")
	testkit.Must(t, err)
	m, err := Start(t.Context(), s, t.Output())
	testkit.Must(t, err)
	testkit.Eventually(t, "no step is left", func() bool { return len(s.UpgradeSteps()) == 0 })
	testkit.Must(t, m.Close())
	if steps := s.UpgradeSteps(); len(steps) > 0 {
		t.Errorf("after a start: %q", steps)
	}

	rollback := time.Now().Add(time.Hour) // 1.1.0 rewrites the identity file, and leaves the others
	testkit.Must(t, os.Chtimes(filepath.Join(s.Data, datadir.IdentityFile), rollback, rollback))
	if len(s.UpgradeSteps()) == 0 {
		t.Error("no step is listed after a rollback")
	}
}
