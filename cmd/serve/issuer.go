package serve

import (
	"cmp"
	"context"
	"fmt"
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

// trust is the verifier's configuration outside development mode. It does no I/O.
func (s *Flags) trust() (auth.Config, error) {
	c := auth.Config{
		Issuers: s.Issuer, Audiences: s.audiences(), Mappings: make(map[string]auth.Mapping),
		KeyFile: filepath.Join(s.Data, "issuer-keys"),
	}
	tenants, errTenant := s.byIssuer("tenant", s.Tenant)
	tenantClaims, errTenantClaim := s.byIssuer("tenant-claim", s.TenantClaim)
	userClaims, errUserClaim := s.byIssuer("user-claim", s.UserClaim)
	if err := cmp.Or(errTenant, errTenantClaim, errUserClaim); err != nil {
		return c, err
	}
	for _, iss := range s.Issuer {
		c.Mappings[iss] = auth.Mapping{Tenant: tenants[iss], TenantClaim: tenantClaims[iss], UserClaim: userClaims[iss]}
	}
	return c, c.Check()
}

// byIssuer reads the values of a flag, [ISSUER=]VALUE. A bare one never holds for several
// issuers: it would give the users of an issuer that is added later the first one's tenant.
func (s *Flags) byIssuer(flag string, typed []string) (map[string]string, error) {
	values := make(map[string]string)
	for _, text := range typed {
		iss, value, named := strings.Cut(text, "=")
		if !named && len(s.Issuer) == 1 {
			iss, value = s.Issuer[0], text
		}
		iss, value = strings.TrimSpace(iss), strings.TrimSpace(value)
		switch {
		case !slices.Contains(s.Issuer, iss):
			return nil, fmt.Errorf("--%s %q: write ISSUER=VALUE, with one of the issuers %q", flag, text, s.Issuer)
		case value == "":
			return nil, fmt.Errorf("--%s %q: the value is empty", flag, text)
		case values[iss] != "":
			return nil, fmt.Errorf("--%s is given twice for %s", flag, iss)
		}
		values[iss] = value
	}
	return values, nil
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
