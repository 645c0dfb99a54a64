package peers

import (
	"crypto/x509"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// authorityExpiry is when the last of a certificate's chains breaks above the leaf. An old
// authority that is still in ca.pem, and has not signed the leaf, does not count.
func authorityExpiry(chains [][]*x509.Certificate) (last time.Time) {
	for _, chain := range chains {
		above := chain[min(1, len(chain)-1):] // a leaf may be its own authority
		first := slices.MinFunc(above, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(last) {
			last = first.NotAfter
		}
	}
	return last
}

// register exports when the certificates in use expire.
func (c *Credentials) register(r prometheus.Registerer) {
	for name, expiry := range map[string]func(*material) time.Time{
		"node":      func(m *material) time.Time { return m.certificate.Leaf.NotAfter },
		"authority": func(m *material) time.Time { return m.authorityExpiry },
	} {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "rollcall", Name: "certificate_expiry_timestamp_seconds",
			Help: "When a certificate in use expires, in seconds since 1970.", ConstLabels: prometheus.Labels{"certificate": name},
		}, func() float64 { return float64(expiry(c.current.Load()).Unix()) }))
	}
}
