package commands

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"sync"
	"time"

	"rollcall/cmd/cli"
	"rollcall/internal/pause"
	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/scenario"
)

// The files named workers_* connect the machines of one load test: a coordinator, and workers that each play a part.
//
//	worker                     coordinator
//	  | --- hello ----------------> |
//	  | <-- plan ------------------ |  once all have attached
//	  | --- progress, each second > |
//	  | --- arrived --------------> |  before the load, and again before signing out
//	  | <-- go on ----------------- |  once all have arrived
//	  | --- outcome --------------> |
//
// The messages are JSON over TLS. Both sides prove that they know the secret. This code compares no clocks, and runs
// no load itself. A worker that is lost after the plan stops the test, because its people would vanish for the others.

const (
	beatEvery = time.Second
	// workerSilence is how long the other side may send nothing before it counts as lost.
	workerSilence = 30 * time.Second
	// startDelay is the time from the coordinator's word to the start of the load, in which all workers have heard it.
	startDelay = time.Second
)

// message has at most one of its groups of fields. An empty one is a sign of life.
type message struct {
	Hello *hello `json:"hello,omitempty"`

	Plan json.RawMessage `json:"plan,omitempty"`
	Part scenario.Part   `json:"part,omitzero"`

	Progress *run.Progress   `json:"progress,omitempty"`
	Arrived  bool            `json:"arrived,omitempty"`
	GoOn     time.Time       `json:"goOn,omitzero"` // by the coordinator's clock, and only a label for the report
	Outcome  *report.Outcome `json:"outcome,omitempty"`
	Stop     string          `json:"stop,omitempty"` // why the sender ends its part, the test, or the connection
}

type hello struct{ Name, Version string }

var errSecret = errors.New("the other side has another secret")

// secured returns the configuration of both sides. The secret is the seed of their common key, so that TLS proves
// that the other side knows it.
func secured(secret string) (*tls.Config, error) {
	seed := sha256.Sum256([]byte("rollcall load test\x00" + secret))
	key := ed25519.NewKeyFromSeed(seed[:])
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the key itself
		VerifyConnection: func(s tls.ConnectionState) error {
			if !key.Public().(ed25519.PublicKey).Equal(s.PeerCertificates[0].PublicKey) {
				return errSecret
			}
			return nil
		},
	}, err
}

// link is one side of a connection. Any goroutine may send, and one may receive.
type link struct {
	conn    net.Conn
	decoder *json.Decoder
	sending sync.Mutex
}

func newLink(conn net.Conn) *link {
	l := &link{conn: conn}
	l.decoder = json.NewDecoder(l)
	return l
}

// Read implements io.Reader.
func (l *link) Read(b []byte) (int, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(workerSilence)) // fails only if the read will
	return l.conn.Read(b)
}

func (l *link) receive() (m message, err error) {
	switch err = l.decoder.Decode(&m); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("it has sent nothing for %s", workerSilence)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("its connection has ended")
	}
	plainTexts(reflect.ValueOf(m.Hello))
	m.Stop = cli.Plain(m.Stop)
	return m, err
}

// writePiece is how much must be written within workerSilence. An outcome can have many megabytes.
const writePiece = 64 << 10

func (l *link) send(m message) error {
	b, err := json.Marshal(m)
	l.sending.Lock()
	defer l.sending.Unlock()
	for n := 0; len(b) > 0 && err == nil; b = b[n:] {
		_ = l.conn.SetWriteDeadline(time.Now().Add(workerSilence)) // fails only if the write will
		n, err = l.conn.Write(b[:min(len(b), writePiece)])
	}
	return err
}

// beat sends signs of life until ctx ends or the connection fails.
func (l *link) beat(ctx context.Context) {
	for pause.For(ctx, beatEvery) == nil && l.send(message{}) == nil {
	}
}

func (l *link) close() { _ = l.conn.Close() } // whatever matters has been answered
