package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const (
	// leeway covers clocks that differ, both ways.
	leeway = 60 * time.Second
	// maxLife is the longest exp - iat, which limits the use of a stolen token. Tokens for a day
	// need a margin: Entra dates iat five minutes back, so a managed identity's has 24 h 5 min.
	maxLife = 25 * time.Hour
)

// algorithms lack "none" and the HMAC family: with them a public key becomes a password.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// token is one token on its way through the checks, which fill in the second group of fields.
type token struct {
	ctx     context.Context
	trusted *trusted
	now     time.Time
	raw     string

	header, claims claims
	from           *issuer
	id             Identity
}

// checks are in the order in which they run. The error of each says what came and what is wanted.
var checks = []struct {
	reason Reason
	run    func(*token) error
}{
	{ReasonFormat, (*token).checkFormat},
	{ReasonAlgorithm, (*token).checkAlgorithm},
	{ReasonIssuer, (*token).checkIssuer},
	{ReasonSignature, (*token).checkSignature},
	{ReasonAudience, (*token).checkAudience},
	{ReasonTime, (*token).checkTime},
	{ReasonTenant, (*token).checkTenant},
	{ReasonApplication, (*token).checkApplication},
	{ReasonPermissions, (*token).checkPermissions},
	{ReasonUser, (*token).checkUser},
}

func (t *token) checkFormat() (err error) {
	if len(t.raw) > MaxToken {
		return tooLarge(t.raw)
	}
	if !tokenBytes(t.raw) {
		return errAlphabet
	}
	parts := strings.Split(t.raw, ".")
	if len(parts) != 3 {
		return fmt.Errorf("the token has %d dots, want the 2 of a signed JWT: "+
			"issuers give opaque or encrypted tokens to clients that ask for no audience", len(parts)-1)
	}
	if t.header, err = decode(parts[0]); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	if t.claims, err = decode(parts[1]); err != nil {
		return fmt.Errorf("claims: %w", err)
	}
	typ, isText := asText(t.header.find("typ"))
	typ = strings.TrimPrefix(strings.ToLower(typ), "application/")
	if t.header.has("typ") && !isText || !slices.Contains([]string{"", "jwt", "at+jwt"}, typ) {
		return fmt.Errorf("%s, want JWT, at+jwt or none", t.header.show("typ"))
	}
	if t.boundToKey() {
		return fmt.Errorf("%s, want a bearer token: the node cannot check the proof of DPoP or of a client certificate", t.claims.show("cnf"))
	}
	return nil
}

// boundToKey reports whether the token is valid only with proof of a key (RFC 7800, 8705 and 9449).
func (t *token) boundToKey() bool {
	if !t.claims.has("cnf") {
		return false
	}
	methods := t.claims.object("cnf")
	return methods == nil || methods.hasAny("jkt", "x5t#S256", "jwk", "jwe", "jku", "kid")
}

func (t *token) checkAlgorithm() error {
	if !slices.Contains(algorithms, jose.SignatureAlgorithm(t.header.text("alg"))) {
		return fmt.Errorf("%s, want one of %s", t.header.show("alg"), algorithms)
	}
	return nil
}

func (t *token) checkIssuer() error {
	iss := t.claims.text("iss")
	if t.from = cmp.Or(t.trusted.issuers[iss], t.trusted.aliases[iss]); t.from == nil {
		if similar := t.trusted.similarIssuer(iss); similar != "" {
			return fmt.Errorf("%s, want exactly the --issuer %q: they differ only in a trailing slash or in letter case", t.claims.show("iss"), similar)
		}
		return fmt.Errorf("%s, want an --issuer: %q", t.claims.show("iss"), slices.Sorted(maps.Keys(t.trusted.issuers)))
	}
	t.id.ByName = t.from.mapped()
	return nil
}

// similarIssuer returns the issuer whose name a person would take for iss, or "".
func (t *trusted) similarIssuer(iss string) string {
	for _, url := range slices.Sorted(maps.Keys(t.issuers)) {
		if strings.EqualFold(strings.TrimRight(url, "/"), strings.TrimRight(iss, "/")) {
			return url
		}
	}
	return ""
}

func (t *token) checkSignature() error {
	signed, err := jose.ParseSignedCompact(t.raw, algorithms)
	if err != nil {
		return err
	}
	return t.from.keys.verify(t.ctx, signed)
}

func (t *token) audienceClaim() string {
	if t.from == nil { // Explain goes on without an issuer
		return "aud"
	}
	return cmp.Or(t.from.access.audienceClaim, "aud")
}

// audiences are the token's that are configured.
func (t *token) audiences() []string {
	return slices.DeleteFunc(t.claims.list(t.audienceClaim()), func(a string) bool { return !slices.Contains(t.trusted.audiences, a) })
}

func (t *token) checkAudience() error {
	if len(t.audiences()) == 0 {
		return fmt.Errorf("%s, want an --audience: %q", t.claims.show(t.audienceClaim()), t.trusted.audiences)
	}
	return nil
}

func (t *token) checkTime() error {
	exp, hasExp := t.claims.date("exp")
	iat, hasIat := t.claims.date("iat")
	nbf, hasNbf := t.claims.date("nbf")
	t.id.Expires = exp.Add(leeway)
	switch {
	case !hasExp || !hasIat:
		return fmt.Errorf("%s and %s, want seconds since 1970 in both", t.claims.show("exp"), t.claims.show("iat"))
	case !hasNbf && t.claims.has("nbf"):
		return fmt.Errorf("%s, want seconds since 1970", t.claims.show("nbf"))
	case !t.now.Before(t.id.Expires):
		return fmt.Errorf("%w: exp is %s, past by the node's clock, %s", ErrExpired, stamp(exp), stamp(t.now))
	case exp.Sub(iat) > maxLife:
		return fmt.Errorf("exp is %s after iat, want at most %s", exp.Sub(iat), maxLife)
	case t.now.Add(leeway).Before(iat):
		return fmt.Errorf("iat is %s, ahead of the node's clock, %s", stamp(iat), stamp(t.now))
	case t.now.Add(leeway).Before(nbf):
		return fmt.Errorf("nbf is %s, ahead of the node's clock, %s", stamp(nbf), stamp(t.now))
	}
	return nil
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Bearer takes the token from the request's Authorization header
// (RFC 6750 section 2.1). It reads no query parameter and no form field: URLs
// end up in logs. The errors are ErrMissing, also for another scheme,
// ErrTokenTooLarge, and ErrInvalid when there are two headers or the token has
// bytes that no token has.
func Bearer(r *http.Request) (string, error) {
	values := r.Header.Values("Authorization")
	if len(values) == 0 {
		return "", ErrMissing
	}
	if len(values) > 1 {
		return "", refuse(ReasonFormat, fmt.Errorf("%d Authorization headers, want one", len(values)))
	}
	scheme, token, _ := strings.Cut(values[0], " ")
	token = strings.Trim(token, " ")
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return "", ErrMissing
	}
	if len(token) > MaxToken {
		return "", tooLarge(token)
	}
	if !tokenBytes(token) {
		return "", refuse(ReasonFormat, errAlphabet)
	}
	return token, nil
}

var errAlphabet = errors.New("the token has characters that no JWT has")

// tokenBytes is true when s has only base64url digits and dots, which is all
// that a compact JWS is made of (RFC 7515 section 7.1).
func tokenBytes(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letter && !('0' <= c && c <= '9') && c != '-' && c != '_' && c != '.' {
			return false
		}
	}
	return true
}
