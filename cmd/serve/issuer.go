package serve

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rollcall/gateway"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/web"
)

// IssuerFlags say how the tokens of the issuers are read.
type IssuerFlags struct {
	Audiences   []string `name:"audience" sep:"none" help:"Audience that tokens must be for; required with --issuer. Repeatable."`
	Tenant      []string `placeholder:"[ISSUER=]NAME" help:"The one tenant of an issuer whose tokens name none: a GUID or a name. Users are stored under it. With several issuers, ISSUER= says which."`
	TenantClaim []string `name:"tenant-claim" placeholder:"[ISSUER=]CLAIM" help:"Claim that names the tenant. Default: tid."`
	UserClaim   []string `name:"user-claim" placeholder:"[ISSUER=]CLAIM" help:"Claim that names the user. Default: oid; with --tenant or --tenant-claim, sub where that is missing."`

	UserPermissions []string `name:"user-permissions" sep:"none" placeholder:"[ISSUER=]PERMISSIONS" help:"Permissions of everybody who can sign in at an issuer, whatever scopes the token has. ID tokens are then accepted too."`
	Grant           []string `sep:"none" placeholder:"[ISSUER=]RULE" help:"Permissions of the users or applications with a group, a role or another claim, as 'Presence.Read.All Presence.ReadWrite if groups=staff'. Repeatable."`
	ServiceAccount  []string `name:"service-account" sep:"none" placeholder:"[ISSUER=]CLAIM=VALUE" help:"Tokens with this claim are an application's, and no other tokens of the issuer are. 'none' for an issuer without applications. Repeatable."`
	ScopePrefix     []string `name:"scope-prefix" placeholder:"[ISSUER=]PREFIX" help:"Text that an issuer's scopes have before the names of the permissions, as rollcall/."`
	AudienceClaim   []string `name:"audience-claim" placeholder:"[ISSUER=]CLAIM" help:"Claim that must hold an --audience. Default: aud."`
	IssuerAlias     []string `name:"issuer-alias" placeholder:"[ISSUER=]NAME" help:"Another value of iss in an issuer's tokens. Repeatable."`
}

