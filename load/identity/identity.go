package identity

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"rollcall/presence"
)

// User is a user's names: the tenant's GUID, and the MRI.
type User struct{ Tenant, MRI string }

// Seen is what a user of a tenant calls this one, and what a node calls them to
// that user.
func (u User) Seen(tenant string) string {
	if tenant == u.Tenant {
		return u.MRI
	}
	return u.Tenant + "/" + u.MRI
}

// People are the users of a load test, by number.
type People interface {
	// Users are all of them.
	Users() []User
	// Token is a token of a user that is valid for some time yet.
	Token(ctx context.Context, user int32) (string, error)
}

// Needs is what a population wants: so many users, the n-th in tenant[n].
type Needs struct {
	Seed   uint64
	Tenant []int32
	// Whose asks a node for the MRI of a supplied token without tid and oid; nil: such a token is an error.
	Whose func(ctx context.Context, token string) (string, error)
}

// ErrFew says that there are fewer identities than users.
var ErrFew = errors.New("too few identities")

// generate makes users up: the same for the same seed, others for another.
func (n Needs) generate() []User {
	seed := n.Seed*0x9e3779b97f4a7c15 + 0x10ad
	users := make([]User, len(n.Tenant))
	tenants := map[int32]string{} // their users share the text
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

// NameOf is whose a token is, by its claims, which are not checked.
func NameOf(token string) (User, error) {
	u, _, err := claims(token)
	return u, err
}

// payload is a token's claims. They are read without a check: it is the node that must
// believe them.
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

// Describe names a token's issuer and audience, and nothing secret.
func Describe(token string) string {
	c, err := payloadOf(token)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("of the issuer %q for the audience %q", c.Iss, fmt.Sprint(c.Aud))
}

// identify is claims, or the node's word where those name nobody. Such users count as of one tenant.
func (n Needs) identify(ctx context.Context, token string) (u User, ends time.Time, err error) {
	if u, ends, err = claims(token); err == nil || n.Whose == nil {
		return u, ends, err
	}
	c, err := payloadOf(token)
	if err == nil {
		u.MRI, err = n.Whose(ctx, token)
	}
	return u, time.Unix(int64(c.Exp), 0), err
}

// claims tells whose a token is, and when it ends.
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
