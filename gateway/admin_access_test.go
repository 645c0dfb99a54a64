package gateway

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWhoMayUseTheAdminListener(t *testing.T) {
	const backup, reload, near, far = "GET /admin/v1/backup", "POST /admin/v1/reload", "127.0.0.1", "192.0.2.1"
	both := []string{"first", "second"}
	for name, c := range map[string]struct {
		route, from, to, sent string
		tokens                []string
		want                  error
	}{
		"a scraper":                    {"GET /metrics", far, far, "", both, nil},
		"loopback":                     {backup, near, near, "", both, nil},
		"loopback of IPv6":             {reload, "::1", "::1", "", nil, nil},
		"a sidecar":                    {backup, "127.0.0.6", far, "", both, errAdminMissing},
		"no token":                     {backup, far, far, "", both, errAdminMissing},
		"an empty token":               {backup, far, far, "Bearer ", both, errAdminInvalid},
		"half a token":                 {backup, far, far, "Bearer fir", both, errAdminInvalid},
		"the second token":             {backup, far, far, "bearer second", both, nil},
		"as before, without tokens":    {backup, far, far, "", nil, nil},
		"a new route, without tokens":  {reload, far, far, "Bearer ", nil, errNoAdminTokens},
		"a route that nobody has seen": {"GET /next", far, far, "", both, errAdminMissing},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.to)})
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.RemoteAddr = net.JoinHostPort(c.from, "1")
		r.Header.Set("Authorization", c.sent)
		if err := admitOperator(r, c.route, c.tokens); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAPageInTheOperatorsBrowserErasesNobody(t *testing.T) {
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	for origin, want := range map[string]error{"": nil, "https://elsewhere.example": errNoAdminTokens} {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1:8081/admin/v1/erase?user=alice", nil)
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set("Origin", origin)
		if err := admitOperator(r, "POST /admin/v1/erase", nil); !errors.Is(err, want) {
			t.Errorf("from %q: %v, want %v", origin, err, want)
		}
	}
}
