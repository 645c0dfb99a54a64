package native

import (
	"net/http"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// settings are a user's privacy settings.
type settings struct {
	LastSeen *bool `json:"lastSeen"` // whether others may see when the user was last present
}

// serveSettings returns the caller's settings. A PUT changes them first.
func (a *API) serveSettings(w http.ResponseWriter, r *http.Request) {
	s, err := a.settings(w, r)
	if err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	front.WriteJSON(w, http.StatusOK, s)
}

func (a *API) settings(w http.ResponseWriter, r *http.Request) (s settings, err error) {
	scopes := auth.PresenceRead | auth.PresenceReadAll | auth.PresenceReadWrite
	if r.Method == http.MethodPut {
		scopes = auth.PresenceReadWrite
	}
	id, err := a.user(r, scopes)
	if err != nil {
		return s, err
	}
	ctx, cancel := a.context(r)
	defer cancel()
	if r.Method != http.MethodPut {
		shown, err := a.front.Actors.ShowsLastSeen(ctx, id.User)
		return settings{&shown}, err
	}
	if err := front.DecodeJSON(w, r, &s); err != nil {
		return s, err
	}
	if s.LastSeen == nil {
		return s, messages.ErrBadRequest.With("lastSeen must be true or false")
	}
	m := presence.Mutation{Op: presence.Put, Key: presence.LastSeenKey, Value: presence.Block{}}
	if *s.LastSeen {
		m = presence.Mutation{Op: presence.Clear, Key: m.Key}
	}
	_, err = a.front.Actors.Publish(ctx, id.User, actors.Publish{
		Device: "settings", Mutations: []presence.Mutation{m}, Received: a.front.Now(),
	})
	return s, err
}
