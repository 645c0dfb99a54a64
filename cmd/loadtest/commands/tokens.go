package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/run"
)

// identities returns the users and their tokens for a test of running nodes, from the source that the flags select.
func (o *Options) identities(ctx context.Context, p *prepared) (identity.People, error) {
	needs := o.needs(p)
	by := &http.Client{Timeout: askTime, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: readsAtOnce}}
	defer by.CloseIdleConnections()
	needs.Whose = func(ctx context.Context, token string) (identity.User, error) {
		return run.Whose(ctx, by, p.config.Targets[0], token)
	}
	switch {
	case o.TokenFile != "" && o.TokenURL != "", o.TokenFile+o.TokenURL != "" && o.TokenCommand+o.Issuer != "":
		return nil, errors.New("--issuer, --token-command, --token-file and --token-url are four sources of tokens: give one")
	case o.TokenCommand != "":
		return p.adopt(identity.RunCommand(ctx, o.TokenCommand, needs))
	case o.TokenFile != "":
		return p.adopt(identity.ReadFile(ctx, o.TokenFile, needs))
	case o.TokenURL != "":
		return p.adopt(identity.Clients{TokenURL: o.TokenURL, File: o.Clients, Scopes: o.Scope, Audience: o.Audience}.Fetch(ctx, needs))
	case o.Issuer != "":
		if o.issuerKey == nil {
			var err error
			if o.issuerKey, err = identity.LoadKey(o.IssuerKey, false); err != nil {
				return nil, err
			}
		}
		issuer := identity.NewIssuer(o.Issuer, o.issuerKey, needs)
		issuer.Life, issuer.Audience = p.config.Scenario.Connect.Token, cmp.Or(o.Audience, identity.Audience)
		return issuer, nil
	}
	return identity.NewDev(ctx, o.Target[0], needs)
}

// adopt makes the tenants of supplied tokens those of the population. It returns an error if one expires before the test ends.
func (p *prepared) adopt(c *identity.Command, err error) (identity.People, error) {
	if err != nil {
		return nil, err
	}
	s := p.config.Scenario
	if begins := measure.Later(time.Now().Add(s.Connect.Over), p.config.StartAt); c.Ends().Before(begins.Add(s.Duration + s.LongestSettle())) {
		return nil, fmt.Errorf("a token ends at %s, before the test does: it needs tokens that live longer", c.Ends().Format(time.DateTime))
	}
	p.config.People = p.config.People.InTenants(c.Group(p.config.People.Config.Users))
	return c, nil
}

// tryLogin logs one user in at each node, so that a wrong setting causes one refusal instead of thousands.
func (p *prepared) tryLogin(ctx context.Context) error {
	user := p.config.People.Devices[0].User
	token, err := p.config.Identity.Token(ctx, user)
	if err != nil {
		return err
	}
	for _, to := range p.config.Targets {
		name, err := run.TryLogin(ctx, to, token)
		if err != nil {
			return err
		}
		if want := p.config.Identity.Users()[user].MRI; name != want {
			return fmt.Errorf("%s takes the token of %s for that of %q, so nobody would see whom they watch: "+
				"for this issuer the node must read the user from the claim oid", to.URL, want, name)
		}
	}
	return nil
}
