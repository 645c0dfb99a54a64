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

// Access configures an issuer whose tokens lack Rollcall's permissions or carry them in another form. The strings have
// the syntax of the corresponding flags. Unlike a Mapping, an Access never changes the id of a user.
type Access struct {
	UserPermissions []string // names of permissions that every user has
	Grants          []string // "PERMISSION... if CLAIM=VALUE", perhaps followed by "unless CLAIM"
	ServiceAccounts []string // "CLAIM=VALUE" or "none"; if set, only matching tokens belong to applications
	ScopePrefix     string   // prefix to strip from the token's scopes
	AudienceClaim   string   // the claim that holds the audience; default aud
	Aliases         []string // other values of iss that share this issuer's keys and tenant
}

type access struct {
	everyUser       Scope
	grants          []permissionGrant
	serviceAccounts []condition
	scopePrefix     string
	audienceClaim   string

	namesApplications bool // only tokens that match serviceAccounts belong to applications
}

type permissionGrant struct {
	condition
	permissions Scope
	unless      string // a claim that the token must not have; may be empty
}

// condition is met if the claim equals value or is a list that contains it. For the claim email, a value such as
// @example.com stands for every verified address of that domain.
type condition struct{ claim, value string }

func (c condition) holds(in claims) bool {
	if c.claim == "email" && strings.HasPrefix(c.value, "@") {
		_, domain, _ := strings.Cut(in.text("email"), "@")
		// Unicode's case folding would take the Kelvin sign for a k, and so another domain for this one.
		return in.affirms("email_verified") && len(domain) == len(c.value[1:]) && strings.EqualFold(domain, c.value[1:])
	}
	return slices.Contains(in.values(c.claim), c.value) && !in.unverified(c.claim)
}

func (c condition) String() string { return c.claim + "=" + c.value }

// granted returns the permissions of all grants that match, for users and for applications.
func (a *access) granted(in claims) (all Scope) {
	for _, g := range a.grants {
		if g.holds(in) && (g.unless == "" || !in.has(g.unless)) {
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

var grantSyntax = regexp.MustCompile(`(?is)^(.*?)\s+if\s+(.*?)(?:\s+unless\s+([\w.:/-]+)\s*)?$`)

// parseGrant parses "PERMISSION... if CLAIM=VALUE". The condition is mandatory, so that a grant that was split at a
// comma by mistake does not give its first permissions to everybody.
func parseGrant(text string) (g permissionGrant, err error) {
	parts := grantSyntax.FindStringSubmatch(text)
	if parts == nil {
		return g, errors.New(`write "PERMISSION... if CLAIM=VALUE", with blanks between permissions, as "Presence.Read.All if groups=staff"`)
	}
	g.unless = parts[3]
	var conditionErr error
	g.permissions, err = parsePermissions(parts[1])
	g.condition, conditionErr = parseCondition(parts[2])
	if err != nil && conditionErr != nil {
		return g, fmt.Errorf("%w; %w", err, conditionErr)
	}
	return g, cmp.Or(err, conditionErr)
}

// secondCondition matches a value that contains another CLAIM=VALUE. It does not match an LDAP distinguished name,
// which has no space before its first equals sign and a comma before each further one.
var secondCondition = regexp.MustCompile(`(?i)^[^=]*\s[^=]*=.*[^=]|(\s(and|or|if|unless)\s|&&|\|\|)\s*(not\s+)?[^\s=,]+\s*!?=`)

// parseCondition parses CLAIM=VALUE. It refuses operators such as != or ==, which would otherwise be read as part of
// the claim or the value and never match.
func parseCondition(text string) (condition, error) {
	claim, value, _ := strings.Cut(text, "=")
	c := condition{strings.TrimSpace(claim), strings.TrimSpace(value)}
	switch {
	case c.claim == "email" && strings.HasPrefix(c.value, "*@"):
		return c, fmt.Errorf("write the addresses of a domain without the star, as email=%s", c.value[1:])
	case strings.ContainsAny(c.claim, "!<>~") || strings.HasPrefix(c.value, "=") || c.value == "*" || strings.HasPrefix(c.value, "*@"):
		return c, errors.New("a condition has one equals sign and an exact value, as groups=staff: there is no negation, comparison or pattern")
	case c.claim == "" || c.value == "" || strings.ContainsFunc(c.claim, unicode.IsSpace):
		return c, errors.New("write the condition as CLAIM=VALUE, as groups=staff")
	case strings.ContainsAny(c.claim[:1]+c.value[:1], `"'`):
		return c, errors.New("write the claim and its value without quotation marks")
	case strings.Contains(strings.ToLower(c.value), " unless "): // as a part of the value, it would never match
		return c, errors.New(`only a grant takes "unless", at its end and with the bare name of one claim, as "unless client_id"`)
	case secondCondition.MatchString(c.value):
		return c, errors.New(`write one condition: there is no "and", and for "or" repeat the setting`)
	}
	return c, nil
}

// parsePermissions parses permission names that are separated by spaces or commas, ignoring letter case.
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
	// requestClaims hold values that the client requested.
	requestClaims = []string{"aud", "scope", "scp"}
	// changingClaims have a new value with each token or each sign-in.
	changingClaims = []string{"jti", "uti", "iat", "nbf", "exp", "auth_time", "nonce", "at_hash", "c_hash", "sid", "session_state"}
	// groupClaims are the claims in which providers put a user's organization, groups or roles.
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
