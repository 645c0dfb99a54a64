package scim

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	filter "github.com/scim2/filter-parser/v2"
)

const (
	defaultPage = 100
	maxPage     = 1000
	// maxScanned is the number of entries up to which a filter may test every entry. Above it, a filter needs an
	// equality on an indexed attribute.
	maxScanned = 20_000
)

// listQuery is the query of a list request (RFC 7644, section 3.4.2).
type listQuery struct {
	filter      filter.Expression // nil selects all
	skip, count int
}

func (r *request) listQuery() (q listQuery, err error) {
	query := r.URL.Query()
	start, err := strconv.Atoi(cmp.Or(query.Get("startIndex"), "1"))
	if err != nil {
		return q, invalid("startIndex: is not a number")
	}
	if q.count, err = strconv.Atoi(cmp.Or(query.Get("count"), strconv.Itoa(defaultPage))); err != nil {
		return q, invalid("count: is not a number")
	}
	q.skip, q.count = max(start, 1)-1, min(max(q.count, 0), maxPage)
	q.filter, err = parseFilter(query.Get("filter"))
	return q, err
}

// pageOf returns the part of all that q asks for.
func pageOf[T any](q listQuery, all []T) []T {
	rest := all[min(q.skip, len(all)):]
	return rest[:min(q.count, len(rest))]
}

func (q listQuery) response(resources []object, total int) (int, any, error) {
	return http.StatusOK, object{
		"schemas": []string{listSchema}, "totalResults": total, "startIndex": q.skip + 1, "itemsPerPage": len(resources),
		"Resources": append([]object{}, resources...),
	}, nil
}

// wants reports whether the response includes a top-level attribute. Asking for a sub-attribute selects its whole
// parent.
func (r *request) wants(name string) bool {
	query := r.URL.Query()
	names := func(parameter string, parts bool) bool {
		return slices.ContainsFunc(strings.Split(strings.ToLower(query.Get(parameter)), ","), func(path string) bool {
			path = strings.TrimSpace(path)
			path = strings.TrimPrefix(strings.TrimPrefix(path, strings.ToLower(userSchema)+":"), strings.ToLower(groupSchema)+":")
			rest, ok := strings.CutPrefix(path, strings.ToLower(name))
			return ok && (rest == "" || parts && (rest[0] == '.' || rest[0] == ':'))
		})
	}
	if name == "id" || name == "schemas" || name == "meta" {
		return true
	}
	return !names("excludedAttributes", false) && (query.Get("attributes") == "" || names("attributes", true))
}

// present adds a resource's metadata and removes the attributes that the request does not want.
func (r *request) present(resource object, kind string) object {
	resource["meta"] = object{"resourceType": kind, "location": r.base + "/" + kind + "s/" + resource.text("id")}
	if query := r.URL.Query(); query.Has("attributes") || query.Has("excludedAttributes") {
		maps.DeleteFunc(resource, func(name string, _ any) bool { return !r.wants(name) })
	}
	return resource
}
