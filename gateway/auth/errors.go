package auth

import (
	"errors"
	"strings"
)

// Error is one way in which a token is refused. Code is its name on the wire
// and Text may be shown to the caller; both are constant, so that an answer
// tells an attacker nothing about the check that failed. The reason, meant for
// the log alone, is in the error that wraps it.
type Error struct {
	Code string
	Text string
}

// The kinds of refusal. All but ErrUnavailable are the caller's fault and are
// answered with 401; ErrUnavailable is ours and is answered with 503.
var (
	ErrMissing       = &Error{"token_missing", "A bearer token is required."}
	ErrTokenTooLarge = &Error{"token_too_large", "The token is larger than 16 KiB."}
	ErrExpired       = &Error{"token_expired", "The token has expired."}
	ErrInvalid       = &Error{"token_invalid", "The token is not valid for this service."}
	ErrUnavailable   = &Error{"issuer_unavailable", "The token cannot be checked at the moment."}
)

// Error gives the code, to which the wrapping error adds the reason.
func (e *Error) Error() string { return "auth: " + e.Code }

// Reason is the check that a token has failed, for the log and the metrics.
type Reason string

// The reasons.
const (
	ReasonMissing     Reason = "missing"
	ReasonSize        Reason = "size"
	ReasonFormat      Reason = "format"
	ReasonAlgorithm   Reason = "algorithm"
	ReasonIssuer      Reason = "issuer"
	ReasonUnavailable Reason = "issuer_unavailable"
	ReasonSignature   Reason = "signature"
	ReasonAudience    Reason = "audience"
	ReasonExpired     Reason = "expired"
	ReasonTime        Reason = "time"
	ReasonTenant      Reason = "tenant"
	ReasonApplication Reason = "application"
	ReasonPermissions Reason = "permissions"
	ReasonUser        Reason = "user"
	ReasonRevoked     Reason = "revoked"
)

// Reasons lists all that ReasonOf returns.
func Reasons() []Reason {
	all := []Reason{ReasonMissing, ReasonSize, ReasonUnavailable, ReasonExpired, ReasonRevoked}
	for _, c := range checks {
		all = append(all, c.reason)
	}
	return all
}

// ReasonOf classifies an error of Bearer or Verify.
func ReasonOf(err error) Reason {
	var r *refusal
	switch {
	case errors.Is(err, ErrMissing):
		return ReasonMissing
	case errors.Is(err, ErrTokenTooLarge):
		return ReasonSize
	case errors.Is(err, ErrUnavailable):
		return ReasonUnavailable
	case errors.Is(err, ErrExpired):
		return ReasonExpired
	case errors.As(err, &r):
		return r.reason
	}
	return ReasonFormat
}

// maxDetail bounds what a refused token can add to a log line, in bytes.
const maxDetail = 440

// refusal is a failed check.
type refusal struct {
	kind   *Error
	reason Reason
	detail string // what came and what is wanted
}

// refuse makes a check's error a refusal: ErrInvalid, unless it wraps another kind.
func refuse(reason Reason, err error) *refusal {
	r := &refusal{kind: ErrInvalid, reason: reason}
	errors.As(err, &r.kind)
	r.detail = cut(strings.TrimPrefix(err.Error(), r.kind.Error()+": "), maxDetail)
	return r
}

func (r *refusal) Error() string { return r.kind.Error() + ": " + r.detail }
func (r *refusal) Unwrap() error { return r.kind }

// cut shortens s to at most n bytes and leaves valid UTF-8.
func cut(s string, n int) string {
	return strings.ToValidUTF8(s[:min(len(s), n)], "")
}