// audiences takes a value with commas as a list, and as it is: an audience may have some.
func (s *Flags) audiences() (all []string) {
	for _, typed := range append([]string{s.Audience}, s.Audiences...) {
		for _, a := range append(strings.Split(typed, ","), typed) {
			if a = strings.TrimSpace(a); a != "" && !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// trust is the verifier's configuration outside development mode. It does no I/O, and its error joins every mistake.
func (s *Flags) trust() (auth.Config, error) {
	c := auth.Config{
		Issuers: s.Issuer, Audiences: s.audiences(), Mappings: make(map[string]auth.Mapping), Access: make(map[string]auth.Access),
		KeyFile: filepath.Join(s.Data, "issuer-keys"),
	}
	r := issuerValues{issuers: s.Issuer}
	tenants, tenantClaims, userClaims := r.one("tenant", s.Tenant), r.one("tenant-claim", s.TenantClaim), r.one("user-claim", s.UserClaim)
	prefixes, audienceClaims := r.one("scope-prefix", s.ScopePrefix), r.one("audience-claim", s.AudienceClaim)
	permissions, aliases := r.many("user-permissions", s.UserPermissions, permissionList), r.many("issuer-alias", s.IssuerAlias, plainValue)
	grants, accounts := r.many("grant", s.Grant, withCondition), r.many("service-account", s.ServiceAccount, withCondition)
	owners := s.Issuer
	if len(r.mistakes) > 0 {
		owners = append(slices.Clone(owners), noIssuer)
	}
	for _, iss := range owners {
		c.Mappings[iss] = auth.Mapping{Tenant: tenants[iss], TenantClaim: tenantClaims[iss], UserClaim: userClaims[iss]}
		c.Access[iss] = auth.Access{
			UserPermissions: permissions[iss], Grants: grants[iss], ServiceAccounts: accounts[iss],
			ScopePrefix: prefixes[iss], AudienceClaim: audienceClaims[iss], Aliases: aliases[iss],
		}
	}
	return c, errors.Join(append(r.mistakes, c.Check())...)
}

// issuerValues reads the values of flags that are written [ISSUER=]VALUE. A bare value never holds for several
// issuers: it would give the users of an issuer that is added later the first one's tenant or permissions.
type issuerValues struct {
	issuers  []string
	mistakes []error
}

// noIssuer has the values whose issuer is missing or unknown, so that their other mistakes are found too.
const noIssuer = ""

// valueForm says whether a VALUE has an equals sign of its own.
type valueForm int

const (
	plainValue     valueForm = iota
	permissionList           // only by mistake
	withCondition
)

func (r *issuerValues) one(flag string, typed []string) map[string]string {
	values := make(map[string]string)
	all := r.many(flag, typed, plainValue)
	for _, iss := range slices.Sorted(maps.Keys(all)) {
		if values[iss] = all[iss][0]; len(all[iss]) > 1 && iss != noIssuer {
			r.mistakes = append(r.mistakes, fmt.Errorf("--%s is given twice for %s", flag, iss))
		}
	}
	return values
}

func (r *issuerValues) many(flag string, typed []string, form valueForm) map[string][]string {
	values := make(map[string][]string)
	for _, text := range typed {
		switch iss, value := r.split(text, form); {
		case !slices.Contains(r.issuers, iss):
			r.mistakes = append(r.mistakes, fmt.Errorf("--%s %q: write ISSUER=VALUE, with one of the issuers %q", flag, text, r.issuers))
			if value != "" {
				values[noIssuer] = append(values[noIssuer], value)
			}
		case value == "":
			r.mistakes = append(r.mistakes, fmt.Errorf("--%s %q: the value is empty", flag, text))
		case !slices.Contains(values[iss], value):
			values[iss] = append(values[iss], value)
		}
	}
	return values
}

// split takes a URL before a whole condition for an issuer, so that a misspelled issuer is not read as a claim.
func (r *issuerValues) split(text string, form valueForm) (iss, value string) {
	iss, value, named := strings.Cut(text, "=")
	iss = strings.TrimSpace(iss)
	if named && form != plainValue && !slices.Contains(r.issuers, iss) {
		named = strings.HasPrefix(iss, "http") && (form == permissionList || strings.Contains(value, "=") || strings.EqualFold(value, "none"))
	}
	if !named {
		iss, value = noIssuer, text
		if len(r.issuers) == 1 {
			iss = r.issuers[0]
		}
	}
	return iss, strings.TrimSpace(value)
}

// publicIssuers give an account to anybody.
var publicIssuers = []string{"https://accounts.google.com", "https://gitlab.com"}

// issuerWarnings names the issuers through which anybody would get permissions, and those that have lost their GUIDs of tenants.
func (s *Flags) issuerWarnings() (warnings []string) {
	c, _ := s.trust() // Verify has the error
	for _, iss := range publicIssuers {
		if len(c.Access[iss].UserPermissions) > 0 && c.Mappings[iss].TenantClaim == "" {
			warnings = append(warnings, "anybody can get an account at "+iss+", and then has --user-permissions: use --grant with a condition")
		}
	}
	for _, scheme := range s.schemes().Contested() {
		warnings = append(warnings, fmt.Sprintf("tokens of %s are refused if their claim %q holds a GUID, because another issuer could name "+
			"the same tenant: unless it holds names, give the other issuers a --tenant", scheme.Issuer, scheme.TenantClaim))
	}
	return warnings
}

// tokens sets who is believed: the operator's issuers, or in development mode
// one of the node's own.
func (s *Flags) tokens(ctx context.Context, dev bool, c *gateway.Config) (err error) {
	if !dev {
		trust, err := s.trust()
		if err != nil {
			return err
		}
		c.Verifier, err = auth.New(ctx, trust)
		return err
	}
	c.Page = web.Handler()
	d := devissuer.Config{KeyFile: s.DevKey, URL: c.Base + "/dev", Audience: gateway.Audience}
	if d.KeyFile == "" {
		// Beside the store, which owns its directory.
		d.KeyFile = filepath.Clean(s.Data) + ".dev-key"
	}
	if c.Cluster != nil { // whose nodes accept each other's tokens
		d.Name = "urn:rollcall:development:" + c.Cluster.Name
		if s.DevKey == "" {
			d.KeyFile = filepath.Join(filepath.Dir(filepath.Clean(s.Data)), c.Cluster.Name+".dev-key")
		}
	}
	if err := os.MkdirAll(filepath.Dir(d.KeyFile), 0o700); err != nil {
		return fmt.Errorf("development key: %w", err)
	}
	c.Issuer, err = devissuer.New(d)
	return err
}
