package front

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/usage"
	"rollcall/internal/parse"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// Authenticate says who makes a request.
func (f *Front) Authenticate(r *http.Request) (*auth.Identity, error) {
	raw, err := auth.Bearer(r)
	if err != nil {
		f.refuseToken(err)
		return nil, err
	}
	return f.Identify(r.Context(), raw)
}

// Identify says whose a token is. A refusal is logged with its reason, which
// the caller is not told.
func (f *Front) Identify(ctx context.Context, raw string) (*auth.Identity, error) {
	id, err := f.Verifier.Verify(ctx, raw)
	if err != nil {
		f.metrics.tokens.WithLabelValues(Refusal(err).Code).Inc()
		f.refuseToken(err)
		return nil, err
	}
	usage.From(ctx).Identify(&id)
	f.Applications.Add(id.Tenant, id.App)
	return &id, nil
}

// refuseToken counts a refusal, and warns once a minute for each reason.
func (f *Front) refuseToken(err error) {
	reason := auth.ReasonOf(err)
	f.tokenRefusals.WithLabelValues(string(reason)).Inc()
	f.Log.Debug("token refused", "reason", err)
	if reason != auth.ReasonMissing {
		f.refused.Warn("clients", "a token was refused: "+string(reason), "error", err)
	}
}

// ParseUser reads one user that a caller names. Where the caller's issuer has no
// names for users, what is no id is a mistake.
func ParseUser(id *auth.Identity, text string) (presence.UserID, error) {
	u, _, err := parse.User(text, id.Tenant, id.ByName)
	return u, err
}

// UserNames are the names in a list of users, and the caller's own.
func UserNames(id *auth.Identity, list []string) map[presence.UserID]string {
	if !id.ByName {
		return nil
	}
	names := make(map[presence.UserID]string)
	if id.UserName != "" {
		names[id.User] = id.UserName
	}
	for _, text := range parse.List(list...) {
		if u, name, err := parse.User(text, id.Tenant, true); err == nil && name != "" {
			names[u] = name
		}
	}
	return names
}

// Require refuses with ErrForbidden an identity that has none of the scopes.
func Require(id *auth.Identity, any auth.Scope) error {
	if id.Scopes.Any(any) {
		return nil
	}
	return messages.ErrForbidden.With(id.Missing(any))
}

// Viewer is who reads on behalf of an identity. An application reads as itself:
// a name of its tenant that no user has.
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

// Name is how a caller of tenant home calls a user: by MRI at home, with the
// tenant elsewhere.
func Name(u presence.UserID, home presence.TenantID) string {
	if u.Tenant == home {
		return u.MRI
	}
	return u.String()
}

// EndpointID reads the id of an endpoint that a client names, as CheckEndpoint
// allows it.
func EndpointID(text string) (string, error) {
	id := presence.PlainID(text)
	return id, CheckEndpoint(id)
}

// CheckEndpoint allows the ids that clients may choose for their endpoints: 1
// to 64 of A-Z a-z 0-9 . _ : -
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

// EndpointOwner is whose endpoints an identity uses. Applications with ids that cannot be in a
// name have one Viewer, but must not get each other's lists and connections.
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

// evictionRate is bounded because each endpoint may leave a list on the disk for a day.
var evictionRate = limit.Rate{Count: 1, Per: time.Second, Burst: 300}

// Attach connects a client to its endpoint. Where the user has as many endpoints as allowed, a
// new one takes the place of one without a connection.
func (f *Front) Attach(ctx context.Context, a actors.Attach) (*actors.Link, error) {
	for {
		link, err := f.Actors.Attach(ctx, a)
		if !errors.Is(err, messages.ErrEndpoints) {
			return link, err
		}
		if ok, wait := f.takeEviction(a.Key.User); !ok {
			return nil, messages.ErrEndpoints.With("the user makes new endpoints too fast: wait, or use an endpoint id again").After(wait)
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
