package auth

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// fetchTimeout and maxDocument bound one answer of an issuer.
const (
	fetchTimeout = 10 * time.Second
	maxDocument  = 256 << 10
)

// errAway marks failures that pass by themselves, as opposed to wrong answers.
var errAway = errors.New("the issuer is away")

// newClient follows no redirect: the configured issuer itself has to answer.
func newClient(base *http.Client) *http.Client {
	c := &http.Client{
		Timeout:       fetchTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		// A few requests an hour are not worth a kept connection.
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
	}
	if base != nil && base.Transport != nil {
		c.Transport = base.Transport
	}
	if base != nil && base.Timeout > 0 {
		c.Timeout = min(c.Timeout, base.Timeout)
	}
	return c
}

// discover asks an issuer for the URL of its keys (OpenID Connect Discovery 1.0, section 4).
func discover(ctx context.Context, client *http.Client, iss string) (string, error) {
	var doc struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := getJSON(ctx, client, strings.TrimSuffix(iss, "/")+"/.well-known/openid-configuration", &doc); err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if strings.Contains(doc.Issuer, "{tenantid}") {
		return "", fmt.Errorf("it stands for many issuers, %.200q: give one --issuer for each tenant", doc.Issuer)
	}
	if doc.Issuer != iss {
		return "", fmt.Errorf("it calls itself %.200q: --issuer must be exactly that", doc.Issuer)
	}
	if err := secure(doc.Keys, strings.HasPrefix(iss, "http:")); err != nil {
		return "", fmt.Errorf("jwks_uri: %w", err)
	}
	return doc.Keys, nil
}

func getJSON(ctx context.Context, client *http.Client, address string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Cache-Control", "no-cache")
	res, err := client.Do(req)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%w (SSL_CERT_FILE names another authority)", err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errAway, err)
	}
	defer func() { _ = res.Body.Close() }() // read only: nothing can be lost
	switch code := res.StatusCode; {
	case code >= http.StatusInternalServerError, code == http.StatusTooManyRequests, code == http.StatusRequestTimeout:
		return fmt.Errorf("%w: %s answers %s", errAway, req.URL.Redacted(), res.Status)
	case code != http.StatusOK:
		return fmt.Errorf("%s answers %s", req.URL.Redacted(), res.Status)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxDocument+1))
	if err != nil {
		return fmt.Errorf("%w: %w", errAway, err)
	}
	if len(body) > maxDocument || json.Unmarshal(body, into) != nil {
		return fmt.Errorf("%s gives no JSON document of at most %d bytes", req.URL.Redacted(), maxDocument)
	}
	return nil
}

// secure refuses a URL over which keys could be swapped on their way.
// plain allows http to a loopback address.
func secure(address string, plain bool) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	if u.Scheme == "https" && u.Host != "" {
		return nil
	}
	if u.Scheme == "http" && plain && loopback(u.Hostname()) {
		return nil
	}
	return fmt.Errorf("%s is neither https nor a loopback address", u.Redacted())
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
