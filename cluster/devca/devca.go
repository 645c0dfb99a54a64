// Package devca generates a cluster's secrets for operators who have no certificate authority: an authority, a
// certificate for each node, and the gossip key. It writes them in the layout that a node expects in its directory of
// secrets.
package devca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rollcall/saved"
)

// Identity returns the URI that marks a certificate's holder as a node of the given cluster.
func Identity(cluster string) string {
	return (&url.URL{Scheme: "rollcall", Host: cluster, Path: "/node"}).String()
}

// Request describes the secrets that Write creates.
type Request struct {
	Dir     string
	Cluster string
	Nodes   []Node
	Now     time.Time
	Valid   time.Duration // lifetime of the node certificates; the authority is valid for ten years
}

// Node is a node that gets a certificate. Name is its subdirectory of Request.Dir. Hosts are DNS names and IP addresses
// to include in the certificate; the nodes themselves do not check them.
type Node struct {
	Name  string
	Hosts []string
}

const (
	authorityTime = 10 * 365 * 24 * time.Hour
	slack         = time.Hour // certificates are backdated by this much, for clocks that are behind
	keyBytes      = 32
)

// Write creates the authority (ca.pem, ca-key.pem) and the gossip key (gossip.keys) in r.Dir, unless they exist. For
// each node it then writes a subdirectory with all that the node needs: ca.pem, gossip.keys, and a new node.pem and
// node-key.pem. Keys are readable only by their owner.
//
// A renewal leaves a node's ca.pem and gossip.keys as they are, because they may have been rotated since.
func Write(r Request) error {
	if err := r.validate(); err != nil {
		return err
	}
	if err := os.MkdirAll(r.Dir, 0o700); err != nil {
		return fmt.Errorf("devca: %w", err)
	}
	renewal := exists(filepath.Join(r.Dir, "ca.pem"))
	ca, key, err := r.authority()
	if err == nil && renewal {
		err = r.checkTrusted(ca)
	}
	if err != nil {
		return err
	}
	gossip, err := r.gossipKeys()
	if err != nil {
		return err
	}
	for _, n := range r.Nodes {
		if err := r.node(n, ca, key); err != nil {
			return err
		}
		if path := filepath.Join(r.Dir, n.Name, "ca.pem"); !renewal || !exists(path) {
			err = writePEM(path, "CERTIFICATE", ca.Raw, 0o644)
		}
		if path := filepath.Join(r.Dir, n.Name, "gossip.keys"); err == nil && !exists(path) {
			err = write(path, gossip, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// checkTrusted returns an error if a node's directory has a ca.pem that lacks the authority ca.
func (r *Request) checkTrusted(ca *x509.Certificate) error {
	for _, n := range r.Nodes {
		path := filepath.Join(r.Dir, n.Name, "ca.pem")
		trusted, err := readAuthorities(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case !slices.ContainsFunc(trusted, ca.Equal):
			return fmt.Errorf("devca: %s lacks the authority in %s, which may have been retired: "+
				"use the directory of the current authority, or delete that file to return to this one", path, r.Dir)
		}
	}
	return nil
}

// Created returns when the authority in dir was made. The error wraps fs.ErrNotExist if dir has no authority.
func Created(dir string) (time.Time, error) {
	list, err := readAuthorities(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return time.Time{}, err
	}
	return list[0].NotBefore.Add(slack), nil
}

// readAuthorities returns the certificates in a PEM file. A file without any is an error.
func readAuthorities(path string) (list []*x509.Certificate, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("devca: %w", err)
	}
	if text, err = saved.Text(text); err != nil {
		return nil, fmt.Errorf("devca: %s %w", path, err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, cert)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("devca: %s holds no certificate in PEM", path)
	}
	return list, nil
}

func (r *Request) validate() error {
	switch {
	case r.Dir == "" || r.Cluster == "":
		return errors.New("devca: a directory and the name of a cluster are required")
	case len(r.Nodes) == 0:
		return errors.New("devca: name at least one node")
	case r.Valid <= 0 || r.Now.IsZero():
		return errors.New("devca: the current time and the certificates' lifetime are required")
	}
	seen := map[string]bool{}
	for _, n := range r.Nodes {
		if n.Name == "" || len(n.Name) > 64 || n.Name[0] == '.' || strings.ContainsAny(n.Name, "/\\ \t\n\x00") {
			return fmt.Errorf("devca: %q cannot be the name of a node's directory", n.Name)
		}
		if seen[n.Name] {
			return fmt.Errorf("devca: node %q is named twice", n.Name)
		}
		seen[n.Name] = true
	}
	return nil
}

// authority loads the certificate authority from r.Dir, or creates it if there is none.
func (r *Request) authority() (*x509.Certificate, *ecdsa.PrivateKey, error) {
	certPath, keyPath := filepath.Join(r.Dir, "ca.pem"), filepath.Join(r.Dir, "ca-key.pem")
	certPEM, err := os.ReadFile(certPath)
	if errors.Is(err, fs.ErrNotExist) {
		return r.makeAuthority(certPath, keyPath)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("devca: %w", err)
	}
	keyPEM, err := os.ReadFile(keyPath)
	if err != nil {
		return nil, nil, fmt.Errorf("devca: there is an authority without its key: %w", err)
	}
	certPEM, errCert := saved.Text(certPEM)
	keyPEM, errKey := saved.Text(keyPEM)
	if err := errors.Join(errCert, errKey); err != nil {
		return nil, nil, fmt.Errorf("devca: ca.pem or ca-key.pem in %s %w", r.Dir, err)
	}
	certBlock, _ := pem.Decode(certPEM)
	keyBlock, _ := pem.Decode(keyPEM)
	if certBlock == nil || keyBlock == nil {
		return nil, nil, fmt.Errorf("devca: ca.pem or ca-key.pem in %s is not PEM", r.Dir)
	}
	cert, err := x509.ParseCertificate(certBlock.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("devca: %s: %w", certPath, err)
	}
	key, err := x509.ParseECPrivateKey(keyBlock.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("devca: %s: %w", keyPath, err)
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, nil, fmt.Errorf("devca: ca-key.pem in %s is not the key of ca.pem", r.Dir)
	}
	return cert, key, nil
}

func (r *Request) makeAuthority(certPath, keyPath string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("devca: %w", err)
	}
	cert := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Rollcall development authority of " + r.Cluster},
		NotBefore: r.Now.Add(-slack), NotAfter: r.Now.Add(authorityTime),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	der, err := sign(cert, cert, &key.PublicKey, key)
	if err != nil {
		return nil, nil, err
	}
	if err := writeKey(keyPath, key); err != nil {
		return nil, nil, err
	}
	if err := writePEM(certPath, "CERTIFICATE", der, 0o644); err != nil {
		return nil, nil, err
	}
	made, err := x509.ParseCertificate(der)
	return made, key, err
}

// gossipKeys returns the contents of gossip.keys, and creates the file with one key if it is missing.
func (r *Request) gossipKeys() ([]byte, error) {
	path := filepath.Join(r.Dir, "gossip.keys")
	keys, err := os.ReadFile(path)
	if err == nil {
		return keys, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("devca: %w", err)
	}
	key := make([]byte, keyBytes)
	if _, err := rand.Read(key); err != nil {
		return nil, fmt.Errorf("devca: %w", err)
	}
	keys = []byte(base64.StdEncoding.EncodeToString(key) + "\n")
	return keys, write(path, keys, 0o600)
}

// node writes a new certificate and key into the node's directory.
func (r *Request) node(n Node, ca *x509.Certificate, caKey *ecdsa.PrivateKey) error {
	identity, err := url.Parse(Identity(r.Cluster))
	if err != nil {
		return fmt.Errorf("devca: cluster %q: %w", r.Cluster, err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return fmt.Errorf("devca: %w", err)
	}
	cert := &x509.Certificate{
		Subject:   pkix.Name{CommonName: n.Name},
		NotBefore: r.Now.Add(-slack), NotAfter: r.Now.Add(r.Valid),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		URIs:        []*url.URL{identity},
	}
	for _, h := range n.Hosts {
		if ip := net.ParseIP(h); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, h)
		}
	}
	der, err := sign(cert, ca, &key.PublicKey, caKey)
	if err != nil {
		return err
	}
	dir := filepath.Join(r.Dir, n.Name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("devca: %w", err)
	}
	return errors.Join(writePEM(filepath.Join(dir, "node.pem"), "CERTIFICATE", der, 0o644), writeKey(filepath.Join(dir, "node-key.pem"), key))
}

func sign(cert, parent *x509.Certificate, public *ecdsa.PublicKey, key *ecdsa.PrivateKey) ([]byte, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("devca: %w", err)
	}
	cert.SerialNumber = serial
	der, err := x509.CreateCertificate(rand.Reader, cert, parent, public, key)
	if err != nil {
		return nil, fmt.Errorf("devca: sign a certificate: %w", err)
	}
	return der, nil
}

func writeKey(path string, key *ecdsa.PrivateKey) error {
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return fmt.Errorf("devca: %w", err)
	}
	return writePEM(path, "EC PRIVATE KEY", der, 0o600)
}

func writePEM(path, kind string, der []byte, mode fs.FileMode) error {
	return write(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}

// write replaces a file atomically.
func write(path string, b []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return fmt.Errorf("devca: %w", err)
	}
	_, err = f.Write(b)
	err = errors.Join(err, f.Chmod(mode), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("devca: write %s: %w", path, err)
	}
	return nil
}
