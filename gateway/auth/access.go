package auth

import (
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
	ServiceAccounts []string // "CLAIM=VALUE": such a token is an application's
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
}

type grant struct {
	condition
	permissions Scope
}

// condition holds if a claim is the value, or contains it.
type condition struct{ claim, value string }

func (c condition) holds(in claims) bool {
	return slices.Contains(in.values(c.claim), c.value) && !in.unverifiedEmail(c.claim)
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

func (a Access) parse() (parsed access, mistakes []error) {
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
		note("user-permissions", text, err)
		parsed.everyUser |= permissions
	}
	for _, text := range a.Grants {
		g, err := parseGrant(text)
		note("grant", text, err)
		parsed.grants = append(parsed.grants, g)
	}
	for _, text := range a.ServiceAccounts {
		account, err := parseCondition(text)
		note("service-account", text, err)
		parsed.serviceAccounts = append(parsed.serviceAccounts, account)
	}
	return parsed, mistakes
}

var grantSyntax = regexp.MustCompile(`(?is)^(.*?)\s+if\s+(.*)$`)

// parseGrant wants a condition. A list that was split at a comma by mistake must not give its first part to everybody.
func parseGrant(text string) (g grant, err error) {
	parts := grantSyntax.FindStringSubmatch(text)
	if parts == nil {
		return g, errors.New(`write "PERMISSION... if CLAIM=VALUE", with blanks between permissions, as "Presence.Read.All if groups=staff"`)
	}
	if g.permissions, err = parsePermissions(parts[1]); err == nil {
		g.condition, err = parseCondition(parts[2])
	}
	return g, err
}

func parseCondition(text string) (condition, error) {
	claim, value, _ := strings.Cut(text, "=")
	c := condition{strings.TrimSpace(claim), strings.TrimSpace(value)}
	switch {
	case c.claim == "" || c.value == "" || strings.ContainsFunc(c.claim, unicode.IsSpace):
		return c, errors.New("write the condition as CLAIM=VALUE, as groups=staff")
	case strings.ContainsAny(c.claim[:1]+c.value[:1], `"'`):
		return c, errors.New("write the claim and its value without quotation marks")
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
