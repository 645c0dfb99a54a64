package clustertest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"time"
)

// receiver is the HTTPS server that subscriptions name. It records the notifications that it gets.
type receiver struct {
	*httptest.Server

	mu     sync.Mutex
	newest map[receivedBy]string // the highest id of a notification; ids rise with a user's states
}

// receivedBy identifies the subscription of a notification.
type receivedBy struct{ SubscriptionID, ClientState string }

// newReceiver listens on an address of this machine, and writes its certificate to a file for the nodes to trust.
func newReceiver(ip, certificateFile string) (*receiver, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Now().Add(tokenLife)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(certificateFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		return nil, err
	}
	r := &receiver{newest: map[receivedBy]string{}}
	r.Server = &httptest.Server{
		Listener: l, Config: &http.Server{Handler: r, ReadHeaderTimeout: maxWait},
		TLS: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}},
	}
	r.StartTLS()
	return r, nil
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if token := q.URL.Query().Get("validationToken"); token != "" {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, token) // the node reports a failed validation
		return
	}
	var body struct {
		Value []struct {
			receivedBy
			ID string
		}
	}
	if err := json.NewDecoder(q.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range body.Value {
		r.newest[n.receivedBy] = max(r.newest[n.receivedBy], n.ID)
	}
}

// newestOf returns the highest id among the notifications of a subscription.
func (r *receiver) newestOf(subscription receivedBy) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest[subscription]
}
