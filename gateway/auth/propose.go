package auth

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Proposal is a setting for an operator to consider. Its value may come from the token.
type Proposal struct {
	Flag  string `json:"flag"`
	Value string `json:"value"`
	Note  string `json:"note"` // what else the setting would let in or change
}

// usualPermissions let a user see others and be seen.
const usualPermissions = PresenceReadAll | PresenceReadWrite

// groupClaims are where providers have a user's organization, groups or roles.
var groupClaims = []string{"hd", "groups", "groups_direct", "cognito:groups", "urn:zitadel:iam:org:project:roles", "roles"}

// publicHosts are issuers at which anybody can get an account.
var publicHosts = []string{"accounts.google.com", "gitlab.com"}

// propose finds settings for the checks that have failed. It proposes nothing for a token that its issuer has not signed.
func (t *token) propose(findings []Finding) (all []Proposal) {
	failed := func(check Reason) bool {
		return slices.ContainsFunc(findings, func(f Finding) bool { return f.Check == check && !f.OK })
	}
	switch {
	case failed(ReasonFormat) || failed(ReasonAlgorithm) || failed(ReasonSignature):
		return nil
	case failed(ReasonIssuer):
		return t.proposeIssuer()
	case failed(ReasonAudience):
		all = t.proposeAudience()
	}
	needsTenant := failed(ReasonTenant) && t.from.pinned == noTenant && t.from.TenantClaim == "" && !t.claims.has("tid")
	if needsTenant {
		all = append(all, t.setting(t.from, "tenant", hostOf(t.from.url), "Any name will do. Users are stored under it, so it must not change later."))
	}
	all = append(all, t.proposePermissions(failed(ReasonUser))...)
	claim := t.claims.first("sub", "upn", "unique_name")
	if failed(ReasonUser) && t.from.UserClaim == "" && claim != "" && (claim != "sub" || !needsTenant && !t.from.mapped()) {
		all = append(all, t.setting(t.from, "user-claim", claim, "Users are stored under this claim: those stored under another become new users."))
	}
	return all
}

// setting names the issuer where the node has several.
func (t *token) setting(of *issuer, flag, value, note string) Proposal {
	if len(t.trusted.issuers) > 1 {
		value = of.url + "=" + value
	}
	return Proposal{flag, value, note}
}

// proposeIssuer proposes an alias only within one host and tenant: Entra signs for all its tenants with the same keys.
func (t *token) proposeIssuer() []Proposal {
	iss := t.claims.text("iss")
	signed, err := jose.ParseSignedCompact(t.raw, algorithms)
	if err != nil {
		return nil
	}
	for _, url := range slices.Sorted(maps.Keys(t.trusted.issuers)) {
		i := t.trusted.issuers[url]
		if hostOf(url) == hostOf(iss) && tenantOf(url) == tenantOf(iss) && i.keys.verify(t.ctx, signed) == nil {
			return []Proposal{t.setting(i, "issuer-alias", iss, "A key of "+url+" has signed the token. Only if both names mean the same users.")}
		}
	}
	if secure(iss, true) != nil {
		return nil
	}
	return []Proposal{{"issuer", iss, "Only if you know this issuer: the token's signature has not been checked."}}
}

func (t *token) proposeAudience() (all []Proposal) {
	claim := t.audienceClaim()
	if claim == "aud" && !t.claims.has("aud") && t.claims.has("client_id") {
		claim = "client_id"
		all = append(all, t.setting(t.from, "audience-claim", claim, "For an issuer that names no audience. Each client must then be an --audience."))
	}
	named := t.claims.list(claim)
	if len(named) > 0 && !slices.Contains(t.trusted.audiences, named[0]) {
		all = append(all, Proposal{"audience", named[0], "Only if this stands for Rollcall: every service that receives such tokens could use them here."})
	}
	return all
}

func (t *token) proposePermissions(noUser bool) []Proposal {
	c := t.claims
	if prefix := t.scopePrefix(); prefix != "" && t.from.access.scopePrefix == "" && t.scopes() == 0 {
		return []Proposal{t.setting(t.from, "scope-prefix", prefix, "The token's scopes have it before the names of the permissions.")}
	}
	if account, ok := t.likelyServiceAccount(noUser); ok {
		return []Proposal{t.setting(t.from, "service-account", account.String(), "Only if this is a program's account: it could then act for all users.")}
	}
	switch client := c.first(clientClaims...); {
	case t.id.Scopes != 0 || t.id.Application && client == "":
		return nil
	case t.id.Application:
		return t.proposeGrant(PresenceReadAll, client, "Write the permissions that it needs, of "+applicationScopes.String()+".")
	}
	for _, claim := range groupClaims {
		if len(c.values(claim)) > 0 {
			return t.proposeGrant(usualPermissions, claim, "For all who have this value. For every user of the issuer there is --user-permissions.")
		}
	}
	if slices.Contains(publicHosts, hostOf(t.from.url)) {
		return t.proposeGrant(usualPermissions, "sub", "For this user alone, since anybody can get an account at this issuer.")
	}
	return []Proposal{t.setting(t.from, "user-permissions", usualPermissions.String(), "For everybody who can sign in at the issuer. --grant is for a group.")}
}

func (t *token) proposeGrant(permissions Scope, claim, note string) []Proposal {
	values := t.claims.values(claim)
	if len(values) == 0 {
		return nil
	}
	return []Proposal{t.setting(t.from, "grant", permissions.String()+" if "+condition{claim, values[0]}.String(), note)}
}

// scopePrefix returns what one of the token's scopes has before the name of a permission.
func (t *token) scopePrefix() string {
	for _, scope := range t.claims.words(t.scopeClaim()) {
		for _, name := range scopeNames {
			if prefix, ok := strings.CutSuffix(scope, name); ok && prefix != "" {
				return prefix
			}
		}
	}
	return ""
}

// likelyServiceAccount finds the condition for a token that is taken for a user's, though it
// names no user or has permissions that only applications can have, and none that only users can have.
func (t *token) likelyServiceAccount(noUser bool) (condition, bool) {
	if t.id.Application || t.statesUser() || t.isIDToken() || t.hasSession() || t.scopes()&^applicationScopes != 0 {
		return condition{}, false
	}
	claim := "sub"
	if noUser && !t.namesUser() {
		claim = cmp.Or(t.claims.first(clientClaims...), claim)
	} else if (t.scopes()|t.roles())&^delegatedScopes == 0 {
		return condition{}, false
	}
	account := condition{claim, t.claims.id(claim)}
	return account, account.value != ""
}
