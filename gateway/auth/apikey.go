package auth

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// APIKeys is a node's copy of the API keys. Its methods must not block.
type APIKeys interface {
	// Find returns the key with the given id, or nil.
	Find(id string) *messages.APIKey
	// NoteUse is called for each key that Verify accepts.
	NoteUse(*messages.APIKey)
}

// UseAPIKeys makes the Verifier accept API keys. Call it before the first token is verified.
func (v *Verifier) UseAPIKeys(keys APIKeys) { v.apiKeys.Store(&keys) }

// PersonalScopes are the permissions that a personal key can have.
const PersonalScopes = PresenceRead | PresenceReadWrite

// never is the expiry of a key that has none.
var never = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// IsKey reports whether the caller has presented an API key. App is then the key's id.
func (id *Identity) IsKey() bool { return messages.IsAPIKeyID(id.App) }

// IsPersonalKey reports whether the caller has presented a key that may only read and set its owner's presence.
func (id *Identity) IsPersonalKey() bool { return id.IsKey() && !id.Application }

// IsWall reports whether the caller has presented the key of a wall display.
func (id *Identity) IsWall() bool { return id.Scopes.Has(WallRead) }

// KeyIdentity returns the identity that an API key gives to its holder, whether or not the key is valid.
func (v *Verifier) KeyIdentity(key *messages.APIKey) Identity {
	id := Identity{
		Tenant: presence.TenantID(key.Tenant), App: key.Id, Application: key.Owner == "", Expires: never, IssuedMS: key.Issued,
	}
	id.ByName = v.HasNames(id.Tenant)
	if id.Application {
		id.Name, id.Scopes = key.Name, scopesOf(key.Scopes)&(applicationScopes|WallRead)
	} else {
		id.User, id.UserName, id.Scopes = key.Holder(), key.OwnerName, scopesOf(key.Scopes)&PersonalScopes
	}
	if key.Expires != 0 {
		id.Expires = time.UnixMilli(key.Expires)
	}
	return id
}

func (v *Verifier) findKey(id string) *messages.APIKey {
	if keys := v.apiKeys.Load(); keys != nil {
		return (*keys).Find(id)
	}
	return nil
}

// verifyKey is Verify for a secret that begins with the prefix of API keys.
func (v *Verifier) verifyKey(secret string) (Identity, error) {
	key, refused := v.matchKey(secret)
	if refused != nil {
		return Identity{}, fmt.Errorf("API key: %w", refused)
	}
	id := v.KeyIdentity(key)
	if err := cmp.Or(v.Revoked(&id), v.keyExpired(key), v.resting(&id)); err != nil {
		return Identity{}, fmt.Errorf("API key %s: %w", key.Id, err)
	}
	(*v.apiKeys.Load()).NoteUse(key)
	v.Adopt(&id)
	return id, nil
}

// matchKey returns the key that has the given secret. The key may be revoked or expired.
func (v *Verifier) matchKey(secret string) (*messages.APIKey, *refusal) {
	id, ok := messages.APIKeyID(secret)
	if !ok || id == secret {
		return nil, refuse(ReasonFormat, errors.New("the API key is incomplete or altered, want all that was printed at its creation"))
	}
	key := v.findKey(id)
	switch {
	case key == nil:
		return nil, refuse(ReasonKey, fmt.Errorf("this node knows no key %s: see rollcall keys list", id))
	case key.Erased():
		return nil, refuse(ReasonRevoked, fmt.Errorf("the key %s was revoked over a year ago, or its owner was erased", id))
	case subtle.ConstantTimeCompare(key.HashOf(secret), key.Hash) != 1:
		return nil, refuse(ReasonKey, fmt.Errorf("the key %s has another secret: check that it was copied whole", id))
	}
	return key, nil
}

func (v *Verifier) keyExpired(key *messages.APIKey) error {
	if !key.Expired(v.now()) {
		return nil
	}
	return refuse(ReasonExpired, fmt.Errorf("%w: the key expired at %s", ErrExpired, stamp(time.UnixMilli(key.Expires))))
}

