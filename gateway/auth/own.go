package auth

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"rollcall/internal/ownkeys"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// This file has the rules for own tokens: those that the operator's backend signs with a key of Config.Own. The backend
// writes each claim for this node, so nothing is guessed from a provider's habits.

// applicationClaim marks an own token as an application's, and holds the application's id.
const applicationClaim = "rollcall_app"

// secretSizes has the algorithms for shared secrets, each with the least size of its secret (RFC 7518 section 3.2).
var secretSizes = map[jose.SignatureAlgorithm]int{jose.HS256: 32, jose.HS384: 48, jose.HS512: 64}

// addOwn adds the backend as an issuer.
func (t *trusted) addOwn(m Mapping, a Access) error {
	if m.Tenant == "" && m.TenantClaim == "" {
		m.Tenant = ownkeys.DefaultTenant
	}
	if m.UserClaim == "" {
		m.UserClaim = "sub"
	}
	for _, f := range issuerFlags(&Mapping{}, &a) {
		if f.one != nil && *f.one != "" || f.list != nil && len(*f.list) > 0 {
			return fmt.Errorf("--%s is only for an --issuer: own tokens have their permissions in scope, and --token-issuer names their iss", f.name)
		}
	}
	t.own = &issuer{Mapping: m, url: ownkeys.Issuer, own: true}
	if err := t.add(t.own); err != nil {
		return fmt.Errorf("own tokens: %w", err)
	}
	return nil
}

// checkOwnNames returns an error if the backend's tokens or its tenant could be taken for an issuer's.
func (t *trusted) checkOwnNames() error {
	for _, iss := range t.config.Own.Issuers {
		if t.provider(iss) != nil {
			return fmt.Errorf("--token-issuer %q: want a name that no --issuer has", iss)
		}
	}
	for _, i := range t.issuers {
		if !i.own && i.Tenant != "" && strings.EqualFold(i.Tenant, t.own.Tenant) {
			return fmt.Errorf("own tokens and %s both call their tenant %q, but never share users: give another name with --tenant own=NAME", i.url, i.Tenant)
		}
	}
	return nil
}

// mayBeOwn reports whether a token that names none of the providers is checked as an own one. Beside providers, an unknown
// iss more likely comes from one of them, unless the backend has signed it.
func (t *token) mayBeOwn() bool {
	own := &t.trusted.config.Own
	return t.trusted.own != nil &&
		(len(t.trusted.issuers) == 1 || !t.claims.has("iss") || slices.Contains(own.Issuers, t.claims.text("iss")) || t.checkOwnSignature() == nil)
}

func (t *token) checkOwnIssuer() error {
	t.from = t.trusted.own
	return t.checkNamed("iss", "--token-issuer", t.trusted.config.Own.Issuers)
}

// checkNamed requires a claim to have one of the accepted values, or to be missing if there are none. A backend may sign
// tokens for other services with the same key.
func (t *token) checkNamed(claim, flag string, accepted []string) error {
	switch {
	case len(accepted) == 0 && t.claims.has(claim):
		return fmt.Errorf("%s, so the token may be meant for another service: leave the claim out, or name its value in %s", t.claims.show(claim), flag)
	case len(accepted) > 0 && !slices.ContainsFunc(t.claims.list(claim), func(value string) bool { return slices.Contains(accepted, value) }):
		return fmt.Errorf("%s, want a %s: %q", t.claims.show(claim), flag, accepted)
	}
	return nil
}

// checkOwnSignature tries the secrets for an HMAC, and the public keys for all other algorithms.
func (t *token) checkOwnSignature() error {
	algorithm := jose.SignatureAlgorithm(t.header.text("alg"))
	keys, flag, accepted := t.trusted.config.Own.Public, "--token-key", algorithms
	size, shared := secretSizes[algorithm]
	if shared {
		keys, flag, accepted = t.trusted.config.Own.Secrets, "--token-secret-file", []jose.SignatureAlgorithm{algorithm}
	}
	signed, err := jose.ParseSignedCompact(t.raw, accepted)
	if err != nil {
		return err
	}
	var hint string
	for i, key := range keys {
		switch secret, _ := key.JWK.Key.([]byte); {
		case len(secret) < size:
			hint = fmt.Sprintf("; %s needs a secret of at least %d characters", algorithm, size)
			continue
		case shared:
			_, err = signed.Verify(secret)
		default:
			err = keySet{key.JWK}.verify(t.ctx, signed)
		}
		if err == nil {
			t.id.OwnKey = &keys[i].Sum
			return nil
		}
	}
	return fmt.Errorf("%s and %s: the signature fits none of the %d keys of %s%s", t.header.show("alg"), t.header.show("kid"), len(keys), flag, hint)
}

