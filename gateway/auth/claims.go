package auth

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4/json" // unlike encoding/json, it refuses duplicate names
)

// claims is a JSON object: a token's payload, its header, or an object nested in one of them.
type claims map[string]json.RawMessage

func decode(part string) (c claims, err error) {
	data, err := base64.RawURLEncoding.DecodeString(part)
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	return c, err
}

// find returns the raw value of a claim, or nil if it is missing or null. It first tries name literally, because
// Auth0's claim names are URLs with dots. Then it tries name as a dotted path into nested objects, whose outer names
// may contain dots too.
func (c claims) find(name string) json.RawMessage {
	if raw := c[name]; len(raw) > 0 && string(raw) != "null" {
		return raw
	}
	for i := range len(name) {
		if name[i] != '.' || c[name[:i]] == nil {
			continue
		}
		if raw := c.object(name[:i]).find(name[i+1:]); raw != nil {
			return raw
		}
	}
	return nil
}

func (c claims) has(name string) bool { return c.find(name) != nil }

func (c claims) hasAny(names ...string) bool { return slices.ContainsFunc(names, c.has) }

// first returns the first of the names that has a claim, or "".
func (c claims) first(names ...string) string {
	if i := slices.IndexFunc(names, c.has); i >= 0 {
		return names[i]
	}
	return ""
}

// values returns a claim as strings: the elements of a list, the member names of an object, or a single string, number
// or boolean.
func (c claims) values(name string) []string {
	raw := c.find(name)
	switch {
	case raw == nil:
		return nil
	case name == "scope" || name == "scp":
		return c.words(name)
	case raw[0] == '"' || raw[0] == '[':
		return c.list(name)
	case raw[0] == '{':
		members, _ := as[claims](raw)
		return slices.Sorted(maps.Keys(members))
	}
	return []string{string(raw)}
}

// unverified reports whether the issuer does not vouch for a claim, as with email_verified for email
// (OpenID Connect Core section 5.1). Where that claim is present, anything but a clear true counts as false.
func (c claims) unverified(name string) bool {
	raw := c.find(name + "_verified")
	if raw == nil {
		return false
	}
	verdict := cmp.Or(c.id(name+"_verified"), string(raw))
	return !strings.EqualFold(verdict, "true") && verdict != "1"
}

// as decodes a claim into a T. It reports false if the claim is missing or has another type.
func as[T any](raw json.RawMessage) (T, bool) {
	var zero T
	if raw == nil {
		return zero, false
	}
	var v T // escapes to the heap, so it is declared after the early return
	if json.Unmarshal(raw, &v) != nil {
		return zero, false
	}
	return v, true
}

// asText is a faster as[string]. A string without escapes needs no decoding, because it was validated with its
// enclosing object.
func asText(raw json.RawMessage) (string, bool) {
	switch {
	case len(raw) < 2 || raw[0] != '"':
		return "", false
	case bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw):
		return string(raw[1 : len(raw)-1]), true
	}
	return as[string](raw)
}

func (c claims) object(name string) claims {
	inner, _ := as[claims](c[name])
	return inner
}

func (c claims) text(name string) string {
	s, _ := asText(c.find(name))
	return s
}

// list returns a claim that is a list of strings or a single string.
func (c claims) list(name string) []string {
	if s, ok := asText(c.find(name)); ok {
		return []string{s}
	}
	list, _ := as[[]string](c.find(name))
	return list
}

// words returns a claim that is a list of strings or one space-separated string.
func (c claims) words(name string) []string {
	if s, ok := asText(c.find(name)); ok {
		return strings.Fields(s)
	}
	return c.list(name)
}

// id returns a claim that is a string, a list of one string, or an unsigned integer. Otherwise it returns "".
func (c claims) id(name string) string {
	if list := c.list(name); len(list) == 1 {
		return list[0]
	}
	if digits := string(c.find(name)); strings.Trim(digits, "0123456789") == "" {
		return digits
	}
	return ""
}

// date returns a claim that holds seconds since 1970 (RFC 7519 section 2), up to the year 5138.
func (c claims) date(name string) (time.Time, bool) {
	sec, ok := as[float64](c.find(name))
	if !ok || sec < 0 || sec >= 1e11 {
		return time.Time{}, false
	}
	whole := int64(sec)
	return time.Unix(whole, int64((sec-float64(whole))*1e9)), true
}

// show formats a claim for a log or a terminal, truncated and without control characters.
func (c claims) show(name string) string {
	const most = 160
	value := string(c.find(name))
	if value == "" {
		return name + " is missing"
	}
	if len(value) > most {
		value = cut(value, most) + "..."
	}
	return name + " is " + strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, value)
}
