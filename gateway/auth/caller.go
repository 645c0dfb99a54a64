package auth

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rollcall/presence"
)

// maxName bounds the display name and the application id, in bytes.
const maxName = 128

// entraApp is the client as Entra names it, in v1.0 and in v2.0.
func (t *token) entraApp() string { return cmp.Or(t.claims.text("appid"), t.claims.text("azp")) }

func (t *token) checkApplication() error {
	if t.id.App = t.entraApp(); len(t.id.App) > maxName {
		return fmt.Errorf("appid or azp has %d bytes, want at most %d", len(t.id.App), maxName)
	}
	if other := cmp.Or(t.claims.text("client_id"), t.claims.text("cid")); t.id.App == "" && len(other) <= maxName {
		t.id.App = other
	}
	return nil
}

func (t *token) scopeClaim() string {
	if t.claims.has("scp") {
		return "scp"
	}
	return "scope"
}

// scopes are the permissions among the token's scopes, of users and of applications.
func (t *token) scopes() Scope {
	names := t.claims.words(t.scopeClaim())
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, t.from.access.scopePrefix)
	}
	return scopesOf(names)
}

// checkPermissions decides whether a user or an application calls, and with which permissions. A user's
// roles give nothing without a grant: they are roles within the client, not permissions of the client.
func (t *token) checkPermissions() (err error) {
	c := t.claims
	if c.has("scp") && c.text("idtyp") == "app" {
		return errors.New(`idtyp is "app" beside scp, want an application's permissions in roles`)
	}
	if t.id.Application, err = t.isApplication(); err != nil {
		return err
	}
	granted := t.from.access.granted(c)
	if t.id.Application {
		t.id.Scopes = (t.applicationPermissions() | granted) & applicationScopes
		if t.id.App == "" {
			return fmt.Errorf("an application's token needs appid, azp, client_id or cid of at most %d bytes", maxName)
		}
		return nil
	}
	t.id.Scopes = (t.scopes() | granted | t.from.access.everyUser) & delegatedScopes
	if t.id.Scopes == 0 && c.words(t.scopeClaim()) == nil {
		return fmt.Errorf("%s and %s, want a user's scopes in one of them, or an application's token with roles and its id. "+
			"An ID token needs --user-permissions, or a --grant that matches it", c.show("scp"), c.show("scope"))
	}
	return nil
}

// applicationPermissions are those that the issuer has given to an application.
func (t *token) applicationPermissions() Scope {
	c := t.claims
	roles := scopesOf(c.words("roles")) & applicationScopes
	switch {
	case roles != 0 && !c.has("scp") && (!t.from.mapped() || !c.has("scope") && c.id("sub") == c.id("oid")): // Entra's form
		return roles
	case t.keycloakServiceAccount(): // its scopes are those that the client has for its users
		return t.roles()
	}
	return t.roles() | t.scopes()
}

// roles are an application's, wherever issuers put them.
func (t *token) roles() Scope {
	c := t.claims
	names := slices.Concat(c.words("roles"), c.words("permissions"), c.words("realm_access.roles"))
	for _, audience := range t.audiences() {
		names = append(names, c.object("resource_access").object(audience).words("roles")...)
	}
	return scopesOf(names)
}

func (t *token) userClaim() string {
	if t.from.mapped() && !t.claims.has("oid") {
		return cmp.Or(t.from.UserClaim, "sub")
	}
	return cmp.Or(t.from.UserClaim, "oid")
}

func (t *token) checkUser() error {
	t.id.Name = cut(t.claims.text("name"), maxName)
	if t.id.Application {
		return nil
	}
	claim := t.userClaim()
	if t.claims.unverified(claim) {
		return fmt.Errorf("%s, want true: the %s must be known to be the user's", t.claims.show(claim+"_verified"), claim)
	}
	value := t.claims.id(claim)
	if guid, ok := userGUID(claim, value); ok {
		t.id.User = presence.UserID{Tenant: t.id.Tenant, MRI: "8:orgid:" + guid}
		return nil
	}
	if !t.from.mapped() {
		return fmt.Errorf("%s, want a GUID: --user-claim names another claim, such as sub", t.claims.show(claim))
	}
	user, err := presence.NamedUser(t.id.Tenant, value)
	if err != nil {
		return fmt.Errorf("%s, want the user's id or name, of at most %d bytes (--user-claim)", t.claims.show(claim), presence.MaxUserName)
	}
	t.id.User, t.id.UserName = user, value
	return nil
}

// userGUID is false for a value that is a name. Outside oid a GUID of the derived kind
// counts as one: else a user could take another's GUID for a name and become that user.
func userGUID(claim, value string) (string, bool) {
	if claim == "oid" {
		return presence.GUIDText(value)
	}
	guid, ok := exactGUID(value)
	return guid.String(), ok && !presence.IsNameGUID(guid)
}
