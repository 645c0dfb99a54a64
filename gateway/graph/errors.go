package graph

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"rollcall/gateway/front"
	"rollcall/messages"
)

// Graph's error codes, as its documentation and public reports about the
// presence API show them.
const (
	codeBadRequest     = "BadRequest"
	codeUnauthorized   = "Unauthorized"
	codeDenied         = "Authorization_RequestDenied"
	codeNoResource     = "Request_ResourceNotFound"
	codeNoSegment      = "ResourceNotFound"
	codeNoImage        = "ImageNotFound"
	codeNotImplemented = "NotImplemented"
	codeFailedBefore   = "FailedDependency"
)

// codes maps an HTTP status to Graph's default error code for it.
var codes = map[int]string{
	http.StatusBadRequest:            codeBadRequest,
	http.StatusUnauthorized:          "InvalidAuthenticationToken",
	http.StatusForbidden:             "Forbidden",
	http.StatusNotFound:              "NotFound",
	http.StatusMethodNotAllowed:      "MethodNotAllowed",
	http.StatusRequestEntityTooLarge: "RequestEntityTooLarge",
	http.StatusUnsupportedMediaType:  "UnsupportedMediaType",
	http.StatusTooManyRequests:       "TooManyRequests",
	http.StatusInternalServerError:   "InternalServerError",
	http.StatusServiceUnavailable:    "ServiceUnavailable",
	http.StatusInsufficientStorage:   "InsufficientStorage",
}

// problem is an error response. code is Graph's error code, and detail is Rollcall's own, more specific code.
type problem struct {
	status int
	code   string
	text   string
	detail string
	retry  time.Duration
	allow  string // the Allow header of a 405 response
}

func (p *problem) Error() string { return p.code + ": " + p.text }

// bad returns a 400 error about a field of the request. Its message begins with the field's name.
func bad(field, format string, args ...any) error {
	return &problem{
		status: http.StatusBadRequest, code: codeBadRequest,
		text: field + ": " + fmt.Sprintf(format, args...), detail: messages.ErrBadRequest.Code,
	}
}

// within prefixes the message of err, which must not be nil, with a field's name.
func within(field string, err error) error {
	p := problemOf(err)
	p.text = field + ": " + p.text
	return p
}

// problemOf converts any error to a response. It leaves out the text of internal errors, which belongs only in the log.
func problemOf(err error) *problem {
	var p *problem
	if errors.As(err, &p) {
		return p
	}
	e := front.Refusal(err)
	status := front.Status(e.Code)
	return &problem{status: status, code: codes[status], text: e.Text, detail: e.Code, retry: e.RetryAfter}
}

// errorBody is Graph's error resource. Clients read the code and the request ids; innerError may hold a more specific
// code.
type errorBody struct {
	Error struct {
		Code       string     `json:"code"`
		Message    string     `json:"message"`
		InnerError innerError `json:"innerError"`
	} `json:"error"`
}

type innerError struct {
	Code    string `json:"code,omitempty"`
	Date    string `json:"date"`
	Request string `json:"request-id"`
	Client  string `json:"client-request-id"`
}

func (p *problem) body(t trace, now time.Time) *errorBody {
	b := &errorBody{}
	b.Error.Code, b.Error.Message = p.code, p.text
	b.Error.InnerError = innerError{
		Code: p.detail, Date: now.UTC().Format("2006-01-02T15:04:05"),
		Request: t.request, Client: t.client,
	}
	return b
}
