package native

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"rollcall/actors/write"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/jsonout"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// servePresence returns the presence of the users listed in the query or, for lists too long for a URL, in the body of
// a POST.
func (a *API) servePresence(w http.ResponseWriter, r *http.Request) {
	answer := jsonout.NewBuffer()
	defer answer.Release()
	var err error
	answer.Bytes, err = a.read(answer.Bytes, w, r)
	if err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(answer.Bytes)))
	front.WriteEncoded(w, http.StatusOK, answer.Bytes)
}

// readItem is a user's presence in the answer to a read.
type readItem struct {
	messages.ItemJSON
	Unknown bool   `json:"unknown,omitempty"` // the user was requested by name and has never been seen, or by an id that is ambiguous
	Since   string `json:"since,omitempty"`
	FreeAt  string `json:"freeAt,omitempty"`

	LocationUntil string `json:"locationUntil,omitempty"`
	TimeZone      string `json:"timeZone,omitempty"`

	messages.DevicesJSON
}

func (it *readItem) appendJSON(b []byte) []byte {
	b = it.AppendMembers(append(b, '{'))
	b = jsonout.Flag(b, `,"unknown":`, it.Unknown)
	b = jsonout.Optional(b, `,"since":`, it.Since)
	b = jsonout.Optional(b, `,"freeAt":`, it.FreeAt)
	b = jsonout.Optional(b, `,"locationUntil":`, it.LocationUntil)
	b = jsonout.Optional(b, `,"timeZone":`, it.TimeZone)
	b = it.AppendDevices(b)
	return append(b, '}')
}

// read appends the answer to b: its items, and its warnings if there are any.
func (a *API) read(b []byte, w http.ResponseWriter, r *http.Request) ([]byte, error) {
	id, err := a.front.Authenticate(r)
	if err != nil {
		return nil, err
	}
	id = admitWall(id)
	list, err := a.asked(w, r, id)
	if err != nil {
		return nil, err
	}
	extras, err := askedExtras(r.URL.Query())
	if err != nil {
		return nil, err
	}
	if extras.Devices {
		err = devicesReadable(id, &list)
	} else {
		err = readable(id, list.Users)
	}
	if err != nil {
		return nil, err
	}
	if err := a.front.TakeRead(id, len(list.Users)); err != nil {
		return nil, err
	}
	ctx, cancel := requestContext(r)
	defer cancel()
	read := func(ctx context.Context, viewer presence.UserID, users []presence.UserID) ([]write.Snapshot, error) {
		return a.front.Actors.ReadWith(ctx, viewer, users, extras)
	}
	snapshots, err := front.ReadGranted(ctx, id, list.Users, read)
	if err != nil {
		return nil, err
	}
	var doubtful []string
	for i, text := range list.Texts {
		if front.MayBeUnknown(text, list.Names[i], snapshots[i].Version) {
			doubtful = append(doubtful, text)
		}
	}
	names, unknown := list.NamesByUser(id), front.UnknownNames(ctx, a.front.Actors, id, doubtful, snapshots...)
	b = append(b, `{"items":[`...)
	for i := range snapshots {
		s := &snapshots[i]
		if id.IsWall() {
			*s = snapshotOnWall(s)
		}
		item := readItem{
			ItemJSON: messages.Item(front.Name(s.User, id.Tenant), s.Version, s.State), Unknown: unknown[s.User] != "",
			Since: messages.TimeJSON(s.Since), FreeAt: messages.TimeJSON(s.FreeAt), LocationUntil: messages.TimeJSON(s.LocationUntil),
			TimeZone: s.TimeZone, DevicesJSON: messages.DevicesItem(s.Devices),
		}
		if name := names[s.User]; name != "" { // the list may have several addresses of one user
			item.UserName = cmp.Or(list.Names[i], name)
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = item.appendJSON(b)
	}
	b = append(b, ']')
	if warnings := front.Ambiguous(id.Tenant, slices.Sorted(maps.Values(unknown))...); len(warnings) > 0 {
		b = append(b, `,"warnings":`...)
		b = append(b, plain(warnings)...)
	}
	return append(b, '}'), nil
}

// asked returns the users that a request lists in its query or POST body.
func (a *API) asked(w http.ResponseWriter, r *http.Request, id *auth.Identity) (front.UserList, error) {
	names, how := r.URL.Query()["user"], "with the parameter user, as ?user=alice&user=bob"
	if r.Method == http.MethodPost {
		var body struct {
			Users []string `json:"users"`
		}
		if err := front.DecodeJSON(w, r, &body); err != nil {
			return front.UserList{}, err
		}
		names, how = body.Users, `in the body, as {"users":["alice"]}`
	}
	if len(names) == 0 {
		return front.UserList{}, messages.ErrBadRequest.With("name at least one user " + how)
	}
	if names = parse.List(names...); len(names) == 0 {
		return front.UserList{}, messages.ErrBadID.With("every entry of the list is empty: name at least one user")
	}
	return a.front.TargetList(id, names, front.MaxRead, front.ErrTooManyIDs)
}

// readable checks that the token may read the users' presence. Reading anyone but the caller needs a wider scope.
func readable(id *auth.Identity, users []presence.UserID) error {
	for _, u := range users {
		if u != id.User {
			return readsOthers(id)
		}
	}
	return front.Require(id, auth.PresenceRead|auth.PresenceReadAll)
}

// askedExtras returns the optional parts that a read's query asks for.
func askedExtras(query url.Values) (extras write.Extras, err error) {
	if extras.Times, err = boolParameter(query, "times"); err != nil {
		return extras, err
	}
	extras.Devices, err = boolParameter(query, "devices")
	return extras, err
}

// devicesReadable checks that the token may read the users' devices. Another tenant has at most agreed to show presence.
func devicesReadable(id *auth.Identity, list *front.UserList) error {
	if err := front.Require(id, auth.DevicesRead); err != nil {
		return err
	}
	var foreign []int
	for i, u := range list.Users {
		if u.Tenant != id.Tenant {
			foreign = append(foreign, i)
		}
	}
	if len(foreign) > 0 {
		return front.AboutUsers(messages.ErrForbidden.With("an application reads the devices of its own tenant's users only"), list.Texts, foreign)
	}
	return nil
}
