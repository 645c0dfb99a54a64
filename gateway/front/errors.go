package front

import (
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/messages"
)

// Errors that the gateway itself returns to clients.
var (
	ErrTooLarge    = &messages.Error{Code: "too_large", Text: "the body is larger than 64 KiB"}
	ErrTooSlow     = &messages.Error{Code: "too_slow", Text: "the request did not arrive in time"}
	ErrHeaders     = &messages.Error{Code: "too_many_headers", Text: "the request has more than 64 header fields"}
	ErrEncoding    = &messages.Error{Code: "unsupported_encoding", Text: "the body must be JSON, plain or gzip"}
	ErrTooManyIDs  = &messages.Error{Code: "too_many_ids", Text: "more users in one request than allowed"}
	ErrRate        = &messages.Error{Code: "rate_limited", Text: "too many requests, slow down", RetryAfter: time.Second}
	ErrConnections = &messages.Error{Code: "too_many_connections", Text: "the node has as many connections as it takes, try again later", RetryAfter: 5 * time.Second}
	ErrAddress     = &messages.Error{Code: "too_many_from_address", Text: "too many connections from one address", RetryAfter: 5 * time.Second}
	ErrMemory      = &messages.Error{Code: "memory_low", Text: "the node is short of memory and takes no new connections", RetryAfter: 10 * time.Second}
	ErrNotFound    = &messages.Error{Code: "not_found", Text: "there is nothing at this address"}
	ErrMethod      = &messages.Error{Code: "method_not_allowed", Text: "this address does not take this method"}
	ErrResync      = &messages.Error{Code: "resync", Text: "the feed no longer reaches back to the token: read the present state and go on without a token"}
	ErrFeedPart    = &messages.Error{Code: "feed_partial", Text: "more than 64 nodes keep users: their changes cannot be followed together"}
	ErrNoGateway   = &messages.Error{Code: "no_gateway", Text: "this node keeps presence for others and serves no clients: ask a node with the role gateway"}
	ErrConflict    = actors.ErrPolicyVersion
)

// statuses maps each error code to its HTTP status, for all protocols.
var statuses = map[string]int{
	"bad_request":      http.StatusBadRequest,
	"bad_json":         http.StatusBadRequest,
	"bad_id":           http.StatusBadRequest,
	"bad_state":        http.StatusBadRequest,
	"bad_duration":     http.StatusBadRequest,
	"bad_note":         http.StatusBadRequest,
	"too_many_ids":     http.StatusBadRequest,
	"no_session":       http.StatusNotFound,
	"not_found":        http.StatusNotFound,
	"resync":           http.StatusGone,
	"no_gateway":       http.StatusMisdirectedRequest,
	"feed_partial":     http.StatusMisdirectedRequest,
	"too_large":        http.StatusRequestEntityTooLarge,
	"too_slow":         http.StatusRequestTimeout,
	"too_many_headers": http.StatusRequestHeaderFieldsTooLarge,
	"forbidden":        http.StatusForbidden,
	"token_missing":    http.StatusUnauthorized, "token_too_large": http.StatusUnauthorized,
	"token_expired": http.StatusUnauthorized, "token_invalid": http.StatusUnauthorized,
	"too_many_subscriptions": http.StatusForbidden, "older_member": http.StatusServiceUnavailable,
	"subscription_limit": http.StatusForbidden, "publisher_full": http.StatusForbidden,
	"too_many_blocks":       http.StatusForbidden,
	"method_not_allowed":    http.StatusMethodNotAllowed,
	"version_conflict":      http.StatusPreconditionFailed,
	"unsupported_encoding":  http.StatusUnsupportedMediaType,
	"rate_limited":          http.StatusTooManyRequests,
	"publish_rate":          http.StatusTooManyRequests,
	"too_many_endpoints":    http.StatusTooManyRequests,
	"enumeration_guard":     http.StatusTooManyRequests,
	"too_many_from_address": http.StatusTooManyRequests,
	"internal":              http.StatusInternalServerError,
	"storage_failed":        http.StatusServiceUnavailable,
	"too_many_connections":  http.StatusServiceUnavailable,
	"memory_low":            http.StatusServiceUnavailable,
	"issuer_unavailable":    http.StatusServiceUnavailable,
	"overloaded":            http.StatusServiceUnavailable,
	"moved":                 http.StatusServiceUnavailable,
	"outcome_unknown":       http.StatusServiceUnavailable,
	"min_copies":            http.StatusServiceUnavailable,
	"going_away":            http.StatusServiceUnavailable,
	"storage_low":           http.StatusInsufficientStorage,
}

