package auth

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Access adapts an issuer whose tokens lack the permissions, or have them in another form. The texts
// are written as the values of the flags. Unlike a Mapping, it never changes the id of a user.
type Access struct {
	UserPermissions []string // names of permissions that every user has
	Grants          []string // "PERMISSION... if CLAIM=VALUE"
	ServiceAccounts []string // "CLAIM=VALUE", or "none": only such tokens are applications'
	ScopePrefix     string   // is removed from scopes
	AudienceClaim   string   // empty: aud
	Aliases         []string // other values of iss, for the same keys and tenant
}

// access is a parsed Access.
type access struct {
	everyUser       Scope
	grants          []grant
	serviceAccounts []condition
	scopePrefix     string
	audienceClaim   string

	namesApplications bool // no token but those of serviceAccounts is an application's
}

type grant struct {
	condition
	permissions Scope
}

// condition holds if a claim is the value, or contains it.
type condition struct{ claim, value string }

func (c condition) holds(in claims) bool {
	return slices.Contains(in.values(c.claim), c.value) && !in.unverified(c.claim)
}

func (c condition) String() string { return c.claim + "=" + c.value }

// granted returns the permissions of all grants that match, for users and for applications.
func (a *access) granted(in claims) (all Scope) {
	for _, g := range a.grants {
		if g.holds(in) {
			all |= g.permissions
		}
	}
	return all
}

func (a Access) parse(m Mapping) (parsed access, mistakes []error) {
	note := func(flag, text string, err error) {
		if err != nil {
			mistakes = append(mistakes, fmt.Errorf("--%s %q: %w", flag, text, err))
		}
	}
	parsed.scopePrefix, parsed.audienceClaim = a.ScopePrefix, a.AudienceClaim
	for _, text := range a.UserPermissions {
		permissions, err := parsePermissions(text)
		if wide := permissions &^ delegatedScopes; wide != 0 {
			err = fmt.Errorf("only applications can have %s; users can have %s", wide, delegatedScopes)
		}
		if grantSyntax.MatchString(text) {
			err = errors.New("it takes no condition: write this value under --grant")
		}
		note("user-permissions", text, err)
		parsed.everyUser |= permissions
	}
	for _, text := range a.Grants {
		g, err := parseGrant(text)
		note("grant", text, err)
		parsed.grants = append(parsed.grants, g)
	}
	parsed.namesApplications = len(a.ServiceAccounts) > 0
	for _, text := range a.ServiceAccounts {
		if strings.EqualFold(text, "none") && len(a.ServiceAccounts) == 1 {
			break
		}
		account, err := parseCondition(text)
		if err == nil {
			err = m.checkAccountClaim(account.claim)
		}
		note("service-account", text, err)
		parsed.serviceAccounts = append(parsed.serviceAccounts, account)
	}
	note("audience-claim", a.AudienceClaim, checkAudienceClaim(a.AudienceClaim))
	note("tenant-claim", m.TenantClaim, checkTenantClaim(m.TenantClaim))
	note("user-claim", m.UserClaim, m.checkUserClaim())
	return parsed, mistakes
}

var grantSyntax = regexp.MustCompile(`(?is)^(.*?)\s+if\s+(.*)$`)

// parseGrant wants a condition. A list that was split at a comma by mistake must not give its first part to everybody.
func parseGrant(text string) (g grant, err error) {
	parts := grantSyntax.FindStringSubmatch(text)
	if parts == nil {
		return g, errors.New(`write "PERMISSION... if CLAIM=VALUE", with blanks between permissions, as "Presence.Read.All if groups=staff"`)
	}
	var conditionErr error
	g.permissions, err = parsePermissions(parts[1])
	g.condition, conditionErr = parseCondition(parts[2])
	if err != nil && conditionErr != nil {
		return g, fmt.Errorf("%w; %w", err, conditionErr)
	}
	return g, cmp.Or(err, conditionErr)
}

