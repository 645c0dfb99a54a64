package graph

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rollcall/gateway/graph/internal/odata"
	"rollcall/internal/directory"
)

// attribute is a property of an entry that $filter and $search can compare.
type attribute[T any] struct {
	holds   func(entry *T, test func(value string) bool) bool // reports whether any of the property's values passes the test
	indexed bool                                              // the directory's search covers the property
}

// attributes are the comparable properties of one entity type, by name. The entry "" is used for a $search that names
// no property.
type attributes[T any] map[string]attribute[T]

func indexed[T any](value func(*T) string) attribute[T] {
	a := unindexed(value)
	a.indexed = true
	return a
}

func unindexed[T any](value func(*T) string) attribute[T] {
	return attribute[T]{holds: func(entry *T, test func(string) bool) bool { return test(value(entry)) }}
}

func constant[T any](value string) attribute[T] { return unindexed(func(*T) string { return value }) }

// matcher is a compiled condition. The zero value matches everything.
type matcher[T any] struct {
	matches func(*T) bool
	words   string // search words that narrow the candidates without losing a match; may be empty
}

// predicate returns the matcher as a filter function for the directory's queries.
func (m matcher[T]) predicate() func(T) bool {
	if m.matches == nil {
		return nil
	}
	entry := new(T) // one allocation for the whole scan
	return func(e T) bool {
		*entry = e
		return m.matches(entry)
	}
}

// matcherOf compiles the $filter and the $search of a request.
func matcherOf[T any](options odata.Options, of attributes[T]) (none matcher[T], err error) {
	var parts []matcher[T]
	for _, option := range []struct {
		name  string
		parse func(string) (odata.Condition, error)
	}{{"$filter", odata.ParseFilter}, {"$search", odata.ParseSearch}} {
		if options[option.name] == "" {
			continue
		}
		var m matcher[T]
		c, err := option.parse(options[option.name])
		if err == nil {
			m, err = of.compile(c)
		}
		if err != nil {
			return none, bad(option.name, "%s", err)
		}
		parts = append(parts, m)
	}
	if len(parts) == 0 {
		return none, nil
	}
	return allOf(parts), nil
}

func (of attributes[T]) compile(c odata.Condition) (none matcher[T], err error) {
	parts := make([]matcher[T], len(c.Operands))
	for i, operand := range c.Operands {
		if parts[i], err = of.compile(operand); err != nil {
			return none, err
		}
	}
	switch c.Operator {
	case odata.And:
		return allOf(parts), nil
	case odata.Or:
		return anyOf(parts), nil
	case odata.Not:
		return matcher[T]{matches: func(entry *T) bool { return !parts[0].matches(entry) }}, nil
	}
	names := slices.Sorted(maps.Keys(of))
	at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, c.Property) })
	if at < 0 {
		return none, fmt.Errorf("the property %q is not supported, only %s", clip(c.Property), strings.Join(names[1:], ", "))
	}
	a, test := of[names[at]], testOf(c)
	m := matcher[T]{matches: func(entry *T) bool { return a.holds(entry, test) }}
	if a.indexed && len(c.Values) == 1 && c.Operator != odata.EndsWith && len(directory.Words(c.Values[0])) > 0 {
		m.words = c.Values[0]
	}
	return m, nil
}

func allOf[T any](parts []matcher[T]) matcher[T] {
	longest := slices.MaxFunc(parts, func(a, b matcher[T]) int { return len(a.words) - len(b.words) })
	return matcher[T]{words: longest.words, matches: func(entry *T) bool {
		return !slices.ContainsFunc(parts, func(m matcher[T]) bool { return !m.matches(entry) })
	}}
}

func anyOf[T any](parts []matcher[T]) matcher[T] {
	m := matcher[T]{matches: func(entry *T) bool {
		return slices.ContainsFunc(parts, func(m matcher[T]) bool { return m.matches(entry) })
	}}
	if !slices.ContainsFunc(parts, func(other matcher[T]) bool { return other.words != parts[0].words }) {
		m.words = parts[0].words
	}
	return m
}

// testOf returns the test of one value for a comparison. Every test ignores letter case, and all but eq ignore accents.
func testOf(c odata.Condition) func(string) bool {
	first := directory.Fold(c.Values[0])
	switch c.Operator {
	case odata.StartsWith:
		return func(value string) bool { return strings.HasPrefix(directory.Fold(value), first) }
	case odata.EndsWith:
		return func(value string) bool { return strings.HasSuffix(directory.Fold(value), first) }
	case odata.Search:
		return directory.Matcher(c.Values[0])
	}
	if len(c.Values) == 1 {
		return func(value string) bool { return strings.EqualFold(value, c.Values[0]) }
	}
	set := make(map[string]bool, len(c.Values))
	for _, value := range c.Values {
		set[strings.ToLower(value)] = true
	}
	return func(value string) bool { return set[strings.ToLower(value)] }
}
