//go:build integration

package main

import (
	"bufio"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

func TestAutomaticHTTPS(t *testing.T) {
	t.Parallel()
	port := testkit.FreePort(t)
	ca, address := nodetest.StartPebble(t, port, 90*24*time.Hour), fmt.Sprint("127.0.0.1:", port)
	flags := []string{
		"--dev", "--data=" + filepath.Join(t.TempDir(), "data"), "--public-url=https://localhost",
		"--acme", "--acme-directory=" + ca.Directory, "--acme-ca-file=" + ca.CAFile,
	}
	dial := func(address string) (*tls.Conn, *x509.Certificate) {
		c, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.Roots, ServerName: "localhost"})
		testkit.Must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c, c.ConnectionState().PeerCertificates[0]
	}
	health := func(admin, want string) {
		t.Helper()
		awaitText(t, func() string { _, body := request(t, http.MethodGet, admin+"/admin/v1/health", "", ""); return body }, want)
	}

	unreachable := nodetest.Start(t, flags...)
	health(unreachable.Admin, `(?s)"down".*the authority cannot reach localhost: open port 443`)
	unreachable.Stop(t)

	tokens := saveIn(t, t.TempDir(), "tokens", rand.Text())
	n := nodetest.Start(t, append(flags, "--listen="+address, "--admin-listen=0.0.0.0:0", "--admin-token-file="+tokens)...)
	u, err := url.Parse(n.Admin)
	testkit.Must(t, err)
	admin := "http://127.0.0.1:" + u.Port()
	nodetest.AwaitReady(t, admin)
	health(admin, `The certificate for localhost will be renewed in (59|60) days`)
	open, first := dial(address)
	answers := func() {
		t.Helper()
		_, err := fmt.Fprint(open, "HEAD /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		testkit.Must(t, err)
		res, err := http.ReadResponse(bufio.NewReader(open), &http.Request{Method: http.MethodHead})
		testkit.Must(t, err)
		testkit.Must(t, res.Body.Close())
	}
	answers()

	ca.AskForRenewal(t, first)
	exits(t, 0, "", "reload", "--admin", admin)
	var second *x509.Certificate
	testkit.Eventually(t, "new connections get a new certificate", func() bool {
		var c *tls.Conn
		c, second = dial(address)
		_ = c.Close()
		return !second.Equal(first)
	})
	answers()
	if _, served := dial(strings.TrimPrefix(admin, "http://")); !served.Equal(second) {
		t.Error("the admin listener has another certificate")
	}
	n.Stop(t)

	nodetest.Start(t, append(flags, "--listen="+address, "--reset-data")...)
	if _, served := dial(address); !served.Equal(second) {
		t.Error("a restart has another certificate")
	}
}

func TestAutomaticHTTPSRefusesWhatCannotWork(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--gossip-listen=127.0.0.1:0": "--acme is for a single node", "--tls-cert=main.go": "leave out --tls-cert",
		"--log=text": "an --issuer is needed because --acme is set",
	} {
		err := execute(t.Context(), t.Output(), "config", "check", "--acme", "--public-url=https://example.com", flag)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", flag, err, want)
		}
	}
}
