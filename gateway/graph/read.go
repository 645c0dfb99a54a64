package graph

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"rollcall/actors/write"
	"rollcall/directory"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// resource is Graph's presence resource.
type resource struct {
	Context       string         `json:"@odata.context,omitempty"`
	ID            string         `json:"id"`
	Availability  string         `json:"availability"`
	Activity      string         `json:"activity"`
	OutOfOffice   outOfOffice    `json:"outOfOfficeSettings"`
	StatusMessage *statusMessage `json:"statusMessage"`
	WorkLocation  workLocation   `json:"workLocation"`
	Sequence      *string        `json:"sequenceNumber"`
}

type outOfOffice struct {
	Message *string `json:"message"`
	Is      bool    `json:"isOutOfOffice"`
}

type statusMessage struct {
	Message   itemBody `json:"message"`
	Expiry    *moment  `json:"expiryDateTime,omitempty"`
	Published string   `json:"publishedDateTime,omitempty"`
}

type itemBody struct {
	Content string `json:"content"`
	Type    string `json:"contentType"`
}

type workLocation struct {
	Type   string  `json:"workLocationType"`
	Source string  `json:"source"`
	Place  *string `json:"placeId"`
}

// resourceOf converts a snapshot to a presence resource with the id as the client wrote it. It hides nothing:
// owner-only fields are already absent from a snapshot read by another user.
func resourceOf(id string, s *write.Snapshot) resource {
	r := resource{
		ID: id, Availability: s.State.Availability.String(), Activity: s.State.Activity.OrPlain(s.State.Availability).String(),
		OutOfOffice:  outOfOffice{present(s.State.OutOfOfficeMessage), s.State.OutOfOffice},
		WorkLocation: locationOf(&s.State),
	}
	if s.Version != 0 {
		r.Sequence = present(s.Version.String())
	}
	if n := s.State.Note; n.Content != "" {
		m := &statusMessage{Message: itemBody{n.Content, "text"}}
		if n.Expiry != 0 {
			m.Expiry = momentOf(n.Expiry)
		}
		if n.Published != 0 {
			m.Published = messages.TimeJSON(n.Published)
		}
		r.StatusMessage = m
	}
	return r
}

// locationOf returns the work location of s. Its values are in lower camel case because Graph defines them as
// enumerations, which clients match exactly. Availability and activity, in contrast, are plain strings in Graph.
func locationOf(s *presence.State) workLocation {
	if s.Location == (presence.Location{}) && s.LocationSource == presence.SourceNone {
		return noLocation
	}
	return workLocation{camel(s.Location.Type.String()), camel(s.LocationSource.String()), present(s.Location.PlaceID)}
}

var noLocation = workLocation{Type: "unspecified", Source: "none"}

func camel(s string) string { return strings.ToLower(s[:1]) + s[1:] }

// present returns a pointer to s, or nil (JSON null) if s is empty.
func present(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}

// paysByUsers reports whether the call is an application's read of presence, which takeRead limits in place of the throttle.
func (c *call) paysByUsers() bool { return c.caller.Application && readRoutes[c.name] != nil }

// takeRead counts a read against the caller's limits. entries is the length of its list, with repeated and invalid ids.
func (a *API) takeRead(c *call, users []presence.UserID, entries int) error {
	if c.caller.Application {
		if err := a.front.TakeRead(c.caller, entries); err != nil {
			return err
		}
	}
	return a.front.TakeTargets(c.caller, users)
}

func (a *API) getPresence(c *call) (answer, error) {
	u, err := c.subject()
	if err != nil {
		return answer{}, err
	}
	if err := c.mayRead(u); err != nil {
		return answer{}, err
	}
	selected, err := c.selection(presenceProperties)
	if err != nil {
		return answer{}, err
	}
	if err := a.takeRead(c, []presence.UserID{u}, 1); err != nil {
		return answer{}, err
	}
	s := unknown
	if c.caller.Sees(u) {
		if s, err = a.front.Actors.Read(c, front.Viewer(c.caller), u); err != nil {
			return answer{}, a.front.Actor(err)
		}
	}
	id := c.id
	if c.me() {
		id, _ = u.GUID()
	}
	names := front.UnknownNames(c, a.front.Actors, c.caller, []string{id}, s)
	if names[u] != "" {
		s = unknown
	}
	r := resourceOf(id, &s)
	r.Context = c.base + "/$metadata#users" + Key(id) + "/presence/$entity"
	if strings.HasPrefix(c.name, "communications/") {
		r.Context = c.base + "/$metadata#communications/presences/$entity"
	}
	return answer{status: http.StatusOK, body: selected.of(r)}.withUnknown(slices.Collect(maps.Values(names))), nil
}

