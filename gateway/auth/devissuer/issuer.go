package devissuer

import (
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/auth/signer"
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
	signer   *signer.Signer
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
	s, err := signer.New(key, "")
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
		"azp":                DemoApp,
		"idtyp":              "user",
	})
}

// AppToken returns a token with all application scopes for the demo application in tenant t. It returns ErrUnknown
// unless t is a demo tenant.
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
	return i.signer.Sign(signer.Token{Issuer: i.name, Audience: i.audience, Issued: i.now(), Life: life}, claims)
}
