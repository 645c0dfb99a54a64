package front

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"rollcall/actors/endpoint"
	"rollcall/gateway/auth"
	"rollcall/gateway/usage"
	"rollcall/internal/limit"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// TenantHeader names the tenant in which a request acts. A key for all tenants needs it, and any other caller may name
// only its own.
const TenantHeader = "Rollcall-Tenant"

var errNoTenant = messages.ErrBadRequest.With("this key is for all tenants: name one, by its name or GUID, in the header " + TenantHeader)

// Authenticate verifies the request's bearer token and returns the caller's identity, which has a tenant.
func (f *Front) Authenticate(r *http.Request) (*auth.Identity, error) {
	id, err := withTenant(f.AuthenticateAcross(r))
	if err == nil && r.Method == http.MethodPut && !id.Application { // such as a plan, which changes presence without a publish
		f.storeNames(id, id.User, "")
	}
	return id, err
}

// AuthenticateAcross is like Authenticate, but the identity has no tenant if a key for all tenants names none.
func (f *Front) AuthenticateAcross(r *http.Request) (*auth.Identity, error) {
	raw, err := auth.Bearer(r)
	if err != nil {
		f.refuseToken(err)
		return nil, err
	}
	return f.identify(r.Context(), raw, r.Header.Get(TenantHeader))
}

// Identify verifies a token and returns its identity. The detailed reason for a refusal is logged, and is not sent to
// the client.
func (f *Front) Identify(ctx context.Context, raw string) (*auth.Identity, error) {
	return f.IdentifyIn(ctx, raw, "")
}

// IdentifyIn is like Identify, with the value of TenantHeader.
func (f *Front) IdentifyIn(ctx context.Context, raw, tenant string) (*auth.Identity, error) {
	return withTenant(f.identify(ctx, raw, tenant))
}

func withTenant(id *auth.Identity, err error) (*auth.Identity, error) {
	if err == nil && id.InAllTenants() {
		return nil, errNoTenant
	}
	return id, err
}

type despiteSuspension struct{}

// DespiteSuspension marks the context of a request that an application may make while its tenant is suspended.
func DespiteSuspension(ctx context.Context) context.Context {
	return context.WithValue(ctx, despiteSuspension{}, true)
}

func (f *Front) identify(ctx context.Context, raw, tenant string) (*auth.Identity, error) {
	if err := f.Actors.Data.Table.Await(ctx); err != nil { // the node cannot know whether the token is valid
		return nil, err
	}
	id, err := f.Verifier.Verify(ctx, raw)
	if err == nil && tenant != "" {
		if refused := f.enter(&id, tenant); refused != nil {
			return nil, refused
		}
		err = f.Verifier.Revoked(&id) // an operator may have revoked the key in this tenant
	}
	exempt := id.Application && ctx.Value(despiteSuspension{}) != nil
	if err == nil && !exempt {
		err = f.Verifier.Suspended(&id)
	}
	if err != nil {
		f.metrics.tokens.WithLabelValues(Refusal(err).Code).Inc()
		f.refuseToken(err)
		return nil, err
	}
	if id.Remark != "" {
		f.refused.Warn("clients", "a token has no grant", "cause", id.Remark)
	}
	usage.From(ctx).Identify(&id)
	if !id.IsPersonalKey() { // skip personal keys: with one per user, they would fill the set of seen applications
		f.Applications.Add(id.Tenant, id.App)
	}
	f.SignIns.Token(&id, raw)
	if !id.IsKey() && id.Scopes.Has(auth.PresenceReadWrite) { // a token that could make a key or a link keeps those awake
		f.Actors.Data.SignIns.Note(id.User)
	}
	return &id, nil
}

func (f *Front) enter(id *auth.Identity, tenant string) error {
	if !utf8.ValidString(tenant) { // fetch and Python send a header in Latin-1
		tenant, _ = charmap.ISO8859_1.NewDecoder().String(tenant) // every byte is a character
	}
	switch {
	case tenant != "*" && f.Verifier.Enter(id, tenant):
		return nil
	case id.InAllTenants():
		return messages.ErrBadID.With(fmt.Sprintf("%s: %.64q is not the name of one tenant: give its GUID", TenantHeader, tenant))
	}
	return messages.ErrForbidden.With(TenantHeader + " names another tenant than the token's: that takes a key for all tenants")
}

// refuseToken counts a refusal, and warns once a minute for each reason.
func (f *Front) refuseToken(err error) {
	reason := auth.ReasonOf(err)
	f.metrics.tokenRefusals.WithLabelValues(string(reason)).Inc()
	f.Log.Debug("token refused", "reason", err)
	if reason != auth.ReasonMissing {
		f.refused.Warn("clients", "a token was refused: "+string(reason), "error", err)
	}
}

