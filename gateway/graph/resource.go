package graph

import (
	"net/url"
	"strings"

	"rollcall/internal/parse"
	"rollcall/presence"
)

// resourceIDs are the users in the resource of a subscription, as the subscriber wrote them.
func resourceIDs(resource string) ([]string, error) {
	path, query, _ := strings.Cut(resource, "?")
	switch name, id := resolve(path); name {
	case "communications/presences/{id}", "users/{id}/presence":
		if plain, err := url.PathUnescape(id); err == nil {
			id = plain
		}
		return []string{id}, nil
	case "communications/presences":
		var c call
		var err error
		if c.query, err = url.ParseQuery(strings.ReplaceAll(query, "+", "%2B")); err != nil {
			return nil, bad("resource", "its query cannot be read")
		}
		ids, err := c.filteredIDs()
		if err != nil {
			return nil, within("resource", err)
		}
		return ids, nil
	}
	return nil, bad("resource", "want communications/presences/{id} or communications/presences?$filter=id in ('{id}',...)")
}

// UserNames are the names by which the resource of a tenant's subscription calls users.
func UserNames(tenant presence.TenantID, resource string) map[presence.UserID]string {
	ids, _ := resourceIDs(resource) // me/presence names nobody
	names := make(map[presence.UserID]string)
	for _, id := range ids {
		if u, name, err := parse.User(id, tenant, true); err == nil && name != "" {
			names[u] = name
		}
	}
	return names
}
