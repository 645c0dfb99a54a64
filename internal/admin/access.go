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

// tokenFree lists the routes that need no admin token. They either expose no personal data and change nothing or, like
// the policy routes, require a tenant administrator's token. Every other route needs the admin token.
var tokenFree = []string{"GET /metrics", "/livez", "/readyz", "GET /v1/time", "GET /admin/v1/cluster", "/admin/v1/tenants/"}

// openUntilConfigured lists the routes that earlier releases serve without a token. Existing backup and upgrade scripts
// depend on them, so they stay open on a node that has no admin tokens.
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

// guarded wraps mux with the admin listener's access check.
func (a *API) guarded(mux *http.ServeMux) http.Handler {
	refusals := ratelog.New(a.log, a.now)
	machine, _ := os.Hostname() // on error, the machine's name is not accepted as a Host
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

// admitOperator returns an error if the caller may not use the route. A request that matches no route is admitted, so
// that it gets its 404 or 405. machine is the local host name.
func admitOperator(r *http.Request, route string, tokens []string, machine string) error {
	switch {
	case sender.Webhook(r):
		return errAdminWebhook
	case route == "", slices.Contains(tokenFree, route):
		return nil
	case sender.CrossSite(r): // refused even with a valid token, because a proxy may have added it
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
	sent := sha256.Sum256([]byte(strings.TrimSpace(token))) // comparing hashes keeps the timing from revealing a token's length
	for _, t := range tokens {
		if known := sha256.Sum256([]byte(t)); subtle.ConstantTimeCompare(sent[:], known[:]) == 1 {
			return nil
		}
	}
	return errAdminInvalid
}

// overLoopback reports whether the request comes directly from this machine. It returns false for requests that a local
// proxy visibly forwards: those with a forwarding header, and those of a sidecar that connects from loopback to the
// machine's external address.
func overLoopback(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	return ok && err == nil && local.IP.IsLoopback() && remote.Addr().IsLoopback() &&
		r.Header.Get("Forwarded") == "" && r.Header.Get("X-Forwarded-For") == ""
}
