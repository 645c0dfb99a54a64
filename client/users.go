package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
)

// anyTenant stands in for the home tenant while that is not known.
var anyTenant = presence.TenantID(presence.NameGUID([16]byte{}, "unknown home tenant"))

// userRef is a user as the caller has named them.
type userRef struct {
	id   string // as the node calls the user; the text while that depends on an unknown home tenant
	name string // the identity provider's, if the caller has used it
	text string // for requests. A name stays a name, so that a node without names refuses it
}

// parseUser reads a user. An id is the MRI, of another tenant's user with the tenant before it.
// While the home tenant is not known, one of its users named with the tenant keeps that.
func parseUser(user string, home presence.TenantID) (userRef, error) {
	if home == (presence.TenantID{}) {
		home = anyTenant
	}
	u, name, err := presence.ParseNamed(user, home)
	if err != nil {
		return userRef{}, badUser(user)
	}
	id, text := u.MRI, strings.TrimSpace(user)
	if u.Tenant != home {
		id = u.String()
	}
	switch {
	case name == "":
		text = id
	case strings.ContainsAny(text, ",;"):
		return userRef{}, messages.ErrBadID.With(fmt.Sprintf("%.64q would be read as a list of users: use the id that API.IDs gives", user))
	case u.Tenant == anyTenant:
		id = text
	}
	return userRef{id, name, text}, nil
}

// canonical is the id of a user.
func canonical(user string, home presence.TenantID) (string, error) {
	u, err := parseUser(user, home)
	return u.id, err
}

// distinct returns each valid user once, as text for a request, and an error about the others.
// A name goes before an id.
func distinct(users []string, home presence.TenantID) ([]string, error) {
	var invalid []error
	texts := make([]string, 0, len(users))
	places := make(map[string]int, len(users))
	for _, user := range users {
		u, err := parseUser(user, home)
		if err != nil {
			invalid = append(invalid, err)
			continue
		}
		if i, seen := places[u.id]; !seen {
			places[u.id] = len(texts)
			texts = append(texts, u.text)
		} else if u.name != "" {
			texts[i] = u.text
		}
	}
	return texts, errors.Join(invalid...)
}

func isName(user string) bool {
	u, _ := parseUser(user, anyTenant)
	return u.name != ""
}

func badUser(user string) error {
	return messages.ErrBadID.With(fmt.Sprintf(
		"%.64q names no user: use 8:orgid:<guid>, a GUID, <tenant>/8:orgid:<guid>, or a name where the identity provider has names", user))
}

// chunks cuts a list into parts of at most so many users and bytes of JSON.
func chunks(users []string, most, bytes int) [][]string {
	var out [][]string
	from, size := 0, 0
	for i, u := range users {
		quoted, _ := json.Marshal(u) // a text cannot fail
		if i-from == most || i > from && size+len(quoted) > bytes {
			out = append(out, users[from:i])
			from, size = i, 0
		}
		size += len(quoted) + len(",")
	}
	if from < len(users) {
		out = append(out, users[from:])
	}
	return out
}

// IDs returns the id of each user, in their order, as Presence.User and Blocked have it. Nodes store
// no names, so an application finds its users in the feed of a whole tenant by these. The id of a
// name never changes.
func (a *API) IDs(ctx context.Context, users ...string) ([]string, error) {
	items, err := a.items(ctx, "/v1/ids", users)
	if err != nil {
		return nil, fmt.Errorf("look up ids: %w", err)
	}
	ids := make([]string, len(items))
	for i := range items {
		ids[i] = items[i].User
	}
	return ids, nil
}

// answeredItem is an item of an answer about a list of users.
type answeredItem struct {
	messages.ItemJSON
	Unknown bool
}

// items posts any number of users to a route that answers with an item for each.
func (a *API) items(ctx context.Context, path string, users []string) ([]answeredItem, error) {
	all := make([]answeredItem, 0, len(users))
	for _, part := range chunks(users, maxNamed, maxListBytes) {
		var got struct{ Items []answeredItem }
		if err := a.call(ctx, request{method: http.MethodPost, path: path, body: userList{part}, readOnly: true}, &got); err != nil {
			return nil, err
		}
		if len(got.Items) != len(part) {
			return nil, fmt.Errorf("%w: %d items for %d users", ErrProtocol, len(got.Items), len(part))
		}
		all = append(all, got.Items...)
	}
	return all, nil
}
