package nodetest

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"rollcall/test/testkit"
)

// This file runs Pebble, the ACME server that Let's Encrypt makes for tests.
//
// Each server listens on loopback only, stores nothing, and ends with its test.

// Pebble is a running Pebble.
type Pebble struct {
	Directory string         // URL of the ACME directory
	CAFile    string         // the root of the directory's own certificate
	Roots     *x509.CertPool // the root of the certificates that it issues

	client     *http.Client
	management string
}

// StartPebble runs an authority that validates every order, at the given port in place of 443. Order only the name localhost.
func StartPebble(t testing.TB, port int, lifetime time.Duration) *Pebble {
	t.Helper()
	program, dir := testkit.Program(t, "pebble"), t.TempDir()
	save := func(name string, content []byte) string {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	donor := httptest.NewTLSServer(nil) // only for its certificate, which names 127.0.0.1
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	testkit.Must(t, err)
	listen, management := testkit.FreeAddress(t), testkit.FreeAddress(t)
	a := &Pebble{
		Directory: "https://" + listen + "/dir", CAFile: save("cert.pem", encode(donor.Certificate())), Roots: x509.NewCertPool(),
		client: donor.Client(), management: "https://" + management,
	}
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listen, "managementListenAddress": management, "tlsPort": port, "httpPort": port, "keyAlgorithm": "ecdsa",
		"certificate": a.CAFile, "privateKey": save("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"profiles": map[string]any{"default": map[string]any{"validityPeriod": int(lifetime.Seconds())}},
	}})
	testkit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), program, "-strict", "-config", save("config.json", config))
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=0")
	testkit.KillWithParent(cmd)
	Background(t, cmd)
	testkit.Await(t, func() error {
		root, err := a.call(http.MethodGet, a.management+"/roots/0", nil)
		if a.Roots.AppendCertsFromPEM(root) {
			_, err = a.call(http.MethodGet, a.Directory, nil)
		}
		return err
	})
	return a
}

// AskForRenewal makes the authority suggest that a certificate be renewed now, as it would before revoking it.
func (a *Pebble) AskForRenewal(t testing.TB, leaf *x509.Certificate) {
	t.Helper()
	body, err := json.Marshal(map[string]string{
		"Certificate": string(encode(leaf)), "ARIResponse": `{"suggestedWindow":{"start":"2020-01-01T00:00:00Z","end":"2020-01-02T00:00:00Z"}}`,
	})
	testkit.Must(t, err)
	_, err = a.call(http.MethodPost, a.management+"/set-renewal-info/", body)
	testkit.Must(t, err)
}

func encode(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

func (a *Pebble) call(method, url string, body []byte) ([]byte, error) {
	req, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Close = true
	res, err := a.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, res.Status)
	}
	return io.ReadAll(res.Body)
}