// keyRevoked returns an error that wraps ErrRevoked if id stems from an API key that is revoked or gone.
func (v *Verifier) keyRevoked(id *Identity) error {
	if !id.IsKey() {
		return nil
	}
	switch key := v.findKey(id.App); {
	case key == nil:
		return refuse(ReasonRevoked, fmt.Errorf("%w: this node knows no key %s", ErrRevoked, id.App))
	case key.Revoked != 0:
		return refuse(ReasonRevoked, fmt.Errorf("%w: the key was revoked at %s", ErrRevoked, stamp(time.UnixMilli(key.Revoked))))
	}
	return nil
}

// explainKey is Explain for a secret that begins with the prefix of API keys. It does not count as a use of the key.
func (v *Verifier) explainKey(secret string) Explanation {
	key, refused := v.matchKey(secret)
	if refused != nil {
		return Explanation{Findings: []Finding{{Check: refused.reason, Text: refused.detail}}}
	}
	id := v.KeyIdentity(key)
	user, expiry := "none: an operator's key acts as an application", "the key does not expire"
	if !id.Application {
		user = "a personal key of " + cmp.Or(key.OwnerName, key.Owner)
	}
	tenant := id.Tenant.String()
	if key.AllTenants() {
		tenant = "all: a request names one in the header Rollcall-Tenant"
	}
	if key.Expires != 0 {
		expiry = "the key expires at " + stamp(id.Expires)
	}
	timeFinding := Finding{ReasonTime, true, expiry}
	if err := cmp.Or(v.keyExpired(key), v.resting(&id)); err != nil {
		timeFinding = Finding{ReasonTime, false, refuse(ReasonTime, err).detail}
	}
	e := Explanation{Accepted: timeFinding.OK, Findings: []Finding{
		{ReasonKey, true, fmt.Sprintf("the API key %s, named %q, created at %s", key.Id, key.Name, stamp(time.UnixMilli(key.Created)))},
		timeFinding,
		{ReasonTenant, true, tenant},
		{ReasonPermissions, true, id.Scopes.String()},
		{ReasonUser, true, user},
	}}
	if err := cmp.Or(v.Revoked(&id), v.Suspended(&id)); err != nil {
		e.Accepted = false
		e.Findings = append(e.Findings, Finding{Check: ReasonRevoked, Text: refuse(ReasonRevoked, err).detail})
	}
	return e
}

type shortScope struct {
	name   string
	scopes Scope
}

// shortScopes are the names that operators can give in place of permissions.
var shortScopes = []shortScope{
	{"read", PresenceReadAll | DirectoryRead},
	{"write", PresenceReadWriteAll},
	{"sources", SourcesWriteAll},
	{"changes", ChangesRead},
	{"devices", DevicesRead},
	{"policy", PolicyWrite},
	{"directory", DirectoryRead},
	{"scim", DirectoryWrite},
	{"connector", SourcesWriteAll | DirectoryRead | CalendarLinksRead | ConnectorsWrite},
	{"wall", WallRead},
}

// ParseKeyScopes parses the scopes of an operator's key: short names or names of an application's permissions, in any
// letter case, separated by spaces or commas.
func ParseKeyScopes(text string) (all Scope, err error) {
	var short []string
	for _, s := range shortScopes {
		short = append(short, s.name)
	}
	want := "want some of " + strings.Join(short, ", ") + ", or of " + applicationScopes.String()
	for _, name := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		if i := slices.Index(short, strings.ToLower(name)); i >= 0 {
			all |= shortScopes[i].scopes
			continue
		}
		one, err := parsePermissions(name)
		if err != nil || !(applicationScopes | WallRead).Has(one) {
			return 0, fmt.Errorf("%.64q is not a scope of a key, %s", name, want)
		}
		all |= one
	}
	if all == 0 {
		return 0, errors.New(want)
	}
	if all.Has(WallRead) && all != WallRead {
		return 0, errors.New("wall stands alone, since others can read a display's key: make a second key for the other scopes")
	}
	return all, nil
}
