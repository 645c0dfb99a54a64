package native

import (
	"net/http"
	"strings"

	"rollcall/actors"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/presence"
)

// servePublish takes a source over HTTP. One of a client lives with the
// endpoint that it names.
func (a *API) servePublish(w http.ResponseWriter, r *http.Request) {
	var said remarks
	s, refused, err := a.publish(w, r, &said)
	if err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	front.WriteJSON(w, http.StatusOK, struct {
		Version    string   `json:"version"`
		Durability int      `json:"durability"` // nodes that have stored it
		Refused    []string `json:"refused,omitempty"`
		remarks
	}{s.Version.String(), s.Copies, refused, said})
}

// publish gives what was left out of the source, too, and fills in the other remarks.
func (a *API) publish(w http.ResponseWriter, r *http.Request, said *remarks) (s actors.Snapshot, refused []string, err error) {
	id, err := a.front.Authenticate(r)
	if err != nil {
		return s, nil, err
	}
	var body struct {
		front.Source
		Endpoint string `json:"endpoint"`
		Device   string `json:"device"`
	}
	if err := front.DecodeJSON(w, r, &body); err != nil {
		return s, nil, err
	}
	var link *actors.Link
	o := front.Origin{}
	if strings.EqualFold(strings.TrimSpace(body.Source.Source), "client") && !id.Application {
		if link, o.Endpoint, err = a.endpointOf(id.User, body.Endpoint); err != nil {
			return s, nil, err
		}
		if o.Device, err = parseDevice(body.Device); err != nil {
			return s, nil, err
		}
	}
	user, p, err := a.front.Publication(id, &body.Source, o)
	if err != nil {
		return s, nil, err
	}
	*said = a.remarksOn(w, r, id, body.User)
	ctx, cancel := a.context(r)
	defer cancel()
	usage.From(ctx).Published(user)
	if link != nil {
		s, err = link.PublishWait(ctx, p)
	} else {
		s, err = a.front.Actors.Publish(ctx, user, p)
	}
	return s, body.Refused, err
}

// endpointOf finds an endpoint by the id under which its client has connected. Of
// a GUID another program may write the letters in the other case.
func (a *API) endpointOf(u presence.UserID, named string) (link *actors.Link, id string, err error) {
	forms := []string{presence.PlainID(named)}
	if guid, ok := presence.GUIDText(named); ok {
		forms = append(forms, guid, strings.ToUpper(guid))
	}
	for _, id = range forms {
		if link, err = a.front.Actors.EndpointOf(actors.EndpointKey{User: u, ID: id}); err == nil {
			return link, id, nil
		}
	}
	return nil, "", err
}
