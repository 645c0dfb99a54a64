package scim

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	filter "github.com/scim2/filter-parser/v2"
)

// operation is one step of a PATCH request (RFC 7644, section 3.5.2). It always has a path.
type operation struct {
	op    string // "add", "replace" or "remove"
	path  filter.Path
	value any
}

// operations parses a PATCH body. An operation without a path becomes one operation for each attribute of its value.
func operations(body object) ([]operation, error) {
	list, ok := body.get("Operations").([]any)
	if !ok {
		return nil, refuse(http.StatusBadRequest, "invalidSyntax", "Operations: a PATCH needs this list")
	}
	var all []operation
	for i, v := range list {
		o, _ := asObject(v)
		op := strings.ToLower(o.text("op"))
		if op != "add" && op != "replace" && op != "remove" {
			return nil, refuse(http.StatusBadRequest, "invalidSyntax", "Operations[%d].op: must be add, replace or remove", i)
		}
		values := object{o.text("path"): o.get("value")}
		if o.text("path") == "" {
			if values, ok = asObject(o.get("value")); !ok || op == "remove" {
				return nil, refuse(http.StatusBadRequest, "noTarget", "Operations[%d]: needs a path, or an object to add or replace", i)
			}
		}
		for _, text := range slices.Sorted(maps.Keys(values)) {
			path, err := parsePath(text, values[text])
			if err != nil {
				return nil, refuse(http.StatusBadRequest, "invalidPath", "Operations[%d]: %v", i, err)
			}
			all = append(all, operation{op, path, values[text]})
		}
	}
	return all, nil
}

// plainPath matches the paths that come thousands of times in one request, for which the parser is too slow.
var plainPath = regexp.MustCompile(`^(\w+)(?:\[value eq "([\w-]*)"\])?$`)

func parsePath(text string, value any) (filter.Path, error) {
	lower := strings.ToLower(text)
	_, isObject := asObject(value)
	// A path that is only a schema's URN names a whole extension, not an attribute in it.
	if strings.HasPrefix(lower, "urn:") && strings.HasSuffix(lower, ":user") && (isObject || value == nil) {
		return filter.Path{AttributePath: filter.AttributePath{AttributeName: text}}, nil
	}
	if m := plainPath.FindStringSubmatch(text); m != nil {
		path := filter.Path{AttributePath: filter.AttributePath{AttributeName: m[1]}}
		if m[1] != text {
			path.ValueExpression = &filter.AttributeExpression{
				AttributePath: filter.AttributePath{AttributeName: "value"}, Operator: filter.EQ, CompareValue: m[2],
			}
		}
		return path, nil
	}
	var values literals
	syntax, err := values.extract(text)
	if err != nil {
		return filter.Path{}, fmt.Errorf("path: %w", err)
	}
	path, err := filter.ParsePath([]byte(syntax))
	if err != nil {
		return path, fmt.Errorf("%.100q is not a path such as name.givenName", text)
	}
	values.restore(path.ValueExpression)
	return path, nil
}

// apply changes a resource in place.
func (o *operation) apply(resource object) {
	attribute := &o.path.AttributePath
	if uri := extension(attribute); uri != "" {
		resource = resource.child(uri)
	}
	name := attribute.AttributeName
	switch list, isList := resource.get(name).([]any); {
	case o.path.ValueExpression != nil:
		resource.set(name, orNil(o.applyToEntries(asList(resource.get(name)), o.path.SubAttributeName())))
	case attribute.SubAttribute != nil && (isList || isMultiValued(name)):
		resource.set(name, orNil(o.applyToEntries(list, *attribute.SubAttribute)))
	case attribute.SubAttribute != nil:
		o.assign(resource.child(name), *attribute.SubAttribute)
	default:
		o.assign(resource, name)
	}
}

// orNil returns nil for an empty list, so that the attribute is removed.
func orNil(list []any) any {
	if len(list) == 0 {
		return nil
	}
	return list
}

// assign applies the operation to one attribute of parent.
func (o *operation) assign(parent object, name string) {
	list, isList := parent.get(name).([]any)
	named := func(v any) bool {
		return slices.ContainsFunc(asList(o.value), func(w any) bool { return sameEntry(v, w) })
	}
	old := parent.object(name)
	changes, isObject := asObject(o.value)
	switch {
	case o.op == "remove" && isList && o.value != nil:
		// Entra and Authentik name the entries to remove in the value, not in a filter.
		parent.set(name, orNil(slices.DeleteFunc(list, named)))
	case o.op == "remove":
		parent.set(name, nil)
	case o.op == "add" && (isList || isMultiValued(name)):
		parent.set(name, orNil(append(slices.DeleteFunc(list, named), asList(o.value)...)))
	case old != nil && isObject:
		for key, v := range changes {
			old.set(key, v)
		}
	default:
		parent.set(name, o.value)
	}
}

// sameEntry reports whether two entries of a list have the same value and, if both state one, the same type.
func sameEntry(a, b any) bool {
	x, _ := asObject(a)
	y, _ := asObject(b)
	if x.text("value") == "" {
		return reflect.DeepEqual(a, b)
	}
	return x.text("value") == y.text("value") && (x.text("type") == y.text("type") || x.text("type") == "" || y.text("type") == "")
}

// applyToEntries applies the operation to the list entries that its filter selects. If sub is not empty, it changes
// only that sub-attribute of them. If no entry is selected, it adds one, because Entra sends a replace of emails[type
// eq "work"].value even for a user who has no such address yet.
func (o *operation) applyToEntries(list []any, sub string) []any {
	selected := func(v any) bool {
		entry, ok := asObject(v)
		return ok && matches(o.path.ValueExpression, entry)
	}
	if o.op == "remove" && (sub == "" || strings.EqualFold(sub, "value")) {
		return slices.DeleteFunc(list, selected)
	}
	if o.op != "remove" && !slices.ContainsFunc(list, selected) {
		list = append(list, equalities(o.path.ValueExpression))
	}
	changes, _ := asObject(o.value)
	for _, v := range list {
		if !selected(v) {
			continue
		}
		entry, _ := asObject(v)
		if sub != "" {
			o.assign(entry, sub)
			continue
		}
		for key, value := range changes {
			entry.set(key, value)
		}
	}
	return list
}
