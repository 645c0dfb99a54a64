package devissuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rollcall/gateway/auth"
	"rollcall/internal/files"
	"rollcall/presence"
)

// TokenLife is the lifetime of the tokens that /token returns.
const TokenLife = time.Hour

const (
	userScopes = auth.PresenceRead | auth.PresenceReadAll | auth.PresenceReadWrite
	appScopes  = auth.PresenceReadAll | auth.PresenceReadWriteAll | auth.SourcesWriteAll | auth.ChangesRead | auth.PolicyWrite
)

// ErrUnknown is returned for a user or tenant that is not in the demo directory.
var ErrUnknown = errors.New("devissuer: not in the demo directory")

// Config configures an Issuer.
type Config struct {
	// KeyFile stores the signing key across restarts. If it is empty, each Issuer generates a new key.
	KeyFile string
	// URL is the issuer's address, such as http://127.0.0.1:8080/dev.
	URL string
	// Name is the iss claim of the tokens, and defaults to URL. Issuers with the same name and key accept each other's
	// tokens, even if their URLs differ.
	Name string
	// Audience is the aud claim of the tokens. It must match the verifier's Audience.
	Audience string
	// Now defaults to time.Now.
	Now func() time.Time
}

// Issuer signs tokens for the demo directory. It is safe for concurrent use.
type Issuer struct {
	name     string
	url      string
	host     string // host of url, without the port
	base     string // path of url
	audience string
	now      func() time.Time
	signer   *Signer
}

// New returns an Issuer. It loads the key from Config.KeyFile or generates one.
func New(c Config) (*Issuer, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme == "" || u.Host == "" {
		return nil, fmt.Errorf("devissuer: %q is no absolute URL", c.URL)
	}
	if c.Audience == "" {
		return nil, errors.New("devissuer: no audience is configured")
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Name == "" {
		c.Name = c.URL
	}
	key, err := loadKey(c.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("devissuer: %w", err)
	}
	s, err := NewSigner(key, "")
	if err != nil {
		return nil, fmt.Errorf("devissuer: %w", err)
	}
	return &Issuer{name: c.Name, url: c.URL, host: u.Hostname(), base: u.Path, audience: c.Audience, now: c.Now, signer: s}, nil
}

// Keys returns the issuer's name and public key in the form of auth.Config.Keys.
func (i *Issuer) Keys() map[string][]crypto.PublicKey {
	return map[string][]crypto.PublicKey{i.name: {i.signer.Public()}}
}

// UserToken returns a token with all delegated scopes for the demo user with the given login. It returns ErrUnknown if
// there is no such user.
func (i *Issuer) UserToken(login string, life time.Duration) (string, error) {
	p, ok := Find(login)
	if !ok {
		return "", fmt.Errorf("%w: user %q", ErrUnknown, login)
	}
	return i.sign(life, map[string]any{
		"sub":                p.ID,
		"oid":                p.ID,
		"tid":                p.Tenant.String(),
		"scp":                userScopes.String(),
		"name":               p.DisplayName,
		"preferred_username": p.Mail,
		"email":              p.Mail,
		"email_verified":     true,
		"azp":                DemoApp,
		"idtyp":              "user",
	})
}

// AppToken returns a token of the demo application in tenant t, for presence, the feed and the policy. It returns
// ErrUnknown unless t is a demo tenant.
func (i *Issuer) AppToken(t presence.TenantID, life time.Duration) (string, error) {
	if t != HomeTenant && t != GuestTenant {
		return "", fmt.Errorf("%w: tenant %s", ErrUnknown, t)
	}
	return i.sign(life, map[string]any{
		"sub":   DemoApp,
		"tid":   t.String(),
		"roles": appScopes.Names(),
		"azp":   DemoApp,
		"idtyp": "app",
	})
}

func (i *Issuer) sign(life time.Duration, claims map[string]any) (string, error) {
	claims["jti"] = rand.Text()
	return i.signer.Sign(Token{Issuer: i.name, Audience: i.audience, Issued: i.now(), Life: life}, claims)
}

const pemType = "PRIVATE KEY"

// loadKey reads the key from path. If the file does not exist, it generates a key and stores it with mode 0600. It
// never overwrites an invalid file.
func loadKey(path string) (*ecdsa.PrivateKey, error) {
	if path == "" {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return createKey(path)
	}
	if err != nil {
		return nil, err
	}
	if info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s can be read by others (mode %v): run chmod 600 on it, or remove it for a new key", path, info.Mode().Perm())
	}
	data, err := files.ReadText(path)
	if err != nil {
		return nil, err
	}
	return parseKey(path, data)
}

