package auth

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// MaxToken is the size of the largest token looked at, in bytes.
const MaxToken = 16 << 10

// Identity is what a verified token says about its caller.
type Identity struct {
	User        presence.UserID // zero for an application
	Tenant      presence.TenantID
	App         string // the client application; may be empty for a user
	Application bool   // the application acts for itself, with no user
	Scopes      Scope
	Name        string    // display name, at most 128 bytes; may be empty
	Expires     time.Time // from this moment on the token is refused: exp and 60 s of leeway
	UserName    string    // the name from which User's GUID is derived; empty where the issuer gave a GUID
	ByName      bool      // the issuer has a Mapping, so the caller may call users by name
	IssuedMS    int64     // iat in unix ms, if the Verifier uses revocations
}

// Verifier checks tokens. It is safe for concurrent use.
type Verifier struct {
	now     func() time.Time
	trusted atomic.Pointer[trusted]

	revocations atomic.Pointer[Revocations]
}

// trusted is one configuration, with the tokens that were accepted under it.
type trusted struct {
	issuers   map[string]*issuer
	aliases   map[string]*issuer     // by other values of iss
	remote    map[string]*remoteKeys // of the issuers whose keys are fetched
	audiences []string
	keyFile   string
	config    Config // for Explain, which tries changes on a copy
	cache     cache
}

// New learns the configured issuers. It fails when there is none, when one is
// misconfigured, and without Config.KeyFile when one cannot be reached.
func New(ctx context.Context, c Config) (*Verifier, error) {
	v := &Verifier{now: c.Now}
	if v.now == nil {
		v.now = time.Now
	}
	v.trusted.Store(&trusted{keyFile: c.KeyFile})
	if err := v.Reload(ctx, c); err != nil {
		return nil, err
	}
	return v, nil
}

// Reload replaces the configuration, all but Now and KeyFile. Issuers that stay keep their
// keys, and every token is checked anew. After an error nothing has changed.
func (v *Verifier) Reload(ctx context.Context, c Config) error {
	c.Now, c.KeyFile = v.now, v.trusted.Load().keyFile
	next, err := c.trusted()
	if err != nil {
		return fmt.Errorf("auth: %w", err)
	}
	for _, iss := range c.Issuers {
		keys := v.trusted.Load().remote[iss]
		if keys == nil {
			if keys, err = connect(ctx, iss, &c); err != nil {
				return fmt.Errorf("auth: issuer %s: %w", iss, err)
			}
		}
		next.issuers[iss].keys, next.remote[iss] = keys, keys
	}
	v.trusted.Store(next)
	return nil
}

// Verify checks a token and says who it speaks for. A token checked before is
// answered from memory without looking at its signature again, until it
// expires. Errors match one of the package's kinds; their text has the reason
// and the token's fingerprint, for the log.
func (v *Verifier) Verify(ctx context.Context, raw string) (Identity, error) {
	if raw == "" {
		return Identity{}, ErrMissing
	}
	if len(raw) > MaxToken {
		return Identity{}, tooLarge(raw)
	}
	now, t := v.now(), v.trusted.Load()
	hash := sha256.Sum256([]byte(raw))
	if id, ok := t.cache.get(hash, now); ok {
		return v.unlessRevoked(id, hash)
	}
	tok := &token{ctx: ctx, trusted: t, now: now, raw: raw}
	for _, c := range checks {
		if err := c.run(tok); err != nil {
			return Identity{}, fmt.Errorf("token %x: %w", hash[:4], refuse(c.reason, err))
		}
	}
	v.noteIssued(tok)
	t.cache.put(hash, tok.id, now)
	return v.unlessRevoked(tok.id, hash)
}

func tooLarge(raw string) error {
	return fmt.Errorf("%w: %d bytes, want at most %d: have the issuer leave out groups", ErrTokenTooLarge, len(raw), MaxToken)
}

// ErrRevoked has the code of ErrInvalid, which all clients know.
var ErrRevoked = &Error{ErrInvalid.Code, "An operator has revoked the token."}

// Revocations finds the revocation that refuses a token now, or nil. An application's token has no MRI.
type Revocations func(u presence.UserID, application string, issued time.Time) *messages.Revocation

// UseRevocations is called before the first token is verified.
func (v *Verifier) UseRevocations(find Revocations) { v.revocations.Store(&find) }

// Revoked is ErrRevoked if the token of an identity is refused by now. Verify asks it every time;
// a caller that keeps an identity must ask again.
func (v *Verifier) Revoked(id *Identity) error {
	find := v.revocations.Load()
	if find == nil {
		return nil
	}
	r := (*find)(presence.UserID{Tenant: id.Tenant, MRI: id.User.MRI}, id.App, time.UnixMilli(id.IssuedMS))
	if r == nil {
		// The revocation of an e-mail address covers every letter case of it.
		if u, ok := parse.LowerCaseAddress(id.Tenant, id.UserName); ok {
			r = (*find)(u, id.App, time.UnixMilli(id.IssuedMS))
		}
	}
	if r == nil {
		return nil
	}
	return refuse(ReasonRevoked, fmt.Errorf("%w: tokens of %q are revoked since %s, reason %q: see rollcall revoke --list",
		ErrRevoked, r.Mri+r.Application, stamp(time.UnixMilli(r.From)), r.Reason))
}

// noteIssued keeps iat where revocations need it.
func (v *Verifier) noteIssued(t *token) {
	if v.revocations.Load() != nil {
		iat, _ := t.claims.date("iat")
		t.id.IssuedMS = iat.UnixMilli()
	}
}

func (v *Verifier) unlessRevoked(id Identity, hash tokenHash) (Identity, error) {
	if err := v.Revoked(&id); err != nil {
		return Identity{}, fmt.Errorf("token %x: %w", [4]byte(hash[:4]), err)
	}
	return id, nil
}
