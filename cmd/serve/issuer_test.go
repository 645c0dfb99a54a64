package serve

import (
	"fmt"
	"strings"
	"testing"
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
		"--trusted-proxy=10.0.0.0/8,::1 --proxy-protocol":              "<nil>",
		"--trusted-proxy=proxy":                                        "want an address or a network",
		"--proxy-protocol":                                             "needs --trusted-proxy",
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
