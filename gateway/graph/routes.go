package graph

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

type handler func(*API, *call) (answer, error)

// route maps the HTTP methods of one path to their handlers.
type route map[string]handler

// handler returns the handler for a method. HEAD uses the GET handler; net/http discards the body.
func (r route) handler(method string) (handler, bool) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	h, ok := r[method]
	return h, ok
}

// readRoutes are the routes that read presence.
var readRoutes = map[string]route{
	"communications/getpresencesbyuserid": {http.MethodPost: (*API).getPresencesByUserID},
	"me/presence":                         {http.MethodGet: (*API).getPresence},
	"users/{id}/presence":                 {http.MethodGet: (*API).getPresence},
	"communications/presences/{id}":       {http.MethodGet: (*API).getPresence},
	"communications/presences":            {http.MethodGet: (*API).filterPresences},
}

// table returns all routes. A key is the lower-case path after the version, with {id} in place of the id.
func table() map[string]route {
	t := map[string]route{
		batchRoute:      {http.MethodPost: (*API).batch},
		metadataRoute:   {http.MethodGet: (*API).getMetadata},
		"subscriptions": {http.MethodGet: (*API).listSubscriptions, http.MethodPost: (*API).subscribe},
		"subscriptions/{id}": {
			http.MethodGet: (*API).getSubscription, http.MethodPatch: (*API).renewSubscription, http.MethodDelete: (*API).unsubscribe,
		},
		"subscriptions/{id}/reauthorize": {http.MethodPost: (*API).reauthorize},
	}
	maps.Copy(t, readRoutes)
	for name, h := range map[string]handler{
		"setpresence":                (*API).setPresence,
		"clearpresence":              (*API).clearPresence,
		"setuserpreferredpresence":   (*API).setPreferred,
		"clearuserpreferredpresence": (*API).clearPreferred,
		"setstatusmessage":           (*API).setStatusMessage,
		"setmanuallocation":          (*API).setManualLocation,
		"setautomaticlocation":       (*API).setAutomaticLocation,
		"clearautomaticlocation":     (*API).clearAutomaticLocation,
		"clearlocation":              (*API).clearLocation,
	} {
		for _, presence := range []string{"me/presence/", "users/{id}/presence/", "communications/presences/{id}/"} {
			t[presence+name] = route{http.MethodPost: h}
		}
	}
	for name, r := range directoryRoutes() {
		t[name] = route{http.MethodGet: r.serve}
	}
	return t
}

// The query options of one entity and of a collection.
var (
	entityOptions     = []string{"$select"}
	collectionOptions = []string{"$select", "$top", "$skip", "$count"}
)

// supportedOptions lists the query options that each route supports in addition to $format.
var supportedOptions = withDirectoryOptions(map[string][]string{
	"GET me/presence":                          entityOptions,
	"GET users/{id}/presence":                  entityOptions,
	"GET communications/presences/{id}":        entityOptions,
	"GET communications/presences":             append([]string{"$filter"}, collectionOptions...),
	"POST communications/getpresencesbyuserid": {"$select", "$count"},
	"GET subscriptions":                        collectionOptions,
	"POST subscriptions":                       entityOptions,
	"GET subscriptions/{id}":                   entityOptions,
	"PATCH subscriptions/{id}":                 entityOptions,
})

// versions are the accepted API versions. They behave identically.
var versions = []string{"v1.0", "beta"}

// splitVersion splits a path into the API version and the rest.
func splitVersion(path string) (version, rest string, ok bool) {
	version, rest, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	for _, v := range versions {
		if strings.EqualFold(v, version) {
			return v, rest, true
		}
	}
	return "", "", false
}

// maxSegments limits how many path segments resolve reads. Every route has fewer.
const maxSegments = 6

// qualifier is an optional prefix of an action's name. OData defines it, and many SDKs send it.
const qualifier = "microsoft.graph."

// resolve returns the route name and the id for a percent-encoded path without the version. Like Graph, it ignores the
// case of names and accepts users('id') for users/id.
func resolve(path string) (name, id string) {
	var key []string
	for rest, more := strings.Trim(path, "/"), true; more && len(key) < maxSegments; {
		if isID(key) {
			id, rest, more = strings.Cut(rest, "/")
			key, id = append(key, "{id}"), Unescape(id)
			continue
		}
		var s Segment
		s, rest, more = CutSegment(rest)
		if key = append(key, strings.ToLower(s.Name)); !s.Keyed {
			continue
		}
		if !isID(key) {
			return "", ""
		}
		key, id = append(key, "{id}"), s.Key
	}
	if last := len(key) - 1; last > 0 {
		key[last] = strings.TrimPrefix(key[last], qualifier)
	}
	if at := slices.Index(key, "photos"); at >= 0 && at+1 < len(key) {
		key[at+1] = "{size}"
	}
	return strings.Join(key, "/"), id
}

// isID reports whether the path segment that follows key is an id.
func isID(key []string) bool {
	switch len(key) {
	case 1:
		return key[0] == "users" || key[0] == "groups" || key[0] == "subscriptions"
	case 2:
		return key[0] == "communications" && key[1] == "presences"
	}
	return false
}
