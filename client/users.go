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

// anyTenant is a placeholder for the home tenant until that is known. It is a tenant of own tokens, in which the fewest
// texts are ids, so that the node gets all others as they were written.
var anyTenant = presence.OwnTenant("unknown home tenant")

type userRef struct {
	id   string // the node's id for the user; equal to text if the id depends on a home tenant that is not yet known
	name string // the identity provider's name, if the caller used one
	text string // the form for requests; a name is sent as a name, so that a node without names refuses it
}

// parseUser parses a user's id or name. The resulting id is the MRI, prefixed with the tenant unless that is home.
// While home is unknown, a tenant that the caller gave is always kept.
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

// canonical returns a user's id in the form that the server uses in its responses.
func canonical(user string, home presence.TenantID) (string, error) {
	u, err := parseUser(user, home)
	return u.id, err
}

// distinct returns each valid user once, in the form for requests, and an error that lists the invalid ones. If a user
// is given both by name and by id, the name is kept.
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
		"%.64q names no user: use 8:orgid:<guid>, a GUID, <tenant>/8:orgid:<guid>, a mail address in the directory, or a name where the identity provider has names", user))
}

// chunks splits users into parts. The last two arguments limit each part's number of entries and its size as JSON.
func chunks(users []string, most, bytes int) [][]string {
	var out [][]string
	from, size := 0, 0
	for i, u := range users {
		quoted, _ := json.Marshal(u) // cannot fail for a string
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

// IDs returns the id of each user, in the same order and in the form of Presence.User. Nodes do not store names, so an
// application needs these ids to recognise its users in the feed of a whole tenant. The id of a name never changes; that of a
// mail address is looked up in the directory.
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

// answeredItem is one item in the response to a request with a list of users.
type answeredItem struct {
	messages.ItemJSON
	messages.DevicesJSON
	Unknown bool
}

func (it *answeredItem) presence() (Presence, error) {
	p, err := presenceOf(&it.ItemJSON)
	p.Unknown = it.Unknown
	return p, err
}

// items posts users to a route that returns one item per user. It splits long lists into several requests.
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
