package devissuer

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rollcall/presence"
)

// maxForm bounds the body of a token request, in bytes.
const maxForm = 4 << 10

// Handler serves the issuer under the path of its URL; mount it there without stripping the prefix. It also serves
// under the last element of that path, because a proxy that mounts the node below a path strips the leading part.
func (i *Issuer) Handler() http.Handler {
	mux := http.NewServeMux()
	last := i.base[max(0, strings.LastIndex(i.base, "/")):]
	for _, base := range slices.Compact([]string{i.base, last}) {
		i.signer.Documents(mux, base, i.name, i.url, map[string]any{
			"token_endpoint": i.url + "/token", "response_types_supported": []string{"token"}, "subject_types_supported": []string{"public"},
		})
		mux.HandleFunc("GET "+base+"/token", i.serveToken)
		mux.HandleFunc("POST "+base+"/token", i.serveToken)
	}
	return i.Protect(mux)
}

// Protect gives another route of development mode the issuer's protection against pages of other sites.
func (i *Issuer) Protect(next http.Handler) http.Handler { return nearOnly(next, i.host) }

// nearOnly refuses requests that another site's page could make a browser send: cross-site requests, and requests to a
// name that was rebound to this machine. It accepts loopback names and the issuer's host name (own), which a proxy may
// pass on.
func nearOnly(next http.Handler, own string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		site := r.Header.Get("Sec-Fetch-Site")
		known := loopback(r.Host) || strings.EqualFold((&url.URL{Host: r.Host}).Hostname(), own)
		if !known || site == "cross-site" || site == "same-site" {
			answer(w, http.StatusForbidden, problem{"access_denied", "development tokens are for this machine alone"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func loopback(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = hostport
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (i *Issuer) serveToken(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	if err := r.ParseForm(); err != nil {
		answer(w, http.StatusBadRequest, problem{"invalid_request", "the form cannot be read"})
		return
	}
	token, err := i.token(r.Form.Get("user"), r.Form.Get("app"), r.Form.Get("tenant"))
	switch {
	case errors.Is(err, errRequest), errors.Is(err, ErrUnknown), errors.Is(err, presence.ErrBadID):
		answer(w, http.StatusBadRequest, problem{"invalid_request", err.Error()})
	case err != nil:
		answer(w, http.StatusInternalServerError, problem{"server_error", err.Error()})
	default:
		answer(w, http.StatusOK, map[string]any{
			"access_token": token,
			"token_type":   "Bearer",
			"expires_in":   int(TokenLife.Seconds()),
		})
	}
}

var errRequest = errors.New("devissuer: give either user=<login> or app=1")

func (i *Issuer) token(user, app, tenant string) (string, error) {
	switch {
	case (user == "") == (app == "") || app != "" && app != "1" || user != "" && tenant != "":
		return "", errRequest
	case user != "":
		return i.UserToken(user, TokenLife)
	case tenant == "":
		return i.AppToken(HomeTenant, TokenLife)
	}
	t, err := presence.ParseTenant(tenant)
	if err != nil {
		return "", err
	}
	return i.AppToken(t, TokenLife)
}

// problem is an OAuth error response (RFC 6749 section 5.2).
type problem struct {
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // an error means that the client has disconnected
}
