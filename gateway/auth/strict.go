package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
)

// This file has the rules of ownkeys.Trust.Strict, under which a user's own token can do only what the backend has written.

// impliesGrant reports whether a token without the claim sees is treated as if that were empty. A backend that wants a user
// to see everybody can still say so in the scopes.
func (t *token) impliesGrant() bool {
	return t.from.own && t.trusted.config.Own.Strict && !t.id.Application && !t.id.Scopes.Any(wideScopes)
}

// MayOutlive returns an error if the caller may make nothing that acts after the token has ended, such as a key.
func (v *Verifier) MayOutlive(id *Identity) error {
	if id.OwnKey != nil && !id.Application && v.trusted.Load().config.Own.Strict {
		return messages.ErrForbidden.With("this would outlive the token, which the node's setting token-strict forbids")
	}
	return nil
}

// strictKey returns an error that wraps ErrRevoked for a personal key that an own token has made before the setting.
func (v *Verifier) strictKey(id *Identity) error {
	if id.IsPersonalKey() && presence.IsOwnGUID(id.Tenant) && v.trusted.Load().config.Own.Strict {
		return refuse(ReasonRevoked, fmt.Errorf("%w: --token-strict allows no personal keys", ErrRevoked))
	}
	return nil
}

// misplacedGrant returns a sentence about a claim of an own token that was probably meant as its grant, or "".
func (t *token) misplacedGrant() string {
	if !t.from.own || t.id.Application || t.hasGrant() {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(t.claims)) {
		if resemblesGrant(name) || name == "users" || name == "rooms" || t.holdsGrant(name) {
			return fmt.Sprintf(`the token has the claim %.64q, which is no grant: want "sees" at the top, in lower case`, name)
		}
	}
	return ""
}

// resemblesGrant reports whether name is sees or see in any letter case, also after a namespace.
func resemblesGrant(name string) bool {
	last := strings.ToLower(strings.TrimSpace(name[strings.LastIndexAny(name, "/:._-#")+1:]))
	return last == grantClaim || last == "see"
}

// holdsGrant reports whether a claim is an object with a grant in it, or one that has a grant's lists.
func (t *token) holdsGrant(name string) bool {
	if raw := t.claims[name]; len(raw) == 0 || raw[0] != '{' {
		return false
	}
	for inner := range t.claims.object(name) {
		if resemblesGrant(inner) || inner == "users" || inner == "rooms" {
			return true
		}
	}
	return false
}
