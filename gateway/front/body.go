package front

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"os"
	"strings"

	"golang.org/x/text/encoding/charmap"

	"rollcall/gateway/internal/lenientjson"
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
	unread.Report(w, unknown.Paths()...)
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

// recoded is a body in UTF-8 whose Content-Type names its charset.
func recoded(b []byte, charset string) ([]byte, error) {
	switch strings.ToLower(charset) {
	case "", "utf-8", "utf8", "us-ascii", "ascii", "utf-16", "utf-16le", "utf-16be", "unicode":
		return b, nil // saved.Text sees which
	case "iso-8859-1", "latin1", "windows-1252", "cp1252":
		return charmap.Windows1252.NewDecoder().Bytes(b)
	}
	return nil, ErrEncoding.With("the charset in Content-Type must be utf-8 or absent")
}

// checkMedia wants JSON, or nothing said, and gives the charset that is named.
func checkMedia(contentType string) (charset string, err error) {
	if contentType == "" {
		return "", nil
	}
	media, params, err := mime.ParseMediaType(contentType)
	if err != nil || media != "application/json" && !strings.HasSuffix(media, "+json") {
		return "", ErrEncoding.With("Content-Type must be application/json")
	}
	return params["charset"], nil
}

// Bounds of JSON input: the nesting depth, the number of values, and the characters of a number.
const (
	MaxDepth  = lenientjson.MaxDepth
	MaxValues = lenientjson.MaxValues
	MaxNumber = lenientjson.MaxNumber
)

// Names is embedded in a request that needs to know whether a missing field may have been sent under an unknown name.
type Names = lenientjson.Names

// Decode reads one JSON value strictly: valid UTF-8, no name twice in an
// object, nothing after it, within the bounds above. Failures of the text are
// ErrBadJSON with the place; the answer never repeats content. Unknown names are
// ignored, but for those that stand for a field: ErrBadRequest, when into has been
// read.
func Decode(b []byte, into any) error { return Usual.Decode(b, into) }

// Decode is the function Decode within these bounds.
func (most Bounds) Decode(b []byte, into any) error {
	_, err := most.decodeKnown(b, into)
	return err
}

// decodeKnown is like Decode, but also returns the objects with unknown names.
func (most Bounds) decodeKnown(b []byte, into any) (lenientjson.Unknown, error) {
	text, unknown, err := lenientjson.Decode(b, into, most.Values)
	if err != nil {
		return nil, err
	}
	if source, ok := into.(interface{ findOmitted([]byte) }); ok {
		source.findOmitted(text)
	}
	if most.Unknown != nil {
		unknown.Each(most.Unknown)
		return unknown, nil
	}
	return unknown, unknown.Misspelled(into)
}

// DecodeStrict is like Decode, but refuses all unknown names. It is for input from administrators.
func DecodeStrict(b []byte, into any) error { return lenientjson.DecodeStrict(b, into) }

// Query returns an error if q has a misspelling of one of the parameters.
func Query(q url.Values, parameters ...string) error { return lenientjson.Query(q, parameters...) }
