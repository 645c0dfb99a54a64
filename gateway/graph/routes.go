package graph

import (
	"net/http"
	"strings"

	"rollcall/gateway/graph/internal/odata"
)

// handler answers one kind of request.
type handler func(*API, *call) (answer, error)

// route is what a path takes, by method.
type route map[string]handler

// handler of a method. HEAD is GET whose body net/http keeps back.
func (r route) handler(method string) (handler, bool) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	h, ok := r[method]
	return h, ok
}

// table has all paths below the version, in lower case, with {id} where the id
// stands.
func table() map[string]route {
	t := map[string]route{
		batchRoute:                            {http.MethodPost: (*API).batch},
		metadataRoute:                         {http.MethodGet: (*API).getMetadata},
		"communications/getpresencesbyuserid": {http.MethodPost: (*API).getPresencesByUserID},
		"me":                                  {http.MethodGet: (*API).getMe},
		"me/photo":                            {http.MethodGet: (*API).getPhoto},
		"me/photo/$value":                     {http.MethodGet: (*API).getPhoto},
		"users":                               {http.MethodGet: (*API).listUsers},
		"users/{id}":                          {http.MethodGet: (*API).getUser},
		"users/{id}/photo":                    {http.MethodGet: (*API).getPhoto},
		"users/{id}/photo/$value":             {http.MethodGet: (*API).getPhoto},
		"me/presence":                         {http.MethodGet: (*API).getPresence},
		"users/{id}/presence":                 {http.MethodGet: (*API).getPresence},
		"communications/presences/{id}":       {http.MethodGet: (*API).getPresence},
		"communications/presences":            {http.MethodGet: (*API).filterPresences},
		"subscriptions":                       {http.MethodGet: (*API).listSubscriptions, http.MethodPost: (*API).subscribe},
		"subscriptions/{id}": {
			http.MethodGet: (*API).getSubscription, http.MethodPatch: (*API).renewSubscription, http.MethodDelete: (*API).unsubscribe,
		},
		"subscriptions/{id}/reauthorize": {http.MethodPost: (*API).reauthorize},
	}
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
	return t
}

// The query options of one entity and of a collection.
var (
	entityOptions     = []string{"$select"}
	collectionOptions = []string{"$select", "$top", "$skip", "$count"}
)

// supportedOptions are the query options that each request honours, beside $format.
var supportedOptions = map[string][]string{
	"GET me/presence":                          entityOptions,
	"GET users/{id}/presence":                  entityOptions,
	"GET communications/presences/{id}":        entityOptions,
	"GET communications/presences":             append([]string{"$filter"}, collectionOptions...),
	"POST communications/getpresencesbyuserid": {"$select", "$count"},
	"GET me":                   entityOptions,
	"GET users/{id}":           entityOptions,
	"GET users":                collectionOptions,
	"GET subscriptions":        collectionOptions,
	"POST subscriptions":       entityOptions,
	"GET subscriptions/{id}":   entityOptions,
	"PATCH subscriptions/{id}": entityOptions,
}

// versions of the API; all of them are the same here.
var versions = []string{"v1.0", "beta"}

// splitVersion takes the version off a path.
func splitVersion(path string) (version, rest string, ok bool) {
	version, rest, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	for _, v := range versions {
		if strings.EqualFold(v, version) {
			return v, rest, true
		}
	}
	return "", "", false
}

// maxSegments is more than any route has.
const maxSegments = 6

// qualifier may stand before the name of an action, as OData has it and many
// SDKs write it.
const qualifier = "microsoft.graph."

// resolve finds the route's name of a percent-encoded path below the version, and the id in it.
// Graph compares names without regard to case and takes an id in brackets too,
// users('id') for users/id.
func resolve(path string) (name, id string) {
	var key []string
	for rest, more := strings.Trim(path, "/"), true; more && len(key) < maxSegments; {
		if isID(key) {
			id, rest, more = strings.Cut(rest, "/")
			key, id = append(key, "{id}"), odata.Unescape(id)
			continue
		}
		var s odata.Segment
		s, rest, more = odata.CutSegment(rest)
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
	return strings.Join(key, "/"), id
}

// isID tells whether an id follows the segments.
func isID(key []string) bool {
	switch len(key) {
	case 1:
		return key[0] == "users" || key[0] == "subscriptions"
	case 2:
		return key[0] == "communications" && key[1] == "presences"
	}
	return false
}
