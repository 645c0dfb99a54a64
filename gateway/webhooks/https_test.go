package webhooks_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// authority is a CA that this process trusts, as a node trusts those of its system or of SSL_CERT_FILE.
var authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "authority")
	if err != nil {
		log.Fatal(err)
	}
	if err := trustAuthority(filepath.Join(dir, "ca.pem")); err != nil {
		log.Fatal(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(dir) // a temporary one
		os.Exit(code)
	}))
}

// trustAuthority must run before the first TLS connection, because the process reads the CA file only once.
func trustAuthority(file string) (err error) {
	if authority.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return err
	}
	authority.certificate = &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	authority.certificate.Subject.CommonName = "authority of this test"
	der, err := x509.CreateCertificate(rand.Reader, authority.certificate, authority.certificate, &authority.key.PublicKey, authority.key)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		return err
	}
	return os.Setenv("SSL_CERT_FILE", file)
}

// secureReceiver answers under https://localhost, with a certificate of the authority.
func secureReceiver(t *testing.T) *receiver {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"}}
	der, err := x509.CreateCertificate(rand.Reader, c, authority.certificate, &key.PublicKey, authority.key)
	if err != nil {
		t.Fatal(err)
	}
	r := unstarted(t)
	r.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	r.StartTLS()
	r.URL = strings.Replace(r.URL, "127.0.0.1", "localhost", 1)
	return r
}

func TestReceiverIsNotifiedOverHTTPS(t *testing.T) {
	t.Parallel()
	n, r := start(t, ""), secureReceiver(t)
	key, der := certified(t)
	s := wanted(r, "communications/presences/"+id(t, "alice"), time.Hour)
	plain := n.ask(n.User(t, "bob"), "POST", "subscriptions", s, http.StatusCreated)
	s["includeResourceData"], s["encryptionCertificateId"], s["encryptionCertificate"] = true, "mine", base64.StdEncoding.EncodeToString(der)
	n.ask(n.User(t, "carol"), "POST", "subscriptions", s, http.StatusCreated)
	for _, state := range [][2]string{{"Busy", "InACall"}, {"Away", "Away"}} {
		n.set("alice", state[0], state[1])
		for range 2 {
			got := r.next(t)
			if got.SubscriptionID == plain["id"] {
				if got.Content != nil || got.ResourceData.ID != id(t, "alice") {
					t.Errorf("bob's receiver was told %+v", got)
				}
				continue
			}
			if data := opened(t, key, got); data["availability"] != state[0] || data["activity"] != state[1] {
				t.Errorf("carol's receiver was told %v, want %v", data, state)
			}
		}
	}
}

func TestReceiverOfAnUnknownAuthorityIsRefused(t *testing.T) {
	t.Parallel()
	n, r := start(t, ""), &receiver{}
	r.Server = httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the receiver was called") }))
	defer r.Close()
	r.Config.ErrorLog = log.New(t.Output(), "", 0)
	answer := n.ask(n.User(t, "carol"), "POST", "subscriptions", wanted(r, "communications/presences/"+id(t, "alice"), time.Hour), http.StatusBadRequest)
	if text := answer["error"].(object)["message"].(string); !strings.Contains(text, "no certificate that is trusted") {
		t.Errorf("refused with %q", text)
	}
}
