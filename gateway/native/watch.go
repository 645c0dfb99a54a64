package native

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/trouter"
)

// watchChange parses and validates a change to an endpoint's watch list.
func (a *API) watchChange(id *auth.Identity, add, remove []string, replace bool) (c actors.WatchChange, err error) {
	c.Replace = replace
	if c.Add, err = a.front.Targets(id, add, front.MaxWatchCall, messages.ErrWatchLimit); err != nil {
		return c, err
	}
	c.Remove, err = front.ParseTargets(id, remove, front.MaxWatchCall, messages.ErrWatchLimit)
	return c, err
}

// serveWatch changes an endpoint's watch list over HTTP, outside the endpoint's own connection. The request identifies
// the endpoint by its URL.
func (a *API) serveWatch(w http.ResponseWriter, r *http.Request) {
	var said remarks
	answer, err := a.watchByURL(w, r, &said)
	if err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	if answer.Refused == nil {
		answer.Refused = []string{}
	}
	front.WriteJSON(w, http.StatusOK, struct {
		Watching int      `json:"watching"`
		Refused  []string `json:"refused"`
		remarks
	}{answer.Watching, answer.Refused, said})
}

func (a *API) watchByURL(w http.ResponseWriter, r *http.Request, said *remarks) (actors.Answer, error) {
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = readsOthers(id)
	}
	if err != nil {
		return actors.Answer{}, err
	}
	var body struct {
		front.Names
		URL     string   `json:"url"`
		Add     []string `json:"add"`
		Remove  []string `json:"remove"`
		Replace bool     `json:"replace"`
	}
	if err := front.DecodeJSON(w, r, &body); err != nil {
		return actors.Answer{}, err
	}
	if body.Add == nil && body.Remove == nil {
		if err := body.Lost("add"); err != nil {
			return actors.Answer{}, err
		}
	}
	address, err := a.address(body.URL)
	if err != nil {
		return actors.Answer{}, err
	}
	c, err := a.watchChange(id, body.Add, body.Remove, body.Replace)
	if err != nil {
		return actors.Answer{}, err
	}
	*said = a.remarksOn(w, r, id, parse.List(body.Add...)...)
	ctx, cancel := a.context(r)
	defer cancel()
	return a.front.Actors.WatchAt(ctx, front.EndpointOwner(id), address, c)
}

var errUnreachable = messages.ErrMoved.After(time.Second).With("the node that may hold the endpoint cannot be reached: send it again, or connect again")

// unreachable returns the ids of gateways that are not cluster members now but may still hold endpoints.
func (a *API) unreachable() []string {
	if a.front.Unreachable == nil {
		return nil
	}
	return a.front.Unreachable()
}

// address parses the URL of an endpoint on this gateway or on another cluster member.
func (a *API) address(url string) (trouter.Address, error) {
	table := a.front.Actors.Table()
	base := url[:max(strings.Index(url, "/trouter/"), 0)]
	if address, err := trouter.ParseURL(url, base); err == nil {
		if _, member := table.Member(address.Node); !member && slices.Contains(a.unreachable(), address.Node) {
			return address, errUnreachable
		}
	}
	address, err := trouter.ParseURL(url, a.front.Base)
	if err == nil {
		return address, nil
	}
	for _, m := range table.Members {
		if m.URL == "" {
			continue
		}
		if address, err = trouter.ParseURL(url, m.URL); err == nil {
			return address, nil
		}
	}
	return address, messages.ErrBadID.With("url is not the URL of an endpoint of this service")
}

// serveTrouter handles acknowledgements that are posted to an endpoint's URL.
func (a *API) serveTrouter(w http.ResponseWriter, r *http.Request) {
	if err := a.ack(w, r); err != nil {
		front.WriteError(w, a.front.Actor(err))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (a *API) ack(w http.ResponseWriter, r *http.Request) error {
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = readsOthers(id)
	}
	if err != nil {
		return err
	}
	if !strings.HasSuffix(r.URL.Path, "/ack") {
		return front.ErrNotFound
	}
	var body struct {
		front.Names
		Seq uint64 `json:"seq"`
	}
	if err := front.DecodeJSON(w, r, &body); err != nil {
		return err
	}
	if err := body.Lost("seq"); err != nil {
		return err
	}
	address, err := a.address(a.front.Base + r.URL.EscapedPath())
	if err != nil {
		return err
	}
	ctx, cancel := a.context(r)
	defer cancel()
	return a.front.Actors.AckAt(ctx, front.EndpointOwner(id), address, body.Seq)
}
