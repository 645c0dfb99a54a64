package scim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	filter "github.com/scim2/filter-parser/v2"
)

// Limits on a filter. They are needed because the parser's time grows exponentially with the depth of brackets.
const (
	maxFilterBytes    = 2048
	maxFilterBrackets = 6
)

var (
	quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	// entraValuePath matches Entra's emails[type eq "work"].value eq "x", which is outside the RFC's grammar.
	entraValuePath = regexp.MustCompile(`\]\.(\w+ eq "\d+")`)
)

// literals holds the strings of a filter or path while it is parsed, because the parser does not decode escapes.
type literals []string

// extract returns text with each string replaced by its index in l.
func (l *literals) extract(text string) (syntax string, err error) {
	if len(text) > maxFilterBytes {
		return "", fmt.Errorf("the limit is %d bytes", maxFilterBytes)
	}
	syntax = quoted.ReplaceAllStringFunc(text, func(q string) string {
		var value string
		if json.Unmarshal([]byte(q), &value) != nil {
			value = q[1 : len(q)-1] // some senders do not escape the backslash in DOMAIN\name
		}
		*l = append(*l, value)
		return strconv.Quote(strconv.Itoa(len(*l) - 1))
	})
	if strings.Count(syntax, "(")+strings.Count(syntax, "[") > maxFilterBrackets {
		return "", fmt.Errorf("the limit is %d pairs of brackets", maxFilterBrackets)
	}
	return syntax, nil
}

// restore puts the strings back into a parsed expression.
func (l literals) restore(e filter.Expression) {
	switch e := e.(type) {
	case *filter.LogicalExpression:
		l.restore(e.Left)
		l.restore(e.Right)
	case *filter.NotExpression:
		l.restore(e.Expression)
	case *filter.ValuePath:
		l.restore(e.ValueFilter)
	case *filter.AttributeExpression:
		index, _ := e.CompareValue.(string)
		if i, err := strconv.Atoi(index); err == nil && i >= 0 && i < len(l) {
			e.CompareValue = l[i]
		}
	}
}

// parseFilter returns nil for an empty filter.
func parseFilter(text string) (filter.Expression, error) {
	if text = strings.TrimSpace(text); text == "" {
		return nil, nil
	}
	var values literals
	syntax, err := values.extract(text)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "invalidFilter", "filter: %v", err)
	}
	e, err := filter.ParseFilter([]byte(entraValuePath.ReplaceAllString(syntax, " and $1]")))
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "invalidFilter", `filter: is not of a form such as userName eq "name"`)
	}
	values.restore(e)
	return e, nil
}

// matches reports whether o satisfies a filter. Every object satisfies a nil filter.
func matches(e filter.Expression, o object) bool {
	switch e := e.(type) {
	case *filter.LogicalExpression:
		if e.Operator == filter.AND {
			return matches(e.Left, o) && matches(e.Right, o)
		}
		return matches(e.Left, o) || matches(e.Right, o)
	case *filter.NotExpression:
		return !matches(e.Expression, o)
	case *filter.ValuePath:
		return slices.ContainsFunc(asList(scope(o, &e.AttributePath).get(e.AttributePath.AttributeName)), func(v any) bool {
			entry, _ := asObject(v)
			return matches(e.ValueFilter, entry)
		})
	case *filter.AttributeExpression:
		values := asList(scope(o, &e.AttributePath).get(e.AttributePath.AttributeName))
		found := slices.ContainsFunc(values, func(v any) bool { return compare(e, v) })
		return found != (e.Operator == filter.NE)
	}
	return true
}

// extension returns the URI of the extension that an attribute belongs to, or "" for a core attribute.
func extension(p *filter.AttributePath) string {
	switch uri := p.URI(); {
	case uri == "" && slices.ContainsFunc(enterpriseAttributes, func(a attribute) bool { return strings.EqualFold(a.Name, p.AttributeName) }):
		return enterpriseSchema // Entra omits this URI for the manager attribute
	case strings.EqualFold(uri, userSchema), strings.EqualFold(uri, groupSchema):
		return ""
	default:
		return uri
	}
}

// scope returns the object in o that holds an attribute.
func scope(o object, p *filter.AttributePath) object {
	if uri := extension(p); uri != "" {
		return o.object(uri)
	}
	return o
}

// compare applies a comparison to one value of its attribute. It treats ne as eq, which the caller negates.
func compare(e *filter.AttributeExpression, v any) bool {
	if entry, ok := asObject(v); ok && (e.Operator != filter.PR || e.AttributePath.SubAttribute != nil) {
		sub := "value"
		if e.AttributePath.SubAttribute != nil {
			sub = *e.AttributePath.SubAttribute
		}
		v = entry.get(sub)
	}
	if e.Operator == filter.PR {
		return v != nil && v != ""
	}
	if have, ok := v.(bool); ok {
		want, ok := asBool(e.CompareValue)
		return ok && have == want
	}
	have, isText := v.(string)
	want, wantsText := e.CompareValue.(string)
	if !isText || !wantsText {
		return false
	}
	if name := strings.ToLower(e.AttributePath.AttributeName); name != "id" && name != "externalid" {
		have, want = strings.ToLower(have), strings.ToLower(want)
	}
	switch e.Operator {
	case filter.CO:
		return strings.Contains(have, want)
	case filter.SW:
		return strings.HasPrefix(have, want)
	case filter.EW:
		return strings.HasSuffix(have, want)
	case filter.GT:
		return have > want
	case filter.GE:
		return have >= want
	case filter.LT:
		return have < want
	case filter.LE:
		return have <= want
	}
	return have == want
}

// equalities returns the values that attributes must have to satisfy a filter. A sub-attribute is named with a dot.
func equalities(e filter.Expression) object {
	found := object{}
	var walk func(e filter.Expression, prefix string)
	walk = func(e filter.Expression, prefix string) {
		switch e := e.(type) {
		case *filter.LogicalExpression:
			if e.Operator == filter.AND {
				walk(e.Left, prefix)
				walk(e.Right, prefix)
			}
		case *filter.ValuePath:
			walk(e.ValueFilter, e.AttributePath.AttributeName+".")
		case *filter.AttributeExpression:
			if e.Operator == filter.EQ {
				name := strings.TrimSuffix(e.AttributePath.AttributeName+"."+e.AttributePath.SubAttributeName(), ".")
				found.set(prefix+name, e.CompareValue)
			}
		}
	}
	walk(e, "")
	return found
}