// Refusal converts any error to the code and text that a client gets. An unknown error becomes "internal", and its own
// text is dropped.
func Refusal(err error) *messages.Error {
	var token *auth.Error
	if errors.As(err, &token) {
		e := &messages.Error{Code: token.Code, Text: token.Text}
		if token == auth.ErrUnavailable {
			e.RetryAfter = 5 * time.Second
		}
		return e
	}
	e := messages.ErrorOf(err)
	// Errors of package presence end with ": presence: <sentinel>". Clients get only the part before it.
	if text, _, own := strings.Cut(e.Text, ": presence: "); own {
		return e.With(text)
	}
	return e
}

// usersError is an error that was caused by only some of the users in a request.
type usersError struct {
	error
	users []string
}

func (e usersError) Unwrap() error { return e.error }

// AboutUsers wraps err with the entries of list that caused it, given by their indexes.
// A client can then repeat its request without them.
func AboutUsers(err error, list []string, indexes []int) error {
	users := make([]string, len(indexes))
	for i, index := range indexes {
		users[i] = list[index]
	}
	return usersError{err, users}
}

// RefusedUsers returns the entries that AboutUsers has attached to err, or nil.
func RefusedUsers(err error) []string {
	var e usersError
	if errors.As(err, &e) {
		return e.users
	}
	return nil
}

// fieldError is an error that was caused by one field of a request.
type fieldError struct {
	error
	field string
}

func (e fieldError) Unwrap() error { return e.error }

// AboutField wraps err with the name of the field that caused it, so that a form can show it there.
func AboutField(err error, field string) error { return fieldError{err, field} }

// Status returns the HTTP status for an error code, or 500 for an unknown code.
func Status(code string) int {
	if s, ok := statuses[code]; ok {
		return s
	}
	return http.StatusInternalServerError
}

// RetryAfter formats d for the Retry-After header, in seconds rounded up. It returns "" if d is not positive.
func RetryAfter(d time.Duration) string {
	if d <= 0 {
		return ""
	}
	return strconv.Itoa(int(math.Ceil(d.Seconds())))
}

// ErrorBody is the JSON form of an error in HTTP responses and socket frames.
type ErrorBody struct {
	Code         string `json:"code"`
	Message      string `json:"message"`
	RetryAfterMS int64  `json:"retryAfterMs,omitempty"`
}

// Body returns the JSON form of e.
func Body(e *messages.Error) ErrorBody {
	return ErrorBody{e.Code, e.Text, e.RetryAfterMS()}
}

// WriteError writes err as a JSON response with the matching status.
func WriteError(w http.ResponseWriter, err error) {
	e := Refusal(err)
	Head(w, e)
	type body struct {
		ErrorBody
		Users []string `json:"users,omitempty"`
		Field string   `json:"field,omitempty"`
	}
	about, _ := errors.AsType[fieldError](err)
	WriteJSON(w, Status(e.Code), struct {
		Error body `json:"error"`
	}{body{Body(e), RefusedUsers(err), about.field}})
}

// Head sets the Retry-After and WWW-Authenticate headers if they apply to e.
func Head(w http.ResponseWriter, e *messages.Error) {
	if s := RetryAfter(e.RetryAfter); s != "" {
		w.Header().Set("Retry-After", s)
	}
	if Status(e.Code) == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="rollcall"`)
	}
}

// WriteJSON writes body as a JSON response that must not be cached.
func WriteJSON(w http.ResponseWriter, status int, body any) {
	b, err := json.Marshal(body)
	if err != nil {
		http.Error(w, "internal", http.StatusInternalServerError)
		return
	}
	WriteEncoded(w, status, b)
}

// WriteEncoded is like WriteJSON for a body that is encoded already.
func WriteEncoded(w http.ResponseWriter, status int, b []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(b) // an error means that the client has disconnected
}

// Actor converts an error from an actor call to the error for the client. An unexpected error is logged and becomes
// "internal".
func (f *Front) Actor(err error) error {
	if err == nil {
		return nil
	}
	e := Refusal(err)
	var own *messages.Error
	if e.Code == messages.ErrInternal.Code && !errors.As(err, &own) {
		f.Log.Error("request failed", "error", err)
	}
	if users := RefusedUsers(err); users != nil {
		return usersError{e, users}
	}
	return e
}