// FollowOwner must be called before a user gets a key or a link, so that it rests once they no longer sign in.
func (f *Front) FollowOwner(ctx context.Context, u presence.UserID) error {
	return f.Actors.Data.SignIns.Follow(ctx, slices.Values([]presence.UserID{u}))
}

// ParseUser parses a user that the caller has named. It accepts a mail address that is in the caller's directory, and any
// other name only if the caller's issuer identifies users by name.
func ParseUser(id *auth.Identity, text string) (presence.UserID, error) {
	u, _, err := id.ParseUser(text)
	return u, err
}

// UserNames maps the users in list that are given by name or address, and the caller, to their names. It returns nil if
// the caller can use neither.
func UserNames(id *auth.Identity, list []string) map[presence.UserID]string {
	if !id.MayName() {
		return nil
	}
	var valid UserList
	for _, text := range parse.List(list...) {
		if u, name, err := id.ParseUser(text); err == nil && name != "" {
			valid.Users = append(valid.Users, u)
			valid.Names = append(valid.Names, name)
		}
	}
	return valid.NamesByUser(id)
}

// AddressedUsers maps the mail addresses in list that the directory has resolved to the ids of their users. Unlike the id of
// a name, a client cannot compute these.
func AddressedUsers(id *auth.Identity, list []string) (ids map[string]string) {
	for _, text := range list {
		if !strings.Contains(text, "@") {
			continue
		}
		if u, address, ok := id.FindUser(text); ok {
			if ids == nil {
				ids = map[string]string{}
			}
			ids[address] = u.MRI
		}
	}
	return ids
}

// Require returns ErrForbidden unless id has at least one of the scopes.
func Require(id *auth.Identity, any auth.Scope) error {
	if id.Scopes.Any(any) {
		return nil
	}
	return messages.ErrForbidden.With(id.Missing(any))
}

// Viewer returns the user id under which id reads presence. For an application this is an id in its tenant that no user
// can have.
func Viewer(id *auth.Identity) presence.UserID {
	if !id.Application {
		return id.User
	}
	mri, err := presence.AppMRI(id.App)
	if err != nil {
		mri = "28:application"
	}
	return presence.UserID{Tenant: id.Tenant, MRI: mri}
}

// Name formats u for a caller in the tenant home: the MRI alone if u is in that tenant, otherwise with the tenant as a
// prefix.
func Name(u presence.UserID, home presence.TenantID) string {
	if u.Tenant == home {
		return u.MRI
	}
	return u.String()
}

// EndpointID normalizes an endpoint id from a client and validates it with CheckEndpoint.
func EndpointID(text string) (string, error) {
	id := presence.PlainID(text)
	return id, CheckEndpoint(id)
}

// CheckEndpoint returns an error unless id consists of 1 to 64 characters from A-Z a-z 0-9 . _ : -
func CheckEndpoint(id string) error {
	ok := id != "" && len(id) <= 64
	for i := 0; ok && i < len(id); i++ {
		c := id[i]
		ok = c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			c == '.' || c == '_' || c == ':' || c == '-'
	}
	if !ok {
		return messages.ErrBadID.With("endpoint must be 1 to 64 of A-Z a-z 0-9 . _ : -")
	}
	return nil
}

// EndpointOwner returns the user id that owns the endpoints of id. Applications whose ids are not valid in an MRI share
// one Viewer, so it appends a hash of the id to keep their watch lists and connections apart.
func EndpointOwner(id *auth.Identity) presence.UserID {
	owner := Viewer(id)
	if !id.Application {
		return owner
	}
	if _, err := presence.AppMRI(id.App); err != nil {
		owner.MRI += fmt.Sprintf(".%x", sha256.Sum256([]byte(id.App)))
	}
	return owner
}

// evictionRate limits how fast a user can replace endpoints, because each endpoint may leave a watch list on disk for a
// day.
var evictionRate = limit.Rate{Count: 1, Per: time.Second, Burst: 300}

// Attach connects a client to its endpoint. If the user already has the maximum number of endpoints, it evicts one that
// has no connection.
func (f *Front) Attach(ctx context.Context, a endpoint.Attach) (*endpoint.Link, error) {
	for {
		link, err := f.Actors.Attach(ctx, a)
		if !errors.Is(err, messages.ErrEndpoints) {
			return link, err
		}
		if ok, wait := f.takeEviction(a.Key.User); !ok {
			return nil, messages.ErrEndpoints.With("the user creates endpoints too fast: wait, or reuse an endpoint id").After(wait)
		}
		if !f.Actors.Evict(ctx, a.Key.User) {
			return nil, err
		}
	}
}

func (f *Front) takeEviction(u presence.UserID) (ok bool, wait time.Duration) {
	now := f.Now()
	f.callers.with(u, now, func(c *caller) { ok, wait = c.evictions.Take(now, evictionRate) })
	return ok, wait
}
