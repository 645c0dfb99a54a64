package auth

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// clientClaims name the client that asked for a token. Users' tokens have them too.
var clientClaims = []string{"appid", "azp", "client_id", "cid"}

// personClaims describe a person. Okta has uid in users' tokens alone, Cognito username.
var personClaims = []string{"uid", "user_id", "username", "user_name", "preferred_username", "unique_name", "upn", "email"}

// isApplication reports whether an application acts for itself. The form of a token cannot always tell
// (RFC 9068 section 5), so an issuer with a --service-account has only the applications that these name.
// Another token of an application's form is refused: as a user's it would get the permissions of every user.
func (t *token) isApplication() (bool, error) {
	form, access := t.hasApplicationForm(), &t.from.access
	switch {
	case !access.namesApplications:
		return form, nil
	case slices.ContainsFunc(access.serviceAccounts, t.isServiceAccount):
		return true, nil
	case form:
		return false, fmt.Errorf("%s: the token has the form of an application's, want one that a --service-account names",
			t.showPresent(append([]string{"sub"}, clientClaims...)...))
	}
	return false, nil
}

// hasApplicationForm decides by the claims alone. An application may act for every user of
// its tenant, so in doubt a token is a user's: each case outweighs those below it.
func (t *token) hasApplicationForm() bool {
	switch {
	case t.statesUser() || t.isIDToken():
		return false
	case t.keycloakServiceAccount(): // may have a session of its own
		return true
	case t.hasSession():
		return false
	case t.claims.text("idtyp") == "app":
		return true
	case t.describesPerson():
		return false
	}
	return t.subjectIsClient() || t.auth0Application() || t.hasClientOnly() || t.entraApplication()
}

// statesUser recognizes Entra's marks of a user's token.
func (t *token) statesUser() bool {
	_, scpIsText := asText(t.claims.find("scp"))
	kind := t.claims.text("idtyp")
	return kind != "" && kind != "app" || scpIsText && t.claims.has("oid")
}

// isIDToken recognizes the claims of OpenID Connect Core sections 2 and 3, and the marks of Keycloak and Cognito.
func (t *token) isIDToken() bool {
	c := t.claims
	return c.hasAny("nonce", "at_hash", "c_hash") || c.text("typ") == "ID" || c.text("token_use") == "id"
}

// hasSession reports whether somebody has signed in to get the token.
func (t *token) hasSession() bool {
	return t.claims.has("sid") || len(t.claims.list("amr")) > 0
}

// describesPerson finds claims that only some issuers give to applications too. Cognito, which is
// known by token_use, has auth_time in every token.
func (t *token) describesPerson() bool {
	c := t.claims
	if claim := t.from.UserClaim; claim != "" && claim != "sub" && claim != "oid" && c.has(claim) {
		return true
	}
	return c.hasAny(personClaims...) || c.has("auth_time") && !c.has("token_use")
}

// keycloakServiceAccount recognizes Keycloak's form. A user can choose such a name, and other
// issuers have client_id in users' tokens, so it takes a claim that is Keycloak's own too.
func (t *token) keycloakServiceAccount() bool {
	c := t.claims
	name, ok := strings.CutPrefix(c.text("preferred_username"), "service-account-")
	if !ok || c.has("clientHost") {
		return ok
	}
	client := cmp.Or(c.text("client_id"), c.text("clientId"))
	return client != "" && strings.EqualFold(name, client) && c.text("typ") == "Bearer" && !c.hasAny("auth_time", "amr")
}

// isServiceAccount applies one --service-account. A condition on the client, the audience or a scope holds
// for that client's users too, so it counts only in a token that names no user or has an application's form.
func (t *token) isServiceAccount(account condition) bool {
	switch {
	case !account.holds(t.claims):
		return false
	case t.hasApplicationForm():
		return true
	case t.statesUser() || t.isIDToken() || t.hasSession():
		return false
	}
	shared := account.claim == t.audienceClaim() || slices.Contains(clientClaims, account.claim) || slices.Contains(requestClaims, account.claim)
	return !shared || !t.namesUser() && !t.claims.hasAny("name", "given_name", "family_name")
}

func (t *token) namesUser() bool {
	return t.claims.hasAny("sub", "oid", t.userClaim()) || t.claims.hasAny(personClaims...)
}

// subjectIsClient recognizes the form of RFC 9068 section 2.2, Okta and Cognito.
func (t *token) subjectIsClient() bool { return t.id.App != "" && t.claims.text("sub") == t.id.App }

// auth0ClientID is the form of the ids that Auth0 generates.
var auth0ClientID = regexp.MustCompile(`^[A-Za-z0-9]{32}$`)

// auth0Application recognizes the subject CLIENT@clients. At other issuers a person may have such a name, so it
// takes a mark of Auth0 too. Its RFC 9068 profile has no gty, and a custom domain leaves only the shape of iss and client.
func (t *token) auth0Application() bool {
	c := t.claims
	if t.id.App == "" || c.text("sub") != t.id.App+"@clients" {
		return false
	}
	if c.has("gty") {
		return strings.ReplaceAll(c.text("gty"), "_", "-") == "client-credentials"
	}
	iss := c.text("iss")
	return strings.HasSuffix(hostOf(iss), ".auth0.com") || iss == "https://"+hostOf(iss)+"/" && auth0ClientID.MatchString(t.id.App)
}

// hasClientOnly recognizes the form of Duende IdentityServer and of older Authelia: a client and no subject.
func (t *token) hasClientOnly() bool { return t.claims.has("client_id") && !t.namesUser() }

// entraApplication recognizes Entra's form: no scopes, and a sub that repeats oid. Issuers that imitate
// Entra leave sub out, and then it takes roles.
func (t *token) entraApplication() bool {
	c := t.claims
	roles, _ := as[[]string](c.find("roles"))
	switch {
	case c.has("scp"):
		return false
	case !t.namesUser():
		return len(roles) > 0
	case c.has("scope"):
		return false
	case c.has("sub"):
		return c.has("oid") && c.id("sub") == c.id("oid") && (len(roles) > 0 || t.entraApp() != "")
	}
	return len(roles) > 0 && !t.from.mapped()
}
