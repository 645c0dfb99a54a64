package peers

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestExpiryFollowsARenewal(t *testing.T) {
	dir := secrets(t, "test", time.Hour, "a")["a"]
	c, r := load(t, dir, "test"), prometheus.NewRegistry()
	c.register(r)
	days := func(series int) int {
		all, err := r.Gather()
		if err != nil {
			t.Fatal(err)
		}
		return int(time.Until(time.Unix(int64(all[0].GetMetric()[series].GetGauge().GetValue()), 0)).Hours() / 24)
	}
	const authority, node = 0, 1
	if days(node) != 0 || days(authority) < 365 {
		t.Errorf("the node's has %d days, the authority's %d", days(node), days(authority))
	}
	copyFiles(t, dir, secrets(t, "test", 60*time.Hour, "a")["a"], "ca.pem", "node.pem", "node-key.pem")
	c.Reload()
	if days(node) != 2 {
		t.Errorf("the new one has %d days", days(node))
	}
}

func TestAuthorityExpiresWithItsLongestChain(t *testing.T) {
	until := func(s int64) *x509.Certificate { return &x509.Certificate{NotAfter: time.Unix(s, 0)} }
	if got := authorityExpiry([][]*x509.Certificate{{until(1), until(5), until(9)}, {until(1), until(3)}, {until(1)}}); got.Unix() != 5 {
		t.Error(got.Unix())
	}
}
