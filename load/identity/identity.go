package identity

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rollcall/presence"
)

// User identifies a user by the tenant's GUID and the MRI.
type User struct{ Tenant, MRI string }

// Seen returns u's ID as it appears to users of the given tenant. It has a tenant prefix only if the tenants differ.
func (u User) Seen(tenant string) string {
	if tenant == u.Tenant {
		return u.MRI
	}
	return u.Tenant + "/" + u.MRI
}

// People provides the users of a load test and their tokens.
type People interface {
	// Users returns all users, indexed by user number.
	Users() []User
	// Token returns an access token for the user.
	Token(ctx context.Context, user int32) (string, error)
}

// Needs describes the users that a test needs. User n belongs to the tenant Tenant[n].
type Needs struct {
	Seed   uint64
	Tenant []int32
	// Whose asks a node for the user of a supplied token. If it is nil, the claims tid and oid must name the user.
	Whose func(ctx context.Context, token string) (User, error)
}

// ErrFew is returned when there are fewer identities than users.
var ErrFew = errors.New("too few identities")

// generate derives the users' IDs from the seed. Different seeds give different users.
func (n Needs) generate() []User {
	seed := n.Seed*0x9e3779b97f4a7c15 + 0x10ad
	users := make([]User, len(n.Tenant))
	tenants := map[int32]string{} // cached, so that a tenant's users share one string
	for u, t := range n.Tenant {
		if tenants[t] == "" {
			tenants[t] = fmt.Sprintf("%08x-7e57-4000-8000-%012x", uint32(seed>>32), t+1)
		}
		users[u] = User{
			Tenant: tenants[t],
			MRI:    fmt.Sprintf("8:orgid:%08x-%04x-4000-8000-%012x", uint32(seed), uint16(seed>>48), u+1),
		}
	}
	return users
}

// NameOf returns the user named in a token's claims, without verifying the token.
func NameOf(token string) (User, error) {
	u, _, err := claims(token)
	return u, err
}

// payload holds a token's claims. The load tester does not verify them; the node does.
type payload struct {
	Tid, Oid, Iss string
	Aud           any
	Exp           float64
}

func payloadOf(token string) (c payload, err error) {
	part := strings.Split(token, ".")
	if len(part) != 3 {
		return c, errors.New("no token: want three parts with dots between")
	}
	text, err := base64.RawURLEncoding.DecodeString(part[1])
	if err != nil {
		return c, fmt.Errorf("no token: its claims are no base64url: %w", err)
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return c, fmt.Errorf("no token: its claims are no JSON: %w", err)
	}
	return c, nil
}

// Describe returns a token's issuer and audience for error messages. It reveals nothing secret.
func Describe(token string) string {
	c, err := payloadOf(token)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("of the issuer %q for the audience %q", c.Iss, fmt.Sprint(c.Aud))
}

// askAtOnce limits the questions to a node that are in flight.
const askAtOnce = 16

// identify returns the user of each token. A node's settings decide which claims name a user, so it trusts tid and oid only if
// the node agrees for the first such token of that issuer. where names a token in errors.
func (n Needs) identify(ctx context.Context, tokens []cachedToken, where func(i int) string) ([]User, error) {
	users, trusted := make([]User, len(tokens)), map[string]bool{}
	var unknown []int
	for i, t := range tokens {
		u, _, err := claims(t.token)
		if err != nil && n.Whose == nil {
			return nil, fmt.Errorf("%s: %w", where(i), err)
		}
		if _, asked := trusted[t.issuer]; err == nil && !asked {
			trusted[t.issuer] = n.agrees(ctx, t.token, u)
		}
		if err == nil && trusted[t.issuer] {
			users[i] = u
		} else {
			unknown = append(unknown, i)
		}
	}
	asking, ctx := errgroup.WithContext(ctx)
	asking.SetLimit(askAtOnce)
	for _, i := range unknown {
		asking.Go(func() (err error) {
			if users[i], err = n.Whose(ctx, tokens[i].token); err != nil {
				return fmt.Errorf("%s: %w", where(i), err)
			}
			return nil
		})
	}
	return users, asking.Wait()
}

// agrees reports whether no node names another user for the token. If the node does not say, the first login shows it.
func (n Needs) agrees(ctx context.Context, token string, claimed User) bool {
	if n.Whose == nil {
		return true
	}
	u, err := n.Whose(ctx, token)
	return err != nil || u == claimed
}

// claims returns the user and the expiry in a token's claims.
func claims(token string) (u User, ends time.Time, err error) {
	c, err := payloadOf(token)
	if err != nil {
		return u, ends, err
	}
	tenant, err := presence.ParseTenant(c.Tid)
	if err != nil {
		return u, ends, fmt.Errorf("a token whose tid names no tenant: %w", err)
	}
	id, err := presence.OrgUser(tenant, c.Oid)
	if err != nil {
		return u, ends, fmt.Errorf("a token whose oid names no user: %w", err)
	}
	return User{Tenant: tenant.String(), MRI: id.MRI}, time.Unix(int64(c.Exp), 0), nil
}

// Tenants returns the tenants of the users, in the order in which they first occur.
func Tenants(users []User) (all []string) {
	seen := map[string]bool{}
	for _, u := range users {
		if !seen[u.Tenant] {
			seen[u.Tenant] = true
			all = append(all, u.Tenant)
		}
	}
	return all
}
