package serve

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func pageSettings(t *testing.T, changes map[string]string) *Flags {
	t.Helper()
	values := map[string]string{
		"issuer": "https://id.example", "audience": "api://rollcall", "listen": "0.0.0.0:8080", "public-url": "https://n1.presence.example",
		"page": "true", "page-client-id": "rollcall", "page-client-secret-file": "secret",
	}
	maps.Copy(values, changes)
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	s, err := sources["file"](t, values, "name", "n1")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPageSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "secret", "\ufeffs3cret~\r\n")
	s := pageSettings(t, map[string]string{
		"page-url": "https://presence.example/people/", "page-scope": "api://x/Presence.Read.All, groups  phone", "page-parameter": "audience = api://x?a=b",
	})
	c, err := s.signIn(s.PublicURL)
	if err != nil || s.Verify(t.Context()) != nil || len(s.Warnings()) > 0 {
		t.Fatal(err, s.Verify(t.Context()), s.Warnings())
	}
	secret, _ := c.Secret()
	if c.RedirectURI() != "https://presence.example/people/session/callback" || c.Issuer != "https://id.example" || secret != "s3cret~" ||
		!slices.Equal(c.Scopes, []string{"api://x/Presence.Read.All", "groups", "phone"}) || c.Parameters.Get("audience") != "api://x?a=b" {
		t.Errorf("got %+v with the secret %q", c, secret)
	}
	if got := fmt.Sprint(pageSettings(t, map[string]string{"page": ""}).Warnings()); !strings.Contains(got, "the page is off") {
		t.Errorf("a client without --page gives the warnings %s", got)
	}
}

func TestMistakesInPageSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "secret", "s3cret")
	save(t, "two", "id\ns3cret")
	for want, changes := range map[string]map[string]string{
		"--page needs --page-client-id":           {"page-client-id": ""},
		"--page needs --page-url or --public-url": {"public-url": ""},
		"--page needs an https address":           {"public-url": "http://presence.example"},
		"--page-url must be a URL":                {"page-url": "presence.example"},
		"not the redirect URI":                    {"page-url": "https://presence.example/session/callback"},
		"--page needs --page-issuer":              {"issuer": "https://id.example,https://other.example"},
		"is none of the issuers":                  {"page-issuer": "https://id.example/"},
		"write NAME=VALUE":                        {"page-parameter": "consent"},
		"the node sets redirect_uri itself":       {"page-parameter": "redirect_uri=https://other.example"},
		"no such file":                            {"page-client-secret-file": "missing"},
		"on one line":                             {"page-client-secret-file": "two"},
		"an --issuer is needed because --page":    {"issuer": "", "audience": "", "listen": ""},
	} {
		if got := fmt.Sprint(pageSettings(t, changes).Verify(t.Context())); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%v: got %s, want %q", changes, got, want)
		}
	}
}
