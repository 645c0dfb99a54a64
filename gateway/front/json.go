package front

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"rollcall/messages"
	"rollcall/saved"
)

// Bounds of JSON input. A value is a scalar, an object or an array; names in
// objects are not counted, so that a calendar of 256 entries fits.
const (
	MaxDepth  = 16
	MaxValues = 2000
	MaxNumber = 32 // characters
)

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

// decodeKnown is Decode that also returns the objects with unknown names.
func (most Bounds) decodeKnown(b []byte, into any) ([]unknownNames, error) {
	b, unknown, err := most.check(b, schemaOf(reflect.TypeOf(into)))
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(b, into); err != nil {
		return nil, badForm(err)
	}
	if source, ok := into.(interface{ findOmitted([]byte) }); ok {
		source.findOmitted(b)
	}
	if len(unknown) == 0 {
		return nil, nil
	}
	if named, ok := into.(interface{ hear([]unknownNames) }); ok {
		named.hear(unknown)
	}
	if most.Unknown != nil {
		listUnknown(unknown, most.Unknown)
		return unknown, nil
	}
	return unknown, misspelled(unknown, into)
}

// DecodeStrict is Decode that also refuses unknown names, for what an
// administrator writes.
func DecodeStrict(b []byte, into any) error {
	b, unknown, err := Usual.check(b, schemaOf(reflect.TypeOf(into)))
	if err == nil {
		err = misspelled(unknown, into)
	}
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	err = d.Decode(into)
	if err == nil {
		return nil
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok { // it has no type
		return ErrBadJSON.With("unknown field " + name)
	}
	return badForm(err)
}

// badForm names the field that did not fit, not what was in it.
func badForm(err error) *messages.Error {
	if t, ok := err.(*json.UnmarshalTypeError); ok && t.Field != "" { //nolint:errorlint // Unmarshal returns it bare
		return ErrBadJSON.With(fmt.Sprintf("field %q must be %s", strings.TrimPrefix(t.Field, "Source."), wanted(t.Type)))
	}
	if e, ok := err.(*messages.Error); ok { //nolint:errorlint // an UnmarshalJSON of ours returns it bare
		return e
	}
	return ErrBadJSON
}

// wanted says in the words of JSON what a field takes.
func wanted(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a text in quotation marks"
	case reflect.Bool:
		return "true or false, without quotation marks"
	case reflect.Slice:
		return "a list in brackets, also of one"
	case reflect.Struct, reflect.Map:
		return "an object in braces (PowerShell's ConvertTo-Json writes deep ones with -Depth 9)"
	}
	return "a whole number in its range, without quotation marks"
}

// check walks the text once and allocates nothing for flat input. It gives the
// text in UTF-8, and the objects that have names which f lacks.
func (most Bounds) check(b []byte, f *schema) ([]byte, []unknownNames, error) {
	b, err := saved.Text(b)
	if err != nil {
		return nil, nil, ErrBadJSON.With("the text " + err.Error())
	}
	if !utf8.Valid(b) {
		return nil, nil, ErrBadJSON.With(fmt.Sprintf("the text is not UTF-8, at byte %d: save or send it as UTF-8, or name its charset in Content-Type", invalidAt(b)))
	}
	s := scanner{b: b, most: most.Values}
	if err := s.whole(f); err != nil {
		return nil, nil, err
	}
	return s.edited(), s.unknown, nil
}

// invalidAt is the place of the first byte that is no UTF-8.
func invalidAt(b []byte) int {
	at := 0
	for at < len(b) {
		r, size := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	return at
}