// unknown is the presence returned for a name that was never seen. It is also returned for an invalid id in a list, so
// that one bad id does not fail the whole request.
var unknown = write.Snapshot{State: presence.State{}.Seen(presence.Unknown)}

func (a *API) getPresencesByUserID(c *call) (answer, error) {
	if err := c.mayReadOthers(auth.PresenceReadAll); err != nil {
		return answer{}, err
	}
	var in struct {
		IDs []string `json:"ids"`
	}
	if err := c.decode(&in); err != nil {
		return answer{}, err
	}
	return a.presences(c, in.IDs, "Collection(microsoft.graph.presence)")
}

// filterPresences returns the presences of the users listed in $filter. The filter is required: no caller may list all
// presences.
func (a *API) filterPresences(c *call) (answer, error) {
	if err := c.mayReadOthers(auth.PresenceReadAll); err != nil {
		return answer{}, err
	}
	ids, err := filteredIDs(c.caller.Tenant, c.options)
	if err != nil {
		return answer{}, err
	}
	if ids = slices.DeleteFunc(ids, parse.Empty); len(ids) == 0 {
		return answer{}, bad("$filter", "the list of ids is empty")
	}
	return a.presences(c, ids, "communications/presences")
}

// presences returns a collection with one presence per id. kind is the collection's name in the OData metadata.
func (a *API) presences(c *call, ids []string, kind string) (answer, error) {
	selected, err := c.selection(presenceProperties)
	if err != nil {
		return answer{}, err
	}
	users, entries, err := c.users(ids)
	if err != nil {
		return answer{}, err
	}
	if err := a.takeRead(c, users, len(ids)); err != nil {
		return answer{}, err
	}
	found, err := front.ReadGranted(c, c.caller, users, a.front.Actors.ReadMany)
	if err != nil {
		return answer{}, a.front.Actor(err)
	}
	var doubtful []string
	for i, e := range entries {
		if e.place < 0 || front.MayBeUnknown(ids[i], e.name, found[e.place].Version) {
			doubtful = append(doubtful, ids[i])
		}
	}
	names := front.UnknownNames(c, a.front.Actors, c.caller, doubtful, found...)
	resources, value := make([]resource, len(ids)), make([]any, len(ids))
	for i, id := range ids {
		s := &unknown
		if at := entries[i].place; at >= 0 && names[users[at]] == "" {
			s = &found[at]
		}
		resources[i] = resourceOf(id, s)
		if selected == nil {
			value[i] = &resources[i]
		} else {
			value[i] = selected.of(resources[i])
		}
	}
	ans, err := c.list(kind, value)
	return ans.withUnknown(slices.Sorted(maps.Values(names))), err
}

// invalidIDSteps is what an id that names nobody counts in the budget of its batch. Such an id can be far shorter than its
// answer.
const invalidIDSteps = directory.MaxSteps / (4 * front.MaxRead)

// listEntry is one id in a request's list.
type listEntry struct {
	place int    // the index of its user, or -1 if it is invalid
	name  string // the name or address in it, if it is one
}

// users parses ids, skipping duplicates and invalid ids. There is one entry for each id.
func (c *call) users(ids []string) (users []presence.UserID, entries []listEntry, err error) {
	if ids == nil {
		return nil, nil, bad("ids", "a list of user ids is required")
	}
	if len(ids) > front.MaxRead {
		p := problemOf(front.ErrTooManyIDs)
		p.text = fmt.Sprintf("ids: %d users in one request, at most %d", len(ids), front.MaxRead)
		return nil, nil, p
	}
	seen := make(map[string]int, len(ids))
	users, entries = make([]presence.UserID, 0, len(ids)), make([]listEntry, len(ids))
	for i, id := range ids {
		u, name, err := c.namedUser(id)
		if err != nil && len(id) > presence.MaxSessionID {
			return nil, nil, bad("ids", "entry %d is longer than %d bytes", i, presence.MaxSessionID)
		}
		at, known := seen[u.MRI]
		switch {
		case err != nil && !c.budget.Spend(invalidIDSteps) && errors.Is(c.budget.Err(), directory.ErrTooCostly):
			return nil, nil, errBatchTooCostly
		case err != nil:
			at = -1
		case !known:
			at, users = len(users), append(users, u)
			seen[u.MRI] = at
		}
		entries[i] = listEntry{at, name}
	}
	return users, entries, nil
}
