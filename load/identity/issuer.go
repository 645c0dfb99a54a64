package identity

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"rollcall/gateway/auth/devissuer"
	"rollcall/internal/files"
)

// Audience is the default audience of an Issuer's tokens. A node needs it as --audience.
const Audience = "api://rollcall-loadtest"

// life is the default lifetime of a token, which is longer than most tests.
const life = 23 * time.Hour

// Issuer signs tokens for generated users. A node accepts them if it was started with --issuer URL --audience Audience
// while a KeyServer was running at URL.
type Issuer struct {
	URL      string
	Life     time.Duration // lifetime of tokens; do not change after the first is signed
	Audience string        // audience of tokens; do not change after the first is signed
	signer   *devissuer.Signer
	users    []User
}

// NewIssuer returns an Issuer that signs with key for the users in n.
func NewIssuer(url string, key ed25519.PrivateKey, n Needs) *Issuer {
	return &Issuer{URL: url, Life: life, Audience: Audience, signer: signerOf(key), users: n.generate()}
}

func signerOf(key ed25519.PrivateKey) *devissuer.Signer {
	sum := sha256.Sum256(key.Public().(ed25519.PublicKey))
	s, err := devissuer.NewSigner(key, encode(sum[:12]))
	if err != nil {
		panic(err) // cannot happen: every Ed25519 key is accepted
	}
	return s
}

// NewKey generates a signing key and does not store it.
func NewKey() (ed25519.PrivateKey, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	return key, err
}

// LoadKey reads a signing key from a file. If create is true and the file is missing, it writes a new key that only the
// owner can read.
func LoadKey(file string, create bool) (ed25519.PrivateKey, error) {
	text, err := files.ReadText(file)
	if create && errors.Is(err, fs.ErrNotExist) {
		key, err := NewKey()
		if err != nil {
			return nil, err
		}
		return key, os.WriteFile(file, []byte(encode(key.Seed())+"\n"), 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("issuer's key: %w; loadtest issuer makes one", err)
	}
	seed, err := base64.RawURLEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("issuer's key: %s is not a key made by loadtest issuer", file)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// KeyServer serves an Issuer's public key to nodes by OpenID Connect discovery.
type KeyServer struct {
	URL    string
	server *http.Server
	done   chan error
}

// ServeKey listens on an address, host:port, and serves until Close.
func ServeKey(address string, key ed25519.PrivateKey) (*KeyServer, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("issuer of tokens: %w", err)
	}
	s := &KeyServer{URL: "http://" + l.Addr().String(), done: make(chan error, 1)}
	mux := http.NewServeMux()
	signerOf(key).Documents(mux, "", s.URL, s.URL, nil)
	s.server = &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() { s.done <- s.server.Serve(l) }() // Close waits for it
	return s, nil
}

// Close stops the server. Nodes that have fetched the key keep accepting its tokens.
func (s *KeyServer) Close() error {
	err := s.server.Close()
	if served := <-s.done; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Users returns the generated users.
func (i *Issuer) Users() []User { return i.users }

// Token signs a new token for the user.
func (i *Issuer) Token(_ context.Context, user int32) (string, error) {
	u := i.users[user]
	return i.sign(map[string]any{
		"tid": u.Tenant, "oid": strings.TrimPrefix(u.MRI, "8:orgid:"), "azp": "loadtest",
		"scp": "Presence.Read Presence.Read.All Presence.ReadWrite",
	})
}

// Administrator signs a token that may change the tenant's policy.
func (i *Issuer) Administrator(tenant string) (string, error) {
	return i.application(tenant, "Presence.Policy.ReadWrite.All")
}

// Reader signs a token of an application that may read the tenant's presence and rooms.
func (i *Issuer) Reader(tenant string) (string, error) {
	return i.application(tenant, "Presence.Read.All")
}

// Backend signs a token of an application that may read the tenant's devices and changes, and publish calls.
func (i *Issuer) Backend(tenant string) (string, error) {
	return i.application(tenant, "Presence.Read.All", "Presence.Devices.Read.All", "Presence.Changes.Read.All", "Presence.Sources.ReadWrite.All")
}

func (i *Issuer) application(tenant string, roles ...string) (string, error) {
	return i.sign(map[string]any{"tid": tenant, "azp": "loadtest", "idtyp": "app", "roles": roles})
}

func (i *Issuer) sign(claims map[string]any) (string, error) {
	return i.signer.Sign(devissuer.Token{Issuer: i.URL, Audience: i.Audience, Issued: time.Now(), Life: i.Life}, claims)
}
