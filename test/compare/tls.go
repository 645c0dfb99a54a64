//go:build linux

package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"rollcall/cluster/secrets"
)

// certificate is the one that a run's servers show to its clients.
type certificate struct {
	file, key string
	client    *tls.Config
}

// newCertificate writes a certificate for 127.0.0.1 below dir.
func newCertificate(dir string) (*certificate, error) {
	dir = filepath.Join(dir, "tls")
	node := secrets.SetNode{Name: "public", Hosts: []string{"127.0.0.1"}}
	err := secrets.WriteSet(secrets.Set{Dir: dir, Cluster: "compare", Nodes: []secrets.SetNode{node}, Now: time.Now(), Valid: 365 * 24 * time.Hour})
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &certificate{
		file: filepath.Join(dir, node.Name, "node.pem"),
		key:  filepath.Join(dir, node.Name, "node-key.pem"),
		// Not all servers have the same key exchanges, so the client offers only one.
		client: &tls.Config{MinVersion: tls.VersionTLS13, CurvePreferences: []tls.CurveID{tls.X25519}, RootCAs: roots, ServerName: node.Hosts[0]},
	}, err
}

// cipher is the client's side of TLS on a blocking socket. It is also the connection below its tls.Conn, which reads the
// socket only during the handshake, and later what decrypt is given.
type cipher struct {
	net.Conn // nil; tls.Conn calls only Read and Write

	tls    *tls.Conn
	fd     int
	open   bool
	sealed []byte
}

// handshake blocks until the socket has TLS.
func handshake(fd int, config *tls.Config) (*cipher, error) {
	c := &cipher{fd: fd}
	c.tls = tls.Client(c, config)
	err := c.tls.Handshake()
	c.open = true
	return c, err
}

func (c *cipher) Read(b []byte) (n int, err error) {
	switch {
	case !c.open:
		for n == 0 && err == nil {
			n, err = transfer(unix.SYS_READ, c.fd, b)
		}
		return n, err
	case len(c.sealed) == 0:
		return 0, os.ErrDeadlineExceeded // the only error after which a tls.Conn reads on
	}
	n = copy(b, c.sealed)
	c.sealed = c.sealed[n:]
	return n, nil
}

func (c *cipher) Write(b []byte) (int, error) { return len(b), writeAll(c.fd, b) }

// decrypt replaces the first n bytes of b by the text of all records that are now complete, and returns its length.
func (c *cipher) decrypt(b []byte, n int) (length int, err error) {
	c.sealed = append([]byte(nil), b[:n]...)
	for err == nil {
		n, err = c.tls.Read(b[length:])
		length += n
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return length, nil
	}
	return length, err
}
