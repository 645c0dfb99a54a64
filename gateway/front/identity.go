package front

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/gateway/auth"
	"rollcall/gateway/usage"
	"rollcall/internal/parse"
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

func newTokenRefusals(r prometheus.Registerer) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "token_refusals_total", Help: "Tokens refused, by the check that failed; the log says what came and what is wanted.",
	}, []string{"reason"})
	for _, reason := range auth.Reasons() {
		c.WithLabelValues(string(reason))
	}
	r.MustRegister(c)
	return c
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
