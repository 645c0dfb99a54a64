package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"

	"rollcall/cluster/ratelog"
	"rollcall/gateway/front"
	"rollcall/internal/admin/sender"
	"rollcall/messages"
)

// tokenFree are the routes that need no admin token: they hold no people's data and change nothing, or,
// as the policies, want the token of a tenant's administrator. A route that is not named here needs it.
var tokenFree = []string{"GET /metrics", "/livez", "/readyz", "GET /v1/time", "GET /admin/v1/cluster", "/admin/v1/tenants/"}

// openUntilConfigured are the routes that earlier releases serve to everybody. Backups and upgrades
// depend on them, so they stay open on a node without admin tokens.
var openUntilConfigured = []string{
	"POST /admin/v1/drain", "GET /admin/v1/backup", "GET /admin/v1/check", "GET /admin/v1/digests",
	"/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/profile", "/debug/pprof/symbol", "/debug/pprof/trace",
}

var (
	errNoAdminTokens = messages.ErrForbidden.With("the node has no --admin-token-file, so it does this for callers on loopback only")
	errAdminMissing  = &messages.Error{Code: "token_missing", Text: "this needs the node's admin token: give --admin-token-file, or send it as a bearer token"}
	errAdminInvalid  = &messages.Error{Code: "token_invalid", Text: "the token is not in the node's --admin-token-file"}
	errAdminWebhook  = messages.ErrForbidden.With("the admin listener is not a receiver of notifications")
	errAdminPage     = messages.ErrForbidden.With("the admin listener takes no requests from web pages")
	errAdminBrowser  = messages.ErrForbidden.With("a browser needs the admin token, unless its user opens a loopback address such as http://127.0.0.1:8081")
	errAdminHost     = messages.ErrForbidden.With("the Host header is not a name of this machine: use 127.0.0.1 or localhost, or send the admin token")
)

// guarded serves the admin listener's routes to the callers that may use them.
func (a *API) guarded(mux *http.ServeMux) http.Handler {
	refusals := ratelog.New(a.log, a.now)
	machine, _ := os.Hostname() // without it, fewer names are accepted
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var tokens []string
		if a.config.Tokens != nil {
			tokens = a.config.Tokens()
		}
		_, route := mux.Handler(r)
		if err := admitOperator(r, route, tokens, machine); err != nil {
			host, _, _ := net.SplitHostPort(r.RemoteAddr)
			refusals.Warn(host, "a request to the admin listener was refused", "route", route, "reason", err)
			front.WriteError(w, err)
			return
		}
		front.Route(mux, w, r)
	})
}

// admitOperator lets a request without a route pass, to its 404 or 405. machine is the host's name.
func admitOperator(r *http.Request, route string, tokens []string, machine string) error {
	switch {
	case sender.Webhook(r):
		return errAdminWebhook
	case route == "", slices.Contains(tokenFree, route):
		return nil
	case sender.CrossSite(r): // even with a token, which a proxy may have added
		return errAdminPage
	}
	errToken := checkAdminToken(r, tokens)
	switch local := overLoopback(r); {
	case errToken == nil:
		return nil
	case sender.Browser(r) && !sender.Navigation(r):
		return errAdminBrowser
	case local && sender.ForeignHost(r, machine):
		return errAdminHost
	case local, len(tokens) == 0 && slices.Contains(openUntilConfigured, route):
		return nil
	}
	return errToken
}

func checkAdminToken(r *http.Request, tokens []string) error {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case len(tokens) == 0:
		return errNoAdminTokens
	case !strings.EqualFold(scheme, "Bearer"):
		return errAdminMissing
	}
	sent := sha256.Sum256([]byte(strings.TrimSpace(token))) // so that the time does not tell a token's length
	for _, t := range tokens {
		if known := sha256.Sum256([]byte(t)); subtle.ConstantTimeCompare(sent[:], known[:]) == 1 {
			return nil
		}
	}
	return errAdminInvalid
}

// overLoopback is false for a request that a proxy on this machine passes on, as far as that shows: by a
// header, or because a sidecar connects from loopback to the machine's own address.
func overLoopback(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	return ok && err == nil && local.IP.IsLoopback() && remote.Addr().IsLoopback() &&
		r.Header.Get("Forwarded") == "" && r.Header.Get("X-Forwarded-For") == ""
}
