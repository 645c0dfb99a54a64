package commands

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rollcall/client"
	"rollcall/internal/pause"
	"rollcall/load/identity"
	"rollcall/load/run"
	"rollcall/load/scenario"
	"rollcall/load/target"
	"rollcall/messages"
	"rollcall/presence"
)

// This file makes sure that the people of a test may see whom they watch at running nodes. Otherwise every change that a node
// rightly withholds would count as lost.

// openSight lets the people see their contacts if the tenants are the test's own, and otherwise checks that they do.
func (o *Options) openSight(ctx context.Context, c run.Config) error {
	switch source := c.Identity.(type) {
	case *identity.Command:
		return checkSight(ctx, c)
	case *identity.Issuer:
		if o.worker == nil { // otherwise the coordinator has done it
			return o.federate(ctx, c.People, source)
		}
	}
	return nil
}

// crossesTenants reports whether people may watch somebody of another tenant.
func crossesTenants(c scenario.PeopleConfig) bool {
	return c.Tenants > 1 && (c.Foreign > 0 || c.Hot.Users > 0)
}

// partnersOf returns, for each tenant that has any, the other tenants whose people it watches or is watched by.
func partnersOf(people *scenario.People, users []identity.User) map[string][]string {
	partners, known := map[string][]string{}, map[[2]int32]bool{}
	for u, list := range people.Watches {
		for _, w := range list {
			a, b := people.Tenant[u], people.Tenant[w]
			if pair := [2]int32{min(a, b), max(a, b)}; a != b && !known[pair] {
				known[pair] = true
				partners[users[u].Tenant] = append(partners[users[u].Tenant], users[w].Tenant)
				partners[users[w].Tenant] = append(partners[users[w].Tenant], users[u].Tenant)
			}
		}
	}
	for _, list := range partners {
		slices.Sort(list)
	}
	return partners
}

// mostPartners is the longest allow list that the load tester writes. It fits into the URL of a request. A tenant with more
// partners is opened to all.
const mostPartners = 200

// federate lets the tenants of a test issuer see their partners. They are the test's own, unlike those of other tokens.
func (r *Remote) federate(ctx context.Context, people *scenario.People, issuer *identity.Issuer) error {
	partners := partnersOf(people, issuer.Users())
	tenants := slices.Sorted(maps.Keys(partners))
	err := target.ErrRole
	if len(r.Admin) > 0 {
		err = target.SetPolicies(ctx, r.Admin[0], tenants, func(tenant string) string {
			if len(partners[tenant]) > mostPartners {
				return "federation=open tenants="
			}
			return "federation=allowList tenants=" + strings.Join(partners[tenant], ",")
		})
	}
	if errors.Is(err, target.ErrRole) {
		// Each tenant sets its own policy, and each node takes ten such requests a second.
		setting, ctx := errgroup.WithContext(ctx)
		setting.SetLimit(len(r.Target))
		for i, tenant := range tenants {
			setting.Go(func() error { return allow(ctx, r.Target[i%len(r.Target)], issuer, tenant, partners[tenant]) })
		}
		err = setting.Wait()
	}
	if err != nil {
		return fmt.Errorf("let the test's tenants see each other: %w", err)
	}
	return nil
}

// allow lets a tenant and its partners see each other. It keeps a policy that is open, or that another part has set.
func allow(ctx context.Context, server string, issuer *identity.Issuer, tenant string, partners []string) error {
	token, err := issuer.Administrator(tenant)
	if err != nil {
		return err
	}
	api, err := client.NewAPI(client.Config{Server: server, Token: client.StaticToken(token)})
	if err != nil {
		return err
	}
	current, err := api.Policy(ctx, tenant)
	if err != nil {
		return err
	}
	if current.Federation == presence.Open || current.Federation == presence.AllowList && slices.Equal(current.Tenants, partners) {
		return nil
	}
	_, err = api.UpdatePolicy(ctx, tenant, func(p *client.Policy) {
		p.Federation, p.Tenants = presence.AllowList, partners
		if len(partners) > mostPartners {
			p.Federation, p.Tenants = presence.Open, nil
		}
	})
	return err
}

// readsAtOnce limits the requests in flight with which a test is prepared.
const readsAtOnce = 16

// checkSight returns an error if supplied tokens do not see their contacts. For each tenant it tries a watch within it, one
// that leaves it and one that enters it.
func checkSight(ctx context.Context, c run.Config) error {
	type way struct{ from, to int32 }
	const anywhere = -1
	tried := map[way]bool{}
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(readsAtOnce)
	for u, list := range c.People.Watches {
		for _, w := range list {
			from, to := c.People.Tenant[u], c.People.Tenant[w]
			out, in := way{from, anywhere}, way{anywhere, to}
			if from == to {
				out, in = way{from, to}, way{from, to}
			}
			if int32(u) != w && (!tried[out] || !tried[in]) {
				tried[out], tried[in] = true, true
				reading.Go(func() error { return sees(ctx, c, int32(u), w) })
			}
		}
	}
	return reading.Wait()
}

// sightTries is how often a user may be unknown before that counts. It also happens while the user's node does not answer.
const sightTries = 3

func sees(ctx context.Context, c run.Config, viewer, watched int32) error {
	token, err := c.Identity.Token(ctx, viewer)
	if err != nil {
		return err
	}
	api, err := client.NewAPI(client.Config{Server: c.Targets[0].URL, Token: client.StaticToken(token)})
	if err != nil {
		return err
	}
	a, b := c.Identity.Users()[viewer], c.Identity.Users()[watched]
	for try := 1; ; try++ {
		got, err := api.Read(ctx, b.Seen(a.Tenant))
		if err == nil && len(got) == 1 && got[0].Availability != presence.PresenceUnknown {
			return nil
		}
		if err != nil && !errors.Is(err, messages.ErrForbidden) {
			// A proxy may pass nothing but sockets. The test shows any other failure.
			return nil
		}
		if try == sightTries || pause.For(ctx, time.Second/2) != nil {
			break
		}
	}
	advice := `Its token needs Presence.Read.All, or the grant "sees": {"users": "*"}, and the tenant's policy must not have optIn.`
	if a.Tenant != b.Tenant {
		advice = "Contacts in other tenants need Presence.Read.All instead of a grant, and policies that let the tenants see each other. " +
			"The load tester does not change those of your tenants. Or leave out population.foreign and population.hot."
	}
	return fmt.Errorf("the user %s of tenant %s may not see %s, whom it is to watch\n  %s", a.MRI, a.Tenant, b.Seen(a.Tenant), advice)
}
