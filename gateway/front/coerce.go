package front

import (
	"bytes"
	"math"
	"reflect"
	"strconv"
	"strings"

	"rollcall/internal/parse"
)

// Many programs write every value as a text, or a text of digits as a number, and a
// list of one without its brackets: spreadsheets, shells, forms. Where a field takes
// one kind only it is plain what was meant.

// edit puts a text in the place of what lies between two places.
type edit struct {
	from, to int
	text     string
}

// edited is the text with every value in the form that its field takes.
func (s *scanner) edited() []byte {
	if len(s.edits) == 0 {
		return s.b
	}
	out, at := make([]byte, 0, len(s.b)+2*len(s.edits)), 0
	for _, e := range s.edits {
		out = append(append(out, s.b[at:e.from]...), e.text...)
		at = e.to
	}
	return append(out, s.b[at:]...)
}

// coerced reads the value of a field that takes one kind.
func (s *scanner) coerced(depth int, f *schema, kind reflect.Kind) error {
	c := s.next()
	start := s.at
	alone := kind == reflect.Slice && c != '[' && c != 'n'
	if alone {
		s.edits = append(s.edits, edit{start, start, "["})
	}
	if err := s.value(depth, f); err != nil {
		return err
	}
	if alone {
		s.edits = append(s.edits, edit{s.at, s.at, "]"})
		return nil
	}
	if canonical(s.b[start:s.at], kind) {
		return nil
	}
	said := string(s.b[start:s.at])
	if text := coerce(said, kind); text != said {
		s.edits = append(s.edits, edit{start, s.at, text})
	}
	return nil
}

// canonical tells whether a value is written as nearly all are, which costs nothing.
func canonical(said []byte, kind reflect.Kind) bool {
	switch c := said[0]; {
	case kind == reflect.String:
		return c == '"'
	case kind == reflect.Bool:
		return c == 't' || c == 'f'
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return c != '"' && !bytes.ContainsAny(said, ".eE")
	}
	return true
}

// coerce writes a value as its kind is written in JSON; what is of another kind stays.
func coerce(said string, kind reflect.Kind) string {
	inner, text := strings.CutPrefix(said, `"`)
	inner = strings.TrimSpace(strings.TrimSuffix(inner, `"`))
	switch c := said[0]; {
	case c == '{' || c == '[' || said == "null":
	case kind == reflect.String && !text:
		return strconv.Quote(said)
	case kind != reflect.Bool && (kind < reflect.Int || kind > reflect.Uint64):
	case inner == "": // an empty cell
		return "null"
	case kind == reflect.Bool:
		if b, err := parse.Bool(inner); err == nil {
			return strconv.FormatBool(b)
		}
	default:
		if n, ok := whole(inner); ok {
			return n
		}
	}
	return said
}

// whole writes a whole number without the zeros, the fraction or the exponent that
// some programs give it.
func whole(text string) (string, bool) {
	const exact = 1 << 53
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), true
	}
	v, err := strconv.ParseFloat(text, 64)
	return strconv.FormatInt(int64(v), 10), err == nil && v == math.Trunc(v) && math.Abs(v) < exact
}