// keyRemoved returns an error that wraps ErrRevoked if id stems from an own token whose key is no longer trusted.
func (v *Verifier) keyRemoved(id *Identity) error {
	if id.OwnKey == nil || v.trusted.Load().config.Own.Has(*id.OwnKey) {
		return nil
	}
	return refuse(ReasonRevoked, fmt.Errorf("%w: the key that signed the token was removed", ErrRevoked))
}

// ownTenant returns the tenant that the backend calls name. A GUID is a name too, in any letter case, so the backend
// cannot name a provider's tenant.
func ownTenant(name string) presence.TenantID {
	if guid, ok := parse.ExactGUID(name); ok {
		name = guid.String()
	}
	return presence.OwnTenant(name)
}

func (t *token) checkOwnTenant() error {
	switch claim := t.from.TenantClaim; {
	case claim == "" && t.claims.has("tid"):
		return fmt.Errorf("%s, but all own tokens are in one tenant: leave the claim out, or set --tenant-claim tid", t.claims.show("tid"))
	case claim == "":
		t.id.Tenant = t.from.pinned
	case t.claims.id(claim) == "":
		return fmt.Errorf("%s, want the tenant's name or number (--tenant-claim)", t.claims.show(claim))
	default:
		t.id.Tenant = ownTenant(t.claims.id(claim))
	}
	return nil
}

// checkOwnPermissions gives the token the scopes that it lists. Without a list, a user has those for their own presence, and
// an application all but DevicesRead, which must be a decision.
func (t *token) checkOwnPermissions() error {
	usual, possible := PresenceRead|PresenceReadWrite, delegatedScopes
	if t.claims.has(applicationClaim) {
		t.id.Application, t.id.App = true, t.claims.id(applicationClaim)
		usual, possible = applicationScopes&^DevicesRead, applicationScopes
		if t.claims.hasAny("sub", t.userClaim()) {
			return fmt.Errorf("%s, want either an application or a user", t.showPresent(applicationClaim, "sub", t.from.UserClaim))
		}
		if _, err := presence.AppMRI(t.id.App); err != nil || messages.IsAPIKeyID(t.id.App) {
			return fmt.Errorf(`%s, want a name of letters, digits and hyphens, as "backend"`, t.claims.show(applicationClaim))
		}
	}
	t.id.Scopes = usual
	if t.claims["scope"] != nil || t.claims["scp"] != nil { // a malformed list must not leave all permissions
		t.id.Scopes = t.scopes() & possible
	} else if name := t.misplacedScope(); name != "" && t.id.Application {
		return fmt.Errorf(`the token lists permissions in the claim %.64q, which would limit nothing: want "scope"`, name)
	}
	return nil
}

// misplacedScope returns the name of a claim that was probably meant as the token's scope, or "".
func (t *token) misplacedScope() string {
	for _, name := range slices.Sorted(maps.Keys(t.claims)) {
		value := strings.ToLower(string(t.claims[name]))
		lists := strings.Contains(value, ".read.all") || strings.Contains(value, ".readwrite")
		if lists || slices.Contains([]string{"scope", "scopes", "scp"}, lastWord(name)) {
			return name
		}
	}
	return ""
}

// checkOwnUser reads the user claim as a request would. It refuses a text by which requests mean somebody else, since
// people may be able to choose their own.
func (t *token) checkOwnUser(claim, value string) (err error) {
	t.id.User, t.id.UserName, err = parse.User(value, t.id.Tenant, true)
	if err != nil {
		return fmt.Errorf("%s, want the user's id or name, of at most %d bytes (--user-claim)", t.claims.show(claim), presence.MaxUserName)
	}
	if claimed, _ := parse.ClaimedUser(t.id.Tenant, value, true); claimed != t.id.User {
		return errors.New(t.claims.show(claim) + ", which in a request means another user: want the backend's own id of the user, " +
			`without surrounding spaces, "name:" or "GUID/" in front, and not an id from the node's answers`)
	}
	return nil
}
