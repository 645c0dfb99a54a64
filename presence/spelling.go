package presence

import (
	"slices"
	"strings"
	"time"
	"unicode"
)

// Ids are compared as those who gave them mean them. This file alone decides
// what two texts name the same thing; everything that reads an id asks it.

// PlainID takes off an id what other programs put around and into it: blanks and
// line ends, braces, marks without width, and letters, digits and hyphens in
// forms that look like those of ASCII. Letter case stays.
func PlainID(s string) string {
	if isIDText(s) {
		return s
	}
	s = strings.TrimSpace(strings.Map(plainRune, s))
	for _, pair := range []string{"{}", "()"} {
		if n := len(s); n >= 2 && s[0] == pair[0] && s[n-1] == pair[1] {
			return strings.TrimSpace(s[1 : n-1])
		}
	}
	return s
}

// SplitIDs parts ids that were written into one text, as in a cell of a spreadsheet
// or behind one parameter: none has a comma or a semicolon in it.
func SplitIDs(list []string) []string {
	if !slices.ContainsFunc(list, func(s string) bool { return strings.ContainsAny(s, ",;") }) {
		return list
	}
	var ids []string
	for _, s := range list {
		for _, id := range strings.FieldsFunc(s, func(c rune) bool { return c == ',' || c == ';' }) {
			if strings.TrimSpace(id) != "" {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

func plainRune(c rune) rune {
	const wide, ascii = 0xff01, '!' // where the full-width forms of ASCII begin
	switch {
	case c < 0x80:
		return c
	case unicode.Is(unicode.Cf, c):
		return -1
	case unicode.Is(unicode.Pd, c), c == 0x2212: // hyphens, dashes, and the sign for minus
		return '-'
	case c >= wide && c < wide+('~'-ascii)+1:
		return c - wide + ascii
	}
	return c
}

// anyGUID reads a GUID in every form that is written: in capitals, in braces,
// without hyphens, as a URN.
func anyGUID(s string) (id [16]byte, ok bool) {
	if id, _, ok = parseGUID(s); ok {
		return id, true
	}
	const urn = "urn:uuid:"
	if s = PlainID(s); len(s) > len(urn) && strings.EqualFold(s[:len(urn)], urn) {
		s = s[len(urn):]
	}
	if len(s) == 32 {
		s = s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
	}
	id, _, ok = parseGUID(s)
	return id, ok
}

// GUIDText is a GUID in its usual form, 36 characters in lower case; false for
// what is none.
func GUIDText(s string) (string, bool) {
	id, ok := anyGUID(s)
	var b [guidLen]byte
	putGUID(b[:], &id)
	return string(b[:]), ok
}

// Resolve gives changes of applications' sessions and of calls the keys under
// which the record has what they name: the same GUID may have been written in
// another form. A key that is there twice is changed once and cleared otherwise.
// Clients' own sessions keep the names that their endpoints have. It changes ms.
func (r *Record) Resolve(ms []Mutation, now time.Time) []Mutation {
	var clear []Mutation
	for i := range ms {
		same := r.others(ms[i].Key, now)
		if len(same) == 0 {
			continue
		}
		if e, _ := r.Get(ms[i].Key); !e.Live(now) {
			ms[i].Key, same = same[0], same[1:]
		}
		for _, k := range same {
			clear = append(clear, Mutation{Op: Clear, Key: k})
		}
	}
	return append(ms, clear...)
}

// others are the keys of live elements that name the same as k in another form.
func (r *Record) others(k Key, now time.Time) (keys []Key) {
	id, ok := k.guid()
	if !ok {
		return nil
	}
	kind, _ := k.Split()
	for _, e := range r.Kind(kind) {
		if other, ok := e.Key.guid(); ok && other == id && e.Key != k && e.Live(now) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// guid is the one that an application has chosen for its session, or a call's.
func (k Key) guid() (id [16]byte, ok bool) {
	switch kind, name := k.Split(); kind {
	case KindCall:
		return anyGUID(name)
	case KindSession:
		if own, app := strings.CutPrefix(name, "@"); app {
			return anyGUID(own)
		}
	}
	return id, false
}
