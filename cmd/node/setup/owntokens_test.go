package setup

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"testing"

	"rollcall/test/testkit"
)

// ownFlags returns the answers about the site, followed by more.
func (m *machine) ownFlags(more ...string) []string {
	return append([]string{"--address=http://" + m.listen, "--https=proxy", "--listen=" + m.listen, "--admin-listen=" + m.admin}, more...)
}

func (m *machine) writePublicKey(name string) {
	key, _, _ := ed25519.GenerateKey(nil)
	der, err := x509.MarshalPKIXPublicKey(key)
	testkit.Must(m, err)
	m.write(name, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
}

func TestOwnTokensGetASecretThatLaterRunsKeep(t *testing.T) {
	m := newMachine(t)
	output := m.setup(m.ownFlags("--provider=own", "--tenant-claim=org", "--origin=https://a.example.com, https://b.example.com")...)
	secret := m.read("token-secret")
	want(t, output, success, m.path("token-secret"), "no:"+strings.TrimSpace(secret), "no:Redirect URI")
	want(t, m.config(), "token-secret-file: "+m.path("token-secret"), "tenant-claim: org", "https://b.example.com", "no:issuer", "no:page")
	want(t, m.setup(), "needs no change")

	testkit.Must(t, os.Remove(m.path("rollcall.yaml")))
	want(t, m.setup(m.ownFlags("--provider=own")...), success)
	want(t, m.config(), "token-secret-file", "no:tenant-claim", "no:origin")
	if m.read("token-secret") != secret {
		t.Error("the secret that a backend may use was replaced")
	}
}

func TestOwnKeysAreCopied(t *testing.T) {
	for _, c := range []struct{ flag, source, copied, other string }{
		{"token-key", "backend.pem", "token-key", "token-secret"},
		{"token-secret-file", "backend.txt", "token-secret", "token-key"},
	} {
		m := newMachine(t)
		m.writePublicKey("backend.pem")
		m.write("backend.txt", rand.Text()+rand.Text())
		want(t, m.setup(m.ownFlags("--"+c.flag+"="+m.path(c.source))...), success)
		want(t, m.config(), c.flag+": "+m.path(c.copied), "no:"+c.other)
		want(t, m.read(c.copied), m.read(c.source))
	}
}

func TestWrongAnswersAboutOwnTokensWriteNothing(t *testing.T) {
	m := newMachine(t)
	m.writePublicKey("backend.pem")
	for cause, flags := range map[string][]string{
		"a public key goes into --token-key":  {"--token-secret-file=" + m.path("backend.pem")},
		"--token-key " + m.path("secret.txt"): {"--token-key=" + m.path("secret.txt")},
		"this claim changes":                  {"--provider=own", "--tenant-claim=jti"},
		"are for an identity provider":        {"--provider=own", "--client-id=rollcall"},
		"give --provider own":                 {"--provider=dex", "--tenant-claim=org"},
	} {
		want(t, m.setup(m.ownFlags(flags...)...), "FAILED", cause)
		if written := m.config() + m.read("token-secret") + m.read("token-key"); written != "" {
			t.Fatalf("%s: setup has written %s", cause, written)
		}
	}
}

func TestOwnUsersKeepTheirIDs(t *testing.T) {
	m := newMachine(t)
	want(t, m.setup(m.ownFlags("--provider=own", "--tenant-claim=org")...), success)
	testkit.Must(t, os.Mkdir(m.path("data"), 0o700))
	want(t, m.setup("--tenant-claim=none"), "may get new ids", "FAILED")
	want(t, m.setup("--provider=dex"), "FAILED", "both an identity provider and own tokens")
	want(t, m.setup("--tenant-claim=team", "--new-user-ids"), success)
	want(t, m.config(), "tenant-claim: team", "accept-user-ids")
}
