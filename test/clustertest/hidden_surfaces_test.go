//go:build integration

package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rollcall/messages"
)

func escaped(s string) string { return url.PathEscape(s) }

// shownItem is an item of the native protocol.
type shownItem struct {
	User, Version, Availability, Activity string
	Note                                  *struct{ Content string }
	Location                              *struct{ PlaceID string }
	LastActive                            string
	more                                  bool // there is something beside these
}

func (i *shownItem) UnmarshalJSON(b []byte) error {
	type plain shownItem
	var all map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(b, (*plain)(i)), json.Unmarshal(b, &all)); err != nil {
		return err
	}
	for name := range all {
		i.more = i.more || !slices.Contains([]string{"user", "version", "availability", "activity", "lastActive", "note", "location"}, name)
	}
	return nil
}

func (i *shownItem) form() seenAs {
	s := seenAs{availability: i.Availability, activity: i.Activity}
	if i.Note != nil {
		s.note = i.Note.Content
	}
	if i.Location != nil {
		s.place = i.Location.PlaceID
	}
	return s
}

// ofProto is an item of the binary protocol.
func ofProto(p *messages.PresenceItem) *shownItem {
	i := &shownItem{User: p.User, Version: fmt.Sprintf("A%020d", p.Version), Availability: p.Availability, Activity: p.Activity}
	if p.Note != nil {
		i.Note = &struct{ Content string }{p.Note.Content}
	}
	if p.PlaceId != "" {
		i.Location = &struct{ PlaceID string }{p.PlaceId}
	}
	if p.LastActive != 0 {
		i.LastActive = fmt.Sprint(p.LastActive)
	}
	i.more = p.Device != "" || p.OutOfOffice || p.OutOfOfficeMessage != ""
	return i
}

// graphItem is a presence of Graph.
type graphItem struct {
	ID, Availability, Activity string
	SequenceNumber             *string
	StatusMessage              *struct{ Message struct{ Content string } }
	WorkLocation               struct{ PlaceID *string }
	OutOfOfficeSettings        struct {
		Message       *string
		IsOutOfOffice bool
	}
}

func (g *graphItem) item() *shownItem {
	i := &shownItem{Availability: g.Availability, Activity: g.Activity, more: g.OutOfOfficeSettings.Message != nil || g.OutOfOfficeSettings.IsOutOfOffice}
	if g.SequenceNumber != nil {
		i.Version = *g.SequenceNumber
	}
	if g.StatusMessage != nil {
		i.Note = &struct{ Content string }{g.StatusMessage.Message.Content}
	}
	if g.WorkLocation.PlaceID != nil {
		i.Location = &struct{ PlaceID string }{*g.WorkLocation.PlaceID}
	}
	return i
}

// opening is a route or frame that returns the presence of users, in the order of the request.
type opening struct {
	name string
	near bool     // for people of one's own tenant only
	one  bool     // for one person
	all  []string // permissions for reading others: one of them
	ask  func(a *asker, people []*someone) ([]*shownItem, error)
}

// asker is a viewer who asks a node.
type asker struct {
	ctx   context.Context
	http  *http.Client
	node  string
	who   *someone
	token string
}

func (a *asker) get(path string, body, into any) error {
	r := &request{token: a.token}
	if body != nil {
		r.json = string(encoded(body))
	}
	text, err := fetch(a.ctx, a.http, a.node+path, r)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

var (
	readers      = []string{"Presence.Read.All", "Presence.ReadWrite.All"}
	graphReaders = []string{"Presence.Read.All"}
)

var openings = []opening{
	{"GET /v1/presence", false, false, readers, func(a *asker, people []*someone) ([]*shownItem, error) {
		q := url.Values{}
		for _, p := range people {
			q.Add("user", p.nameFor(a.who))
		}
		return a.items("/v1/presence?"+q.Encode(), nil)
	}},
	{"POST /v1/presence", false, false, readers, func(a *asker, people []*someone) ([]*shownItem, error) {
		return a.items("/v1/presence", map[string]any{"users": a.names(people)})
	}},
	{"Graph's users/{id}/presence", true, true, readers, func(a *asker, people []*someone) ([]*shownItem, error) {
		return a.single("/v1.0/users/" + userGUID(people[0].number) + "/presence")
	}},
	{"Graph's communications/presences/{id}", true, true, readers, func(a *asker, people []*someone) ([]*shownItem, error) {
		return a.single("/beta/communications/presences/" + userGUID(people[0].number))
	}},
	{"Graph's getPresencesByUserId", true, false, graphReaders, func(a *asker, people []*someone) ([]*shownItem, error) {
		return a.many("/v1.0/communications/getPresencesByUserId", map[string]any{"ids": guids(people)})
	}},
	{"Graph's $filter", true, false, graphReaders, func(a *asker, people []*someone) ([]*shownItem, error) {
		return a.many("/v1.0/communications/presences?$filter="+url.QueryEscape("id in ('"+strings.Join(guids(people), "','")+"')"), nil)
	}},
	{"Graph's $batch", true, false, readers, batched},
	{"GET /v1/explain", false, true, nil, func(a *asker, people []*someone) ([]*shownItem, error) { // no viewer is an administrator
		var answer struct{ Presence *shownItem }
		err := a.get("/v1/explain?user="+url.QueryEscape(people[0].nameFor(a.who)), nil, &answer)
		return []*shownItem{answer.Presence}, err
	}},
	{watchedGroup, true, false, graphReaders, firstGroupView},
	{namedEvents, false, false, readers, firstEvents},
	{namedChanges, true, false, []string{"Presence.Changes.Read.All"}, newestChanges},
}

func guids(people []*someone) (ids []string) {
	for _, p := range people {
		ids = append(ids, userGUID(p.number))
	}
	return ids
}

func (a *asker) items(path string, body any) ([]*shownItem, error) {
	var answer struct{ Items []*shownItem }
	err := a.get(path, body, &answer)
	return answer.Items, err
}

func (a *asker) single(path string) ([]*shownItem, error) {
	var g graphItem
	err := a.get(path, nil, &g)
	return []*shownItem{g.item()}, err
}

func (a *asker) many(path string, body any) (items []*shownItem, err error) {
	var answer struct{ Value []*graphItem }
	err = a.get(path, body, &answer)
	for _, g := range answer.Value {
		items = append(items, g.item())
	}
	return items, err
}

// batched asks for each person with a request of its own. One that is refused
// refuses all, as at the other surfaces.
func batched(a *asker, people []*someone) (items []*shownItem, err error) {
	var requests []map[string]any
	for i, id := range guids(people) {
		path := pickPath(i) + id
		if i%2 == 0 {
			path += "/presence"
		}
		requests = append(requests, map[string]any{"id": fmt.Sprint(i), "method": "GET", "url": path})
	}
	var answer struct {
		Responses []struct {
			Status int
			Body   json.RawMessage
		}
	}
	if err := a.get("/v1.0/$batch", map[string]any{"requests": requests}, &answer); err != nil {
		return nil, err
	}
	for _, r := range answer.Responses {
		if r.Status != http.StatusOK {
			return nil, refused(r.Status, r.Body)
		}
		var g graphItem
		if err := json.Unmarshal(r.Body, &g); err != nil {
			return nil, err
		}
		items = append(items, g.item())
	}
	return items, nil
}

func pickPath(i int) string {
	if i%2 == 0 {
		return "/users/"
	}
	return "/communications/presences/"
}
