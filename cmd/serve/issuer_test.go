package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"rollcall/cmd/settings"
	"rollcall/gateway/auth"
)

func TestIssuerAndProxyFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--tenant=x --user-claim=https://a/id":                         "<nil>",
		"--issuer=https://b --tenant=https://a=x --tenant=https://b=y": "<nil>",
		"--issuer=https://b --tenant=https://a=x --tenant=https://b=X": "its own --tenant",
		"--issuer=https://b --user-claim=sub":                          "write ISSUER=VALUE",
		"--tenant=https://a/=x":                                        "one of the issuers",
		"--tenant=https://a=":                                          "empty",
		"--tenant=x --tenant=y":                                        "twice",
		"--tenant=x --tenant-claim=org":                                "not both",
		"--issuer=b":                                                   "neither https",
		"--user-permissions=Presence.Read,Presence.ReadWrite --scope-prefix=a/ --audience-claim=cid --issuer-alias=a": "<nil>",
		"--issuer=https://b --tenant=https://a=x --user-permissions=Presence.Read":                                    "write ISSUER=VALUE",
		"--issuer=https://b --tenant=https://a=x --service-account=sub=robot":                                         "write ISSUER=VALUE",
		"--issuer=https://b":                              "may name any tenant",
		"--service-account=https://a/=sub=robot":          "one of the issuers",
		"--service-account=https://a=robot":               "CLAIM=VALUE",
		"--scope-prefix=a/ --scope-prefix=b/":             "twice",
		"--trusted-proxy=10.0.0.0/8,::1 --proxy-protocol": "<nil>",
		"--trusted-proxy=proxy":                           "want an address or a network",
		"--proxy-protocol":                                "needs --trusted-proxy",
	} {
		s, err := flags(t, strings.Fields("--issuer=https://a --audience=a "+args)...)
		if err == nil {
			err = s.Verify(t.Context())
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", args, err, want)
		}
	}
}

func TestAccessFlagsReachTheirIssuer(t *testing.T) {
	const rule = "Presence.Read.All if groups=cn=staff,dc=example"
	want := auth.Access{
		UserPermissions: []string{"Presence.Read,Presence.ReadWrite"}, Grants: []string{rule}, ScopePrefix: "api/", AudienceClaim: "client_id",
		ServiceAccounts: []string{"sub=cm9ib3Q=", "https://a/kind=robot"}, Aliases: []string{"http://a/trust"},
	}
	for prefix, args := range map[string][]string{"": nil, "https://a=": {"--issuer=https://b", "--tenant=https://b=other"}} {
		for _, flag := range [][2]string{
			{"user-permissions", want.UserPermissions[0]}, {"grant", rule}, {"scope-prefix", "api/"}, {"audience-claim", "client_id"},
			{"service-account", want.ServiceAccounts[0]}, {"service-account", want.ServiceAccounts[1]}, {"issuer-alias", want.Aliases[0]},
		} {
			args = append(args, "--"+flag[0]+"="+prefix+flag[1])
		}
		s, err := flags(t, append(args, "--issuer=https://a", "--audience=a")...)
		if err != nil {
			t.Fatal(err)
		}
		c, err := s.trust()
		if diff := cmp.Diff(want, c.Access["https://a"]) + cmp.Diff(auth.Access{}, c.Access["https://b"]); err != nil || diff != "" {
			t.Errorf("%q: %v\n%s", args, err, diff)
		}
	}
}

func TestEveryMistakeOfAnIssuerIsReported(t *testing.T) {
	s, err := flags(t, "--issuer=https://a", "--audience=a", "--tenant=https://b=x", "--grant=x", "--user-permissions=y", "--service-account=z")
	if err == nil {
		err = s.Verify(t.Context())
	}
	for _, flag := range []string{"--tenant", "--grant", "--user-permissions", "--service-account"} {
		if !strings.Contains(fmt.Sprint(err), flag+` "`) {
			t.Errorf("%s is not named in %v", flag, err)
		}
	}
}

func TestWarningOfAPublicIssuer(t *testing.T) {
	for setting, warned := range map[string]bool{"--user-permissions=Presence.Read": true, "--grant=Presence.Read if hd=example.com": false} {
		s, err := flags(t, "--issuer=https://accounts.google.com", "--audience=a", "--tenant=x", setting)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.Warnings(), " "); strings.Contains(got, "anybody can get an account") != warned {
			t.Errorf("%s: %q", setting, got)
		}
	}
}

// The recipes are read as a configuration file, with a word in place of each <placeholder>. No issuer is asked.
func TestRecipesOfProviders(t *testing.T) {
	page, err := os.ReadFile("../../docs/providers.md")
	recipes := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1)
	if len(recipes) < 13 {
		t.Fatalf("%d recipes: %v", len(recipes), err)
	}
	for _, recipe := range recipes {
		text := regexp.MustCompile("<[^>]+>").ReplaceAllString(string(recipe[1]), "example")
		if !strings.Contains(text, "issuer:") {
			text += "issuer: https://id.example.com\naudience: rollcall\n"
		}
		file := filepath.Join(t.TempDir(), "rollcall.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := load(settings.Input{Flags: map[string]any{settings.FileFlag: file}})
		if err := s.Verify(t.Context()); err != nil || len(s.Warnings()) > 0 {
			t.Errorf("%s%v %q", text, err, s.Warnings())
		}
	}
}
