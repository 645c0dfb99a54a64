package serve

import (
	"net/http"
	"testing"

	"rollcall/test/testkit"
)

func TestPlainHTTPIsRedirectedToThePublicURL(t *testing.T) {
	t.Chdir(t.TempDir())
	plain := testkit.FreeAddress(t)
	issuer, _ := startIssuer(t)
	configured(t, "issuer: "+issuer+"\naudience: api\ntenant: example\npublic-url: https://presence.example\nredirect-listen: "+plain)
	for _, c := range [][4]string{
		{"GET", "/?team=a%20b", "", "https://presence.example/?team=a%20b"},
		{"GET", "//other.example/x", "", "https://presence.example//other.example/x"},
		{"GET", "/v1/me", "Bearer secret", ""},
		{"POST", "/v1/publish", "", ""},
	} {
		r, _ := http.NewRequest(c[0], "http://"+plain+c[1], nil)
		r.Host = "other.example"
		r.Header.Set("Authorization", c[2])
		answer, err := http.DefaultTransport.RoundTrip(r)
		testkit.Must(t, err)
		testkit.Must(t, answer.Body.Close())
		if got := answer.Header.Get("Location"); got != c[3] || (got == "") != (answer.StatusCode == http.StatusForbidden) {
			t.Errorf("%q: %s, to %q", c, answer.Status, got)
		}
	}
}
