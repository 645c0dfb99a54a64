// Package lenientjson decodes the JSON that people and scripts send. It accepts a value of the wrong type if the
// meaning is clear, such as "3" for 3, and explains syntax errors and misspelled field names.
//
//	bytes ─▶ scanner: bounds, duplicates, type conversions ─▶ encoding/json ─▶ Unknown: names without a field
//
// It owns the bounds of JSON input. An error gives a position or a field name and never repeats a value, which may be
// private. The package does no I/O.
package lenientjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"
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

// ErrBadJSON is the error for input that is not JSON of the expected form.
var ErrBadJSON = &messages.Error{Code: "bad_json", Text: "the body is not JSON of the form expected here"}

// Decode decodes b into the value that into points to. b must be a single JSON value within MaxDepth, MaxNumber and
// maxValues, without duplicate names in an object. Decode returns the text after conversion to UTF-8 and to the
// fields' types, and the objects that have unknown names.
func Decode(b []byte, into any, maxValues int) (text []byte, unknown Unknown, err error) {
	text, unknown, err = check(b, schemaOf(reflect.TypeOf(into)), maxValues)
	if err != nil {
		return nil, nil, err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return nil, nil, badForm(err)
	}
	if len(unknown) > 0 {
		if named, ok := into.(interface{ setUnknown(Unknown) }); ok {
			named.setUnknown(unknown)
		}
	}
	return text, unknown, nil
}

// DecodeStrict is Decode that also refuses unknown names, for what an
// administrator writes.
func DecodeStrict(b []byte, into any) error {
	b, unknown, err := check(b, schemaOf(reflect.TypeOf(into)), MaxValues)
	if err == nil {
		err = unknown.Misspelled(into)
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
func check(b []byte, f *schema, maxValues int) ([]byte, Unknown, error) {
	b, err := saved.Text(b)
	if err != nil {
		return nil, nil, ErrBadJSON.With("the text " + err.Error())
	}
	if !utf8.Valid(b) {
		return nil, nil, ErrBadJSON.With(fmt.Sprintf("the text is not UTF-8, at byte %d: save or send it as UTF-8, or name its charset in Content-Type", invalidAt(b)))
	}
	s := scanner{b: b, most: maxValues}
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

// schema is what a decoder reads of an object: the names of a struct's fields and
// the schemas of what is under them, nil where anything may be.
type schema struct {
	fields []string
	parts  map[string]*schema
	kinds  map[string]reflect.Kind // of the fields; invalid where anything may be
}

var schemas sync.Map // reflect.Type to *schema

// schemaOf is the schema of what is decoded into a value of type t.
func schemaOf(t reflect.Type) *schema {
	for t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) {
		if reflect.PointerTo(t).Implements(unmarshaler) {
			return nil
		}
		t = t.Elem()
	}
	if t == nil || t.Kind() != reflect.Struct || reflect.PointerTo(t).Implements(unmarshaler) {
		return nil
	}
	if f, ok := schemas.Load(t); ok {
		return f.(*schema)
	}
	f := &schema{parts: make(map[string]*schema), kinds: make(map[string]reflect.Kind)}
	f.add(t)
	schemas.Store(t, f)
	return f
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

func (f *schema) add(t reflect.Type) {
	for i := range t.NumField() {
		field := t.Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" && field.Anonymous {
			f.add(field.Type)
			continue
		}
		if name == "" {
			name = field.Name
		}
		if field.IsExported() && name != "-" {
			f.fields = append(f.fields, name)
			f.parts[name], f.kinds[name] = schemaOf(field.Type), kindOf(field.Type)
		}
	}
}

// kindOf is what a field takes, where the decoder alone reads it.
func kindOf(t reflect.Type) reflect.Kind {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if reflect.PointerTo(t).Implements(unmarshaler) {
		return reflect.Invalid
	}
	return t.Kind()
}

// part is the schema of what is under a name, and its kind. The decoder matches names
// without regard to case.
func (f *schema) part(name []byte) (part *schema, kind reflect.Kind, known bool) {
	if f == nil {
		return nil, 0, true
	}
	if part, known = f.parts[string(name)]; known {
		return part, f.kinds[string(name)], true
	}
	for _, field := range f.fields {
		if strings.EqualFold(field, string(name)) {
			return f.parts[field], f.kinds[field], true
		}
	}
	return nil, 0, false
}
