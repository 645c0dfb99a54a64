package webhooks

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestPublicAddresses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"8.8.8.8": true, "2606:4700::1111": true, "172.32.0.1": true,
		"127.0.0.1": false, "::1": false, "10.1.2.3": false, "172.16.0.1": false, "192.168.1.1": false, "fd00:ec2::254": false,
		"169.254.169.254": false, "fe80::1": false, "100.100.100.200": false, "168.63.129.16": false, "192.0.0.192": false,
		"0.0.0.0": false, "::": false, "224.0.0.1": false, "255.255.255.255": false, "::ffff:10.0.0.1": false, "::10.0.0.1": false,
		"64:ff9b::a00:1": false, "2002:a00:1::": false, "fe80::1%eth0": false,
		"::ffff:0:a00:1": false, "100:0:0:1::1": false, "4000::1": false, "1fff:ffff::1": false, "5f00::1": false, "fec0::1": false,
		"64:ff9b:1::1": false, "2001::1": false, "2001:db8::1": false, "3fff::1": false, "2a00::1": true, "::ffff:8.8.8.8": true,
	} {
		if g := (addressPolicy{}); g.allowed("app.example.com", netip.MustParseAddr(text)) != want {
			t.Errorf("%s: want allowed %v", text, want)
		}
	}
}

func TestAddressPolicyChecksReceiverURLs(t *testing.T) {
	t.Parallel()
	near := addressPolicy{near: true}
	own := addressPolicy{hosts: []string{"hooks.internal", "10.0.0.7"}}
	for _, c := range []struct {
		policy *addressPolicy
		url    string
		ok     bool
	}{
		{&addressPolicy{}, "https://app.example.com/a?b=c", true},
		{&addressPolicy{}, "http://app.example.com/", false},
		{&addressPolicy{}, "http://127.0.0.1/", false},
		{&addressPolicy{}, "https://10.0.0.7/", false},
		{&addressPolicy{}, "https://user:pass@app.example.com/", false},
		{&addressPolicy{}, "https://app.example.com/#part", false},
		{&addressPolicy{}, "https:///path", false},
		{&addressPolicy{}, "ftp://app.example.com/", false},
		{&addressPolicy{}, "app.example.com", false},
		{&addressPolicy{}, "https://app.example.com/" + strings.Repeat("a", 2048), false},
		{&near, "http://localhost:8080/", true},
		{&near, "http://[::1]:8080/", true},
		{&near, "http://app.example.com/", false},
		{&near, "https://10.0.0.7/", false},
		{&own, "https://10.0.0.7/", true},
		{&own, "https://Hooks.Internal./", true},
		{&own, "http://hooks.internal/", false},
	} {
		if _, err := c.policy.check(c.url); (err == nil) != c.ok {
			t.Errorf("%.60s: %v, want ok %v", c.url, err, c.ok)
		}
	}
}

// A host name is checked by its resolved address, which may be a local one.
func TestNameThatResolvesToALoopbackAddress(t *testing.T) {
	t.Parallel()
	called := 0
	s := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { called++ }))
	defer s.Close()
	url := strings.Replace(s.URL, "127.0.0.1", "localhost", 1)
	for _, c := range []struct {
		policy addressPolicy
		want   string
	}{{addressPolicy{}, resolvedText}, {addressPolicy{hosts: []string{"localhost"}}, "has no certificate that is trusted"}} {
		h := &Notifier{addresses: c.policy, now: time.Now}
		h.slots.init()
		h.client = &http.Client{Transport: h.addresses.transport()}
		to, err := h.addresses.check(url)
		if err != nil {
			t.Fatal(err)
		}
		_, err = h.call(t.Context(), to, "text/plain", nil)
		if err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("with hosts %v: %v, want %q", c.policy.hosts, err, c.want)
		}
		h.client.CloseIdleConnections()
	}
	if called != 0 {
		t.Error("the receiver was called")
	}
}
