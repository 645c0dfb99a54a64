package lenientjson

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"rollcall/internal/spelling"
	"rollcall/messages"
)

// Unknown names are ignored, so that clients may be newer than the node. But one
// that is nearly a field's, or what another surface calls it, was meant: the
// field would count as left out, which may clear what is stored.

// unknownNames are the names of an object that its schema lacks.
type unknownNames struct {
	path   string // of the fields above it, with a dot behind each
	schema *schema
	names  []string
}

// Unknown lists the objects of a request that have names without a field.
type Unknown []unknownNames

// Names is embedded in a request that must know whether what it lacks was
// written under a name that nobody knows.
type Names struct{ unknown Unknown }

func (n *Names) setUnknown(unknown Unknown) { n.unknown = unknown }

// Ignored returns the paths of the unknown names.
func (n *Names) Ignored() []string { return n.unknown.Paths() }

// Paths returns the sorted paths of the unknown names, without duplicates.
func (u Unknown) Paths() (paths []string) {
	u.Each(func(path string) { paths = append(paths, path) })
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Lost refuses a request that has no field of this path but an unknown name
// beside it.
func (n *Names) Lost(path string) error {
	dot := strings.LastIndexByte(path, '.') + 1
	for _, o := range n.unknown {
		if !strings.EqualFold(o.path, path[:dot]) || has(o.names, path[dot:]) {
			continue
		}
		for _, name := range o.names {
			if _, _, known := o.schema.part([]byte(name)); !known && !annotation(name) {
				return messages.ErrBadRequest.With(fmt.Sprintf("%s: is missing, and %q is no field here", path, clip(name)))
			}
		}
	}
	return nil
}

// Each calls yield with the path of each name that is neither a field nor an annotation.
func (u Unknown) Each(yield func(path string)) {
	for _, o := range u {
		for _, name := range o.names {
			if !has(o.schema.fields, name) && !annotation(name) {
				yield(o.path + name)
			}
		}
	}
}

// Misspelled looks for a name that stands for a field that is missing. into may
// say which of its fields count.
func (u Unknown) Misspelled(into any) error {
	for _, o := range u {
		fields := o.schema.fields
		if some, ok := into.(interface{ Fields() []string }); ok && o.path == "" {
			fields = some.Fields()
		}
		missing := slices.DeleteFunc(slices.Clone(fields), func(f string) bool { return has(o.names, f) })
		for _, name := range o.names {
			if has(fields, name) || annotation(name) {
				continue
			}
			if field := meant(name, missing); field != "" {
				return messages.ErrBadRequest.With(fmt.Sprintf("%s%s: no such field, it is called %q here", o.path, clip(name), field))
			}
		}
	}
	return nil
}

// Query refuses a request's query that has the name of a parameter misspelled.
func Query(q url.Values, parameters ...string) error {
	f := &schema{fields: parameters}
	return Unknown{{schema: f, names: slices.Collect(maps.Keys(q))}}.Misspelled(nil)
}

func has(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// annotation tells whether a name is OData's, which clients of Graph send.
func annotation(name string) bool {
	return strings.Contains(name, "@") || strings.HasPrefix(name, "odata.")
}

// clip bounds what an answer repeats of a request.
func clip(s string) string { return strings.ToValidUTF8(s[:min(len(s), 64)], "") }

// otherWords are what fields are called by another surface: Graph's, the native
// protocol's in JSON and in protobuf.
var otherWords = map[string][]string{
	"accesstoken":        {"token"},
	"ack":                {"seq"},
	"calendar":           {"entries"},
	"callid":             {"key"},
	"content":            {"note"},
	"events":             {"entries"},
	"expirationduration": {"duration"},
	"ids":                {"users", "add"},
	"sessionid":          {"key", "session"},
	"seq":                {"ack"},
	"since":              {"after"},
	"statusmessage":      {"note"},
	"token":              {"after"},
	"userids":            {"ids", "users"},
	"users":              {"ids", "add"},
	"worklocationtype":   {"locationType"},
}

// meant is the one of fields that a name stands for, or empty.
func meant(name string, fields []string) string {
	plain := plainName(name)
	for _, word := range otherWords[plain] {
		if slices.Contains(fields, word) {
			return word
		}
	}
	for _, field := range fields {
		if near(plain, plainName(field)) {
			return field
		}
	}
	return ""
}

// plainName is a name without what styles of writing differ in.
func plainName(s string) string {
	return strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(s))
}

// near allows one slip in four letters, two from eight on: a letter too many, too
// few, another one, or two that are swapped. Shorter names differ too little.
func near(a, b string) bool {
	slips := min(len(b)/4, 2)
	if len(a) > len(b)+slips || len(b) > len(a)+slips {
		return false
	}
	return spelling.Distance(a, b) <= slips
}
