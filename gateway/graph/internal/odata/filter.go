package odata

import (
	"errors"
	"regexp"
	"strings"
)

var errFilter = errors.New("want the ids of the presences, as in id in ('...','...'), with each apostrophe in an id doubled")

var (
	comparison  = regexp.MustCompile(`(?i)^\s*id\s+(?:(eq)\s+|in\s*\()`)
	disjunction = regexp.MustCompile(`(?i)^\s+or\b`)
)

// FilterIDs returns the ids that a filter names: id eq 'a' or id in ('a','b'), any number of times
// with or between them. An id without blanks, commas and brackets needs no quotation marks.
// Empty entries of a list are skipped, but a filter must name at least one id.
func FilterIDs(filter string) (ids []string, err error) {
	for rest := filter; ; {
		m := comparison.FindStringSubmatch(rest)
		if m == nil {
			return nil, errFilter
		}
		var ok bool
		if rest = rest[len(m[0]):]; m[1] != "" {
			ids, rest, ok = appendValue(ids, rest)
		} else {
			ids, rest, ok = appendList(ids, rest)
		}
		or := disjunction.FindString(rest)
		switch {
		case ok && or != "":
			rest = rest[len(or):]
		case ok && len(ids) > 0 && strings.Trim(rest, blanks) == "":
			return ids, nil
		default:
			return nil, errFilter
		}
	}
}

// appendList reads values up to the closing bracket.
func appendList(ids []string, text string) (_ []string, rest string, ok bool) {
	for {
		if ids, text, ok = appendValue(ids, strings.TrimLeft(text, blanks)); !ok {
			return nil, "", false
		}
		text = strings.TrimLeft(text, blanks)
		if rest, ok := strings.CutPrefix(text, ")"); ok {
			return ids, rest, true
		}
		if text, ok = strings.CutPrefix(text, ","); !ok {
			return nil, "", false
		}
	}
}

// appendValue reads a literal or a bare word. A word that begins with @ is a parameter alias, and
// is refused because it would be taken for a name.
func appendValue(ids []string, text string) (_ []string, rest string, ok bool) {
	value, rest, ok := cutLiteral(text)
	if !ok {
		end := strings.IndexAny(text, ",()"+blanks)
		if end < 0 {
			end = len(text)
		}
		value, rest = text[:end], text[end:]
		if strings.IndexAny(value, `'"@`) == 0 || strings.HasSuffix(value, "'") || strings.HasSuffix(value, `"`) {
			return nil, "", false
		}
	}
	if strings.Trim(value, blanks) != "" {
		ids = append(ids, value)
	}
	return ids, rest, true
}
