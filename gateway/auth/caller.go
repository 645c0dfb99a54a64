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

// checkPermissions decides whether a user or an application calls. A user's roles give
// nothing: they are roles within the client, not permissions of the client.
func (t *token) checkPermissions() error {
	c := t.claims
	scopes, roles := c.words(t.scopeClaim()), scopesOf(c.words("roles"))&applicationScopes
	entra := t.entraApplication()
	switch {
	case c.has("scp") && c.text("idtyp") == "app":
		return errors.New(`idtyp is "app" beside scp, want an application's permissions in roles`)
	case entra && roles != 0:
		return t.application(roles)
	case t.serviceAccount(): // its scopes are those that the client has for its users
		return t.application(t.roles())
	case t.clientCredentials():
		return t.application(t.roles() | scopesOf(scopes))
	case entra && (scopesOf(scopes)&delegatedScopes == 0 || !c.has(t.userClaim())):
		return t.application(0)
	case scopes == nil:
		return fmt.Errorf("%s and %s, want a user's scopes in one of them, or an application's token with roles and its id: "+
			"is it an ID token?", c.show("scp"), c.show("scope"))
	}
	t.id.Scopes = scopesOf(scopes) & delegatedScopes
	return nil
}

func (t *token) application(granted Scope) error {
	t.id.Application, t.id.Scopes = true, granted&applicationScopes
	if t.id.App == "" {
		return fmt.Errorf("an application's token needs appid, azp, client_id or cid of at most %d bytes", maxName)
	}
	return nil
}

// entraApplication is Entra's form: roles without scp. Users of other issuers have
// that too, so with a Mapping it also takes no scope, and Entra's sub that repeats oid.
func (t *token) entraApplication() bool {
	c := t.claims
	roles, _ := as[[]string](c.find("roles"))
	if c.has("scp") || len(roles) == 0 || t.saysUser() {
		return false
	}
	if t.from.mapped() {
		return !c.has("scope") && c.id("sub") == c.id("oid")
	}
	return t.entraApp() != "" || !c.has("scope") && !c.has("sub")
}

// saysUser is true for the marks of a user that outweigh those of an application.
func (t *token) saysUser() bool {
	_, scpIsText := asText(t.claims.find("scp"))
	kind := t.claims.text("idtyp")
	return kind != "" && kind != "app" || scpIsText && t.claims.has("oid")
}

// serviceAccount is Keycloak's form. A user could choose such a name, but not the claim beside it.
func (t *token) serviceAccount() bool {
	c := t.claims
	name, ok := strings.CutPrefix(c.text("preferred_username"), "service-account-")
	client := cmp.Or(c.text("client_id"), c.text("clientId"))
	return ok && !t.saysUser() && (c.has("clientHost") || client != "" && strings.EqualFold(name, client))
}

// clientCredentials is the form of RFC 9068 section 2.2, Okta and Auth0: the subject is
// the client. Okta's sub is a login, which could equal a client's id; its users have uid.
func (t *token) clientCredentials() bool {
	c := t.claims
	if t.saysUser() || c.has("uid") {
		return false
	}
	return c.text("idtyp") == "app" || t.id.App != "" && strings.TrimSuffix(c.text("sub"), "@clients") == t.id.App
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
	value := t.claims.id(claim)
	if guid, ok := userGUID(claim, value); ok {
		t.id.User = presence.UserID{Tenant: t.id.Tenant, MRI: "8:orgid:" + guid}
		return nil
	}
	if !t.from.mapped() {
		return fmt.Errorf("%s, want a GUID: --user-claim names another claim, such as sub", t.claims.show(claim))
	}
	if claim == "email" && strings.Trim(string(t.claims.find("email_verified")), `"`) == "false" {
		return errors.New("email_verified is false, want an address that is known to be the user's")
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
