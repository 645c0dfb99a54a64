package front

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"rollcall/internal/unread"
)

// MaxBody bounds a request's body, in bytes, packed and unpacked.
const MaxBody = 64 << 10

// Bounds are what the body of one kind of request may hold. More is asked once
// before more than MaxBody bytes are read; its error refuses the request.
type Bounds struct {
	Bytes, Values int
	More          func() error
	// Unknown, if set, is called with the path of each field that is not read, and no such field is refused.
	Unknown func(path string)
}

// Usual are the bounds of all requests for which no others are documented.
var Usual = Bounds{Bytes: MaxBody, Values: MaxValues}

// DecodeJSON reads a request's body into v as Decode does. The body may be
// gzip; both its forms are bounded. An absent Content-Type counts as JSON. A
// body that is not there is ErrBadJSON; see DecodeOptional. Fields that have no
// effect are listed in the header Rollcall-Ignored of the answer.
func DecodeJSON(w http.ResponseWriter, r *http.Request, v any) error {
	b, err := ReadBody(w, r)
	if err != nil {
		return err
	}
	unknown, err := Usual.decodeKnown(b, v)
	unread.Report(w, ignoredPaths(unknown)...)
	if some, ok := v.(interface{ Fields() []string }); ok && err == nil {
		unread.Report(w, unread.Fields(v, some.Fields())...)
	}
	return err
}

// DecodeOptional is DecodeJSON for requests that need no body: an empty one
// leaves v as it is.
func (most Bounds) DecodeOptional(w http.ResponseWriter, r *http.Request, v any) error {
	b, err := most.readBody(w, r)
	if err != nil || len(b) == 0 {
		return err
	}
	return most.Decode(b, v)
}

// ReadBody reads a request's body within the bounds of DecodeJSON.
func ReadBody(w http.ResponseWriter, r *http.Request) ([]byte, error) { return Usual.readBody(w, r) }

func (most Bounds) readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	charset, err := checkMedia(r.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	body := io.Reader(http.MaxBytesReader(w, r.Body, int64(most.Bytes)))
	switch strings.ToLower(strings.TrimSpace(r.Header.Get("Content-Encoding"))) {
	case "", "identity":
	case "gzip", "x-gzip":
		unpacked, err := gzip.NewReader(body)
		if err != nil {
			return nil, most.bodyError(err)
		}
		body = unpacked
	default:
		w.Header().Set("Accept-Encoding", "gzip")
		return nil, ErrEncoding.With("Content-Encoding must be gzip or absent")
	}
	b, err := most.readAll(body)
	if err != nil {
		return nil, err
	}
	return recoded(b, charset)
}

func (most Bounds) readAll(body io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(body, MaxBody+1))
	if err == nil && len(b) > MaxBody && most.Bytes > MaxBody {
		if err := most.More(); err != nil {
			return nil, err
		}
		rest := bytes.NewBuffer(b)
		_, err = rest.ReadFrom(io.LimitReader(body, int64(most.Bytes-len(b))+1))
		b = rest.Bytes()
	}
	if err != nil {
		return nil, most.bodyError(err)
	}
	if len(b) > most.Bytes {
		return nil, most.tooLarge()
	}
	return b, nil
}

func (most Bounds) tooLarge() error {
	return ErrTooLarge.With(fmt.Sprintf("the body is larger than %d KiB", most.Bytes>>10))
}

func (most Bounds) bodyError(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return most.tooLarge()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return ErrTooSlow
	}
	return ErrBadJSON.With("the body could not be read to its end, or is not gzip as it says")
}