func parseKey(path string, data []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(data)
	if block == nil || block.Type != pemType {
		return nil, fmt.Errorf("%s holds no PEM %s", path, pemType)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, fmt.Errorf("%s holds no P-256 key", path)
	}
	return key, nil
}

// createKey generates a key, writes it to a temporary file and links that file to path. So a crash leaves no partial
// key, and nodes that create a key at the same time all use the first one.
func createKey(path string) (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".key-*") // mode 0600
	if err != nil {
		return nil, err
	}
	_, err = f.Write(pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}))
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Link(f.Name(), path)
	}
	if errors.Is(err, fs.ErrExist) {
		key, err = loadKey(path)
	}
	return key, errors.Join(err, os.Remove(f.Name()))
}

// The demo tenants. Alice, Bob and Carol belong to HomeTenant. Dave belongs to GuestTenant, for trying out presence
// across organisations.
var (
	HomeTenant  = presence.TenantID{0x5c, 0x0a, 0x7a, 0x10, 0x9d, 0x3e, 0x4b, 0x61, 0x8f, 0x21, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01}
	GuestTenant = presence.TenantID{0x5c, 0x0a, 0x7a, 0x10, 0x9d, 0x3e, 0x4b, 0x61, 0x8f, 0x21, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02}
)

// DemoApp is the demo application's id, the same in both tenants.
const DemoApp = "0d3a44a2-6c1f-4f0e-a9be-000000000100"

// Person is an entry of the demo directory.
type Person struct {
	Login       string // the value for /token?user=
	ID          string // the user's GUID: oid in tokens, id in Graph answers
	Tenant      presence.TenantID
	DisplayName string
	GivenName   string
	Surname     string
	Mail        string // also the user principal name
	JobTitle    string
}

// Demo is the demo directory. It must not be modified. Its ids are fixed, so that stored presence still matches the
// users after a restart.
var Demo = []Person{
	{
		Login: "alice", ID: "a11ce000-6c1f-4f0e-a9be-000000000001", Tenant: HomeTenant,
		DisplayName: "Alice Archer", GivenName: "Alice", Surname: "Archer",
		Mail: "alice@home.example", JobTitle: "Product Manager",
	},
	{
		Login: "bob", ID: "b0b00000-6c1f-4f0e-a9be-000000000002", Tenant: HomeTenant,
		DisplayName: "Bob Baker", GivenName: "Bob", Surname: "Baker",
		Mail: "bob@home.example", JobTitle: "Support Engineer",
	},
	{
		Login: "carol", ID: "ca401000-6c1f-4f0e-a9be-000000000003", Tenant: HomeTenant,
		DisplayName: "Carol Cooper", GivenName: "Carol", Surname: "Cooper",
		Mail: "carol@home.example", JobTitle: "Designer",
	},
	{
		Login: "dave", ID: "da4e0000-6c1f-4f0e-a9be-000000000004", Tenant: GuestTenant,
		DisplayName: "Dave Dyer", GivenName: "Dave", Surname: "Dyer",
		Mail: "dave@guest.example", JobTitle: "Consultant",
	},
}

// Find looks a person up by login name.
func Find(login string) (Person, bool) {
	i := slices.IndexFunc(Demo, func(p Person) bool { return p.Login == login })
	if i < 0 {
		return Person{}, false
	}
	return Demo[i], true
}

// Named is like Find for a user on a command line. It ignores letter case, and accepts the GUID of the person's tenant
// and a slash in front of the login.
func Named(text string) (Person, bool) {
	head, login, hasTenant := strings.Cut(presence.PlainID(text), "/")
	if !hasTenant {
		return Find(strings.ToLower(head))
	}
	p, ok := Find(strings.ToLower(login))
	if tenant, err := presence.ParseTenant(head); !ok || err != nil || tenant != p.Tenant {
		return Person{}, false
	}
	return p, true
}
