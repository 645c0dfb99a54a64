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
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"

	"rollcall/internal/files"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
)

const (
	// keyLife is the age of an issuer's keys at which verifying a token triggers a new fetch, so that a withdrawn key
	// stops working.
	keyLife = time.Hour
	// keyInterval is the minimum time between two fetches that tokens trigger. It keeps tokens with unknown keys from
	// flooding the issuer with requests.
	keyInterval = 5 * time.Second
)

// keySource checks signatures with the keys of one issuer.
type keySource interface {
	verify(ctx context.Context, token *jose.JSONWebSignature) error
}

// remoteKeys fetches and caches an issuer's rotating keys. The last fetched keys stay in use while the issuer is
// unreachable or its answer is broken. A sound list always replaces them, even if it leaves no key to use.
type remoteKeys struct {
	issuer    string
	client    *http.Client
	now       func() time.Time
	withdrawn func() // called after a key has left the list

	flight singleflight.Group
	asked  time.Time // when a token last triggered a fetch; accessed only inside flight

	mu    sync.Mutex
	state keyState
}

type keyState struct {
	url   string // URL of the key set; if empty, the next fetch runs discovery first
	keys  keySet
	since time.Time
	err   error // error of the last fetch, or why its list has no usable key
}

func (k *remoteKeys) current() keyState {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

// verify checks the token's signature. It waits for a fetch only if no cached key matches. Keys that are merely old are
// refreshed in the background.
func (k *remoteKeys) verify(ctx context.Context, token *jose.JSONWebSignature) error {
	if s := k.current(); s.keys.verify(ctx, token) == nil {
		if k.now().Sub(s.since) >= keyLife {
			k.startFetch(ctx)
		}
		return nil
	}
	if err := k.await(ctx); errors.Is(err, ErrUnavailable) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return k.current().keys.verify(ctx, token)
}

// startFetch starts a fetch of the keys. Within keyInterval of the previous fetch it only repeats that fetch's result.
// The fetch is not cancelled with ctx, because other callers may be waiting for it. The returned channel need not be
// read.
func (k *remoteKeys) startFetch(ctx context.Context) <-chan singleflight.Result {
	return k.flight.DoChan("", func() (any, error) {
		if now := k.now(); now.Sub(k.asked).Abs() >= keyInterval {
			k.asked = now
			k.fetch(context.WithoutCancel(ctx))
		}
		return nil, k.current().err
	})
}

func (k *remoteKeys) await(ctx context.Context) error {
	select {
	case r := <-k.startFetch(ctx):
		return r.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *remoteKeys) fetch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	url, keys, err := k.download(ctx, k.current().url)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		k.state.url, k.state.err = "", err // the URL may have changed, so repeat discovery next time
		return
	}
	before := k.state.keys
	k.state = keyState{url: url, keys: keys, since: k.now()}
	if keys.usable() == 0 {
		k.state.url = "" // the keys may have moved
		k.state.err = fmt.Errorf("%s lists no key that can check a token. Have the issuer sign with an RSA key of at least 2,048 bits, "+
			"an ECDSA key or an Ed25519 key, and not with a shared secret", url)
	}
	if !keys.includes(before) {
		k.withdrawn()
	}
}

func (k *remoteKeys) download(ctx context.Context, url string) (_ string, _ keySet, err error) {
	if url == "" {
		if url, err = discover(ctx, k.client, k.issuer); err != nil {
			return "", nil, err
		}
	}
	var doc struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err = getJSON(ctx, k.client, url, &doc); err != nil {
		return "", nil, err
	}
	if doc.Keys == nil {
		return "", nil, fmt.Errorf("%s gives no list of keys", url)
	}
	keys, malformed := parseKeys(doc.Keys)
	if malformed != nil && keys.usable() == 0 {
		return "", nil, fmt.Errorf("%s lists a malformed key, and no usable one: %.200w", url, malformed)
	}
	return url, keys, nil
}

// startTimeout is how long connect waits for an issuer when the node can start without it.
const startTimeout = 3 * time.Second

