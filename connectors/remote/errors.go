package remote

import (
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/internal/lazy"
)

// Refusal is an error of a CheckRedirect function whose text is safe to show. Client.Do returns it unchanged.
type Refusal string

func (e Refusal) Error() string { return string(e) }

// RequestError is a request that could not be sent, or got no answer.
type RequestError struct {
	text  string
	cause error // for the operator's log; it may name the host, and may be nil
}

func (e *RequestError) Error() string { return e.text }
func (e *RequestError) Unwrap() error { return e.cause }

// StatusError is an answer whose status is not 2xx.
type StatusError struct {
	Status     int
	Code       string // the service's own code for the error; may be empty
	retryAfter time.Duration
}

func newStatusError(resp *http.Response, code string) *StatusError {
	e := &StatusError{Status: resp.StatusCode, Code: SafeCode(code)}
	header := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(header, 64); err == nil && seconds >= 0 && seconds < math.MaxInt32 { // Graph sends fractions
		e.retryAfter = time.Duration(seconds * float64(time.Second))
	} else if at, err := http.ParseTime(header); err == nil {
		e.retryAfter = time.Until(at)
	}
	return e
}

func (e *StatusError) Error() string {
	text := strings.TrimSpace(strconv.Itoa(e.Status) + " " + http.StatusText(e.Status))
	if e.Code != "" {
		text += " (" + e.Code + ")"
	}
	return text
}

// HasStatus reports whether err is a [*StatusError] with one of the given statuses.
func HasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*StatusError](err)
	return ok && slices.Contains(statuses, e.Status)
}

// rateCodes are the codes with which Google's status 403 means that there were too many requests.
var rateCodes = []string{"rateLimitExceeded", "userRateLimitExceeded", "quotaExceeded", "dailyLimitExceeded"}

// Throttled reports whether err means that the server wants fewer requests, and the pause that it has asked for, if any.
func Throttled(err error) (pause time.Duration, throttled bool) {
	e, ok := errors.AsType[*StatusError](err)
	if !ok {
		return 0, false
	}
	return e.retryAfter, e.Status == http.StatusTooManyRequests ||
		e.Status == http.StatusServiceUnavailable && e.retryAfter > 0 ||
		e.Status == http.StatusForbidden && slices.Contains(rateCodes, e.Code)
}

// Denied reports whether err means that the connector could not sign in or lacks a permission. An administrator who mends
// that expects the connector to work at once.
func Denied(err error) bool {
	_, throttled := Throttled(err)
	return !throttled && (errors.As(err, new(*TokenError)) || HasStatus(err, http.StatusUnauthorized, http.StatusForbidden))
}

var codePattern = lazy.Regexp(`^[\w.]{1,80}$`)

// SafeCode returns a service's error code if it is one word, and otherwise "". Free text could quote a calendar.
func SafeCode(code string) string {
	if codePattern().MatchString(code) {
		return code
	}
	return ""
}

// SecretError returns the error to show to people when a file with credentials cannot be used. It wraps the cause for the
// operator's log.
func SecretError(cause error) error {
	return &RequestError{"the connector cannot read its credentials", cause}
}