// secondCondition finds another CLAIM=VALUE in a value. A distinguished name has equals signs too, but
// no blank before its first, and a comma before the others.
var secondCondition = regexp.MustCompile(`(?i)^[^=]*\s[^=]*=.*[^=]|(\s(and|or|if|unless)\s|&&|\|\|)\s*(not\s+)?[^\s=,]+\s*!?=`)

// parseCondition refuses the operators of other languages: read as a part of the claim or the value, they would never match.
func parseCondition(text string) (condition, error) {
	claim, value, _ := strings.Cut(text, "=")
	c := condition{strings.TrimSpace(claim), strings.TrimSpace(value)}
	switch {
	case strings.ContainsAny(c.claim, "!<>~") || strings.HasPrefix(c.value, "=") || c.value == "*" || strings.HasPrefix(c.value, "*@"):
		return c, errors.New("a condition has one equals sign and an exact value, as groups=staff: there is no negation, comparison or pattern")
	case c.claim == "" || c.value == "" || strings.ContainsFunc(c.claim, unicode.IsSpace):
		return c, errors.New("write the condition as CLAIM=VALUE, as groups=staff")
	case strings.ContainsAny(c.claim[:1]+c.value[:1], `"'`):
		return c, errors.New("write the claim and its value without quotation marks")
	case secondCondition.MatchString(c.value):
		return c, errors.New(`write one condition: there is no "and", and for "or" repeat the setting`)
	}
	return c, nil
}

// parsePermissions reads names as an operator types them: in any case, with blanks or commas between them.
func parsePermissions(text string) (all Scope, err error) {
	for _, name := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		i := slices.IndexFunc(scopeNames[:], func(known string) bool { return strings.EqualFold(known, name) })
		if i < 0 {
			return 0, fmt.Errorf("%q is no permission, want some of %s", name, delegatedScopes|applicationScopes)
		}
		all |= 1 << i
	}
	if all == 0 {
		return 0, errors.New("it names no permission")
	}
	return all, nil
}

// The kinds of well-known claims. A setting that names a claim of the wrong kind is refused.
var (
	// issuerClaims are the same for many people, whichever client they use.
	issuerClaims = []string{"iss", "tid", "hd", "org_id", "idp", "typ", "ver", "token_use", "acr", "amr", "email_verified"}
	// requestClaims hold what a client has asked for.
	requestClaims = []string{"aud", "scope", "scp"}
	// changingClaims have a new value with each token or each sign-in.
	changingClaims = []string{"jti", "uti", "iat", "nbf", "exp", "auth_time", "nonce", "at_hash", "c_hash", "sid", "session_state"}
	// groupClaims are where providers have a user's organization, groups or roles.
	groupClaims = []string{"hd", "groups", "groups_direct", "cognito:groups", "urn:zitadel:iam:org:project:roles", "roles"}
)

func (m Mapping) checkUserClaim() error {
	switch claim := m.UserClaim; {
	case claim == "":
	case slices.Contains(changingClaims, claim):
		return errors.New("this claim changes, so a person would be a new user at each sign-in: name one that identifies a person, such as sub")
	case claim == m.TenantClaim || slices.Contains(slices.Concat(issuerClaims, requestClaims, clientClaims, groupClaims), claim):
		return errors.New("people share this claim, so they would all be one user: name one that identifies a person, such as sub")
	}
	return nil
}

func checkTenantClaim(claim string) error {
	if slices.Contains(changingClaims, claim) {
		return errors.New("this claim changes, so each sign-in would be in a new tenant: name one that identifies an organization")
	}
	return nil
}

func checkAudienceClaim(claim string) error {
	if slices.Contains(issuerClaims, claim) || slices.Contains(changingClaims, claim) {
		return errors.New("this claim does not say which service a token is for: name one that does, such as client_id")
	}
	return nil
}

func (m Mapping) checkAccountClaim(claim string) error {
	if claim == m.TenantClaim || slices.Contains(issuerClaims, claim) || slices.Contains(changingClaims, claim) {
		return errors.New("people's tokens have this claim too, and would act for all users: name the account by client_id or sub")
	}
	return nil
}