// connect makes the first contact with an issuer. If keys were saved earlier, the issuer's URL was once correct, so
// even a wrong response, such as a proxy's 404, is treated as a temporary outage.
func connect(ctx context.Context, iss string, c *Config, withdrawn func()) (*remoteKeys, error) {
	k := &remoteKeys{issuer: iss, client: newClient(c.Client), now: c.Now, withdrawn: withdrawn}
	s := &k.state
	if c.KeyFile == "" {
		s.url, s.err = discover(ctx, k.client, iss)
		return k, s.err
	}
	brief, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.keys = readKeys(c.KeyFile)[iss]
	if s.url, s.err = discover(brief, k.client, iss); s.err == nil {
		k.fetch(brief) // a saved key may have been withdrawn, and Ready must know whether there is any
		return k, nil
	}
	if len(s.keys) == 0 && !errors.Is(s.err, errAway) {
		return nil, s.err
	}
	s.since = c.Now() // the saved keys count as fresh: Refresh retries the issuer, so tokens need not
	return k, ctx.Err()
}

// Ready returns an error while no issuer has a usable key. An issuer whose keys were not fetched yet counts as having one;
// with Config.KeyFile there is no such issuer.
func (v *Verifier) Ready() error {
	for _, from := range v.trusted.Load().issuers {
		k, remote := from.keys.(*remoteKeys)
		if !remote {
			return nil
		}
		if s := k.current(); s.err == nil || s.keys.usable() > 0 {
			return nil
		}
	}
	return errors.New("no issuer of tokens has given the node a usable key: see the log for the reason")
}

// EachRemoteIssuer calls f for each issuer whose keys are fetched, with the number of usable keys and the error of the
// last fetch. A backend with its own tokens counts as one, under a description instead of a URL.
func (v *Verifier) EachRemoteIssuer(f func(url string, keys int, err error)) {
	if t := v.trusted.Load(); t.own != nil {
		f("your own backend", t.config.Own.Count(), nil)
	}
	for _, from := range v.trusted.Load().issuers {
		if k, remote := from.keys.(*remoteKeys); remote {
			s := k.current()
			f(k.issuer, s.keys.usable(), s.err)
		}
	}
}

// Refresh fetches keys before they reach keyLife, retries issuers that gave none, and writes Config.KeyFile. It returns
// when ctx is done.
func (v *Verifier) Refresh(ctx context.Context, log *slog.Logger) {
	r := refresher{log: log, warnings: logging.NewLimited(log, v.now)}
	for {
		r.round(ctx, v.trusted.Load())
		select {
		case <-wheel.Tick(keyInterval):
		case <-ctx.Done():
			r.save(v.trusted.Load()) // a token may have triggered a fetch since the last round
			return
		}
	}
}

type refresher struct {
	log      *slog.Logger
	warnings *logging.Limited
	away     map[string]bool // the issuers that gave no keys in the last round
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
			r.warnings.Warn(iss, "an issuer's keys cannot be fetched: the node uses those that it has, and retries",
				"keys", s.keys.usable(), "error", s.err)
		case r.away[iss]:
			r.log.Info("an issuer answers again", "issuer", iss, "keys", s.keys.usable())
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
		err = files.Rewrite(t.keyFile, data)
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
		return fmt.Errorf("%w: %s answers %s", errAway, req.URL.Redacted(), statusAndReason(res))
	case code != http.StatusOK:
		return fmt.Errorf("%s answers %s", req.URL.Redacted(), statusAndReason(res))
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

// statusAndReason returns the status of a refusal, and its body unless that is a web page.
func statusAndReason(res *http.Response) string {
	body, _ := io.ReadAll(io.LimitReader(res.Body, 4000)) // the status is enough
	text := strings.Join(strings.Fields(string(body)), " ")
	if text == "" || text[0] == '<' {
		return res.Status
	}
	return fmt.Sprintf("%s (%#q)", res.Status, text)
}

// secure returns an error for a URL that is not https, because an attacker could replace the keys in transit. If the
// argument plain is true, it also allows http to a loopback address.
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
