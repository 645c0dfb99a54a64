package auth

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"rollcall/cluster/ratelog"
)

// startTimeout is how long connect waits for an issuer when the node can start without it.
const startTimeout = 3 * time.Second

// connect makes the first contact with an issuer. If keys were saved earlier, the issuer's URL was once correct, so
// even a wrong response, such as a proxy's 404, is treated as a temporary outage.
func connect(ctx context.Context, iss string, c *Config) (*remoteKeys, error) {
	k := &remoteKeys{issuer: iss, client: newClient(c.Client), now: c.Now}
	s := &k.state
	if c.KeyFile == "" {
		s.url, s.err = discover(ctx, k.client, iss)
		return k, s.err
	}
	brief, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.keys = readKeys(c.KeyFile)[iss]
	if s.url, s.err = discover(brief, k.client, iss); s.err == nil {
		if len(s.keys) > 0 {
			k.fetch(brief) // a saved key may have been withdrawn, and tokens that match it would not trigger a fetch
		}
		return k, nil
	}
	if len(s.keys) == 0 && !errors.Is(s.err, errAway) {
		return nil, s.err
	}
	s.since = c.Now() // the saved keys count as fresh: Refresh retries the issuer, so tokens need not
	return k, ctx.Err()
}

// Ready returns an error while no issuer has been reached and no keys are available.
func (v *Verifier) Ready() error {
	for _, from := range v.trusted.Load().issuers {
		k, remote := from.keys.(*remoteKeys)
		if !remote {
			return nil
		}
		if s := k.current(); s.err == nil || len(s.keys) > 0 {
			return nil
		}
	}
	return errors.New("no issuer of tokens was reached yet: see the log for the reason")
}

// Refresh fetches keys before they reach keyLife, retries unreachable issuers and writes Config.KeyFile. It returns
// when ctx is done.
func (v *Verifier) Refresh(ctx context.Context, log *slog.Logger) {
	r := refresher{log: log, warnings: ratelog.New(log, v.now)}
	tick := time.NewTicker(keyInterval)
	defer tick.Stop()
	for {
		r.round(ctx, v.trusted.Load())
		select {
		case <-tick.C:
		case <-ctx.Done():
			r.save(v.trusted.Load()) // a token may have triggered a fetch since the last round
			return
		}
	}
}

type refresher struct {
	log      *slog.Logger
	warnings *ratelog.Log
	away     map[string]bool // the issuers that were unreachable in the last round
	written  []byte
}

func (r *refresher) round(ctx context.Context, t *trusted) {
	away := make(map[string]bool)
	for iss, k := range t.remote {
		if s := k.current(); s.err != nil || k.now().Sub(s.since) >= keyLife/2 {
			k.fetch(ctx)
		}
		switch s := k.current(); {
		case ctx.Err() != nil:
			return
		case s.err != nil:
			away[iss] = true
			r.warnings.Warn(iss, "an issuer's keys cannot be fetched: the node keeps its cached keys and retries",
				"keys", len(s.keys), "error", s.err)
		case r.away[iss]:
			r.log.Info("an issuer answers again", "issuer", iss, "keys", len(s.keys))
		}
	}
	r.away = away
	r.save(t)
}

func (r *refresher) save(t *trusted) {
	if t.keyFile == "" {
		return
	}
	all := make(map[string]keySet)
	for iss, k := range t.remote {
		all[iss] = k.current().keys
	}
	data, err := json.Marshal(all)
	if err == nil && !bytes.Equal(data, r.written) {
		err = replaceFile(t.keyFile, data)
	}
	if err != nil {
		r.warnings.Warn("issuers", "the issuers' keys cannot be saved for the next start", "error", err)
		return
	}
	r.written = data
}

// readKeys returns the saved keys by issuer. A missing or damaged file gives no keys and no error, because the file is
// only a cache.
func readKeys(file string) (all map[string]keySet) {
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &all) != nil {
		return nil
	}
	return all
}

// replaceFile writes file atomically: after a power cut it has either the old or the new content.
func replaceFile(file string, data []byte) error {
	f, err := os.OpenFile(file+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

// Limits on the duration and the size of one response from an issuer.
const (
	fetchTimeout = 10 * time.Second
	maxDocument  = 256 << 10
)

// errAway marks temporary failures to reach an issuer, as opposed to wrong responses.
var errAway = errors.New("the issuer is away")

// newClient returns an HTTP client that follows no redirects, because the configured issuer itself must respond.
func newClient(base *http.Client) *http.Client {
	c := &http.Client{
		Timeout:       fetchTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		// There are only a few requests per hour, so connections are not kept alive.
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
		return fmt.Errorf("%w (set SSL_CERT_FILE to trust another certificate authority)", err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errAway, err)
	}
	defer func() { _ = res.Body.Close() }()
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

// secure returns an error for a URL that is not https, because an attacker could replace the keys in transit. If plain
// is set, it also allows http to a loopback address.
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
