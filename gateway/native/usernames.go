package native

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/actors/endpoint"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// namedUser is the id of a user, with the name from which it is derived.
type namedUser struct {
	User     string `json:"user"`
	UserName string `json:"userName,omitempty"`
}

// serveIDs returns the user id for each name in the request. It needs no scope, except to look up the mail addresses
// of others.
func (a *API) serveIDs(w http.ResponseWriter, r *http.Request) {
	items, warnings, err := a.ids(w, r)
	if err != nil {
		front.WriteError(w, err)
		return
	}
	front.WriteJSON(w, http.StatusOK, struct {
		Items    []namedUser `json:"items"`
		Warnings []string    `json:"warnings,omitempty"`
	}{items, warnings})
}

// ids treats each entry as one user and does not split it at commas, since a name may contain one.
func (a *API) ids(w http.ResponseWriter, r *http.Request) (items []namedUser, hints []string, err error) {
	id, err := a.front.Authenticate(r)
	if err != nil {
		return nil, nil, err
	}
	var body struct {
		Users []string `json:"users"`
	}
	switch err := front.DecodeJSON(w, r, &body); {
	case err != nil:
		return nil, nil, err
	case len(body.Users) == 0:
		return nil, nil, messages.ErrBadRequest.With("name at least one user")
	case len(body.Users) > front.MaxRead:
		return nil, nil, front.ErrTooManyIDs
	}
	if err := a.front.TakeQuery(id); err != nil {
		return nil, nil, err
	}
	items, err = namedUsers(id, body.Users)
	return items, front.ListsAsNames(body.Users...), err
}

// namedUsers returns an item for each text. Its error describes the first invalid text and lists all of them.
func namedUsers(id *auth.Identity, texts []string) ([]namedUser, error) {
	items := make([]namedUser, len(texts))
	var invalid []int
	var first error
	for i, text := range texts {
		u, name, err := id.ParseUser(text)
		if u != id.User && !actsOnOthers(id) {
			u, name, err = parse.User(text, id.Tenant, id.ByName)
		}
		switch {
		case parse.Empty(text): // leave the item empty, so that the other items keep their positions
		case err != nil:
			invalid, first = append(invalid, i), cmp.Or(first, err)
		default:
			items[i] = namedUser{front.Name(u, id.Tenant), name}
		}
	}
	if first == nil {
		return items, nil
	}
	why := fmt.Sprintf("is neither an id nor a name of up to %d bytes", presence.MaxUserName)
	if errors.Is(first, parse.ErrNoNames) {
		why = "is not a user id: this token's issuer identifies users by GUID, not by name"
		if strings.Contains(texts[invalid[0]], "@") {
			why += ", and the directory does not have one person with this mail address"
		}
	}
	return nil, front.AboutUsers(messages.ErrBadID.With(fmt.Sprintf("%.64q %s", texts[invalid[0]], why)), texts, invalid)
}

// actsOnOthers reports whether the token has any permission that goes beyond its own user.
func actsOnOthers(id *auth.Identity) bool {
	return id.Grant != nil || id.Scopes&^(auth.PresenceRead|auth.PresenceReadWrite) != 0
}

// maxUserNames limits the names stored per connection. It allows for a full watch list plus names whose watch was
// refused.
const maxUserNames = 2 * presence.MaxTargets

// userNames holds the names by which a connection has referred to users. A nil *userNames is empty. The map is
// replaced, never modified, because the encoder reads it twice: to size a batch and to write it.
type userNames struct {
	names atomic.Pointer[map[presence.UserID]string]
}

func newUserNames(id *auth.Identity, named []string) *userNames {
	if !id.MayName() {
		return nil
	}
	n := &userNames{}
	n.watch(id, endpoint.WatchChange{}, named)
	return n
}

// watch updates the names after a change of the watch list. added is c.Add as the client wrote it.
func (n *userNames) watch(id *auth.Identity, c endpoint.WatchChange, added []string) {
	if !id.MayName() {
		return
	}
	names := make(map[presence.UserID]string)
	if !c.Replace {
		maps.Copy(names, n.current())
	}
	for _, u := range c.Remove {
		delete(names, u)
	}
	for u, name := range front.UserNames(id, added) {
		if len(names) < maxUserNames {
			names[u] = name
		}
	}
	if len(names) > 0 || n.current() != nil { // most connections name nobody, and keep no map
		n.names.Store(&names)
	}
}

// inherit adds the names that the previous connection of a resumed stream has used.
func (n *userNames) inherit(id *auth.Identity, earlier map[presence.UserID]string) {
	if len(earlier) == 0 || !id.MayName() {
		return
	}
	names := maps.Clone(earlier)
	maps.Copy(names, n.current())
	n.names.Store(&names)
}

// changedSince returns those of the users who have got, lost or changed a name.
func (n *userNames) changedSince(before map[presence.UserID]string, users []presence.UserID) (changed []presence.UserID) {
	now := n.current()
	for _, u := range users {
		if now[u] != before[u] {
			changed = append(changed, u)
		}
	}
	return changed
}

func (n *userNames) current() map[presence.UserID]string {
	if n == nil || n.names.Load() == nil {
		return nil
	}
	return *n.names.Load()
}

func (n *userNames) of(u presence.UserID) string { return n.current()[u] }

// namedProto returns an update as an encoded PresenceItem, with the user's name if names has one.
func namedProto(u *endpoint.Update, viewer presence.TenantID, names map[presence.UserID]string) []byte {
	item, name := u.Proto(viewer), names[u.Publisher]
	if name == "" {
		return item
	}
	item = protowire.AppendTag(slices.Clip(item), fieldItemName, protowire.BytesType) // Clip forces a copy, since all watchers share item
	return protowire.AppendString(item, name)
}

// appendTo puts the user's name into the JSON item at the end of b.
func (n *userNames) appendTo(b []byte, u presence.UserID) []byte {
	name := n.of(u)
	if name == "" {
		return b
	}
	b = append(b[:len(b)-1], `,"userName":`...)
	return append(append(b, plain(name)...), '}')
}
