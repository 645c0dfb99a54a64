package native

import (
	"net/http"
	"sync"
	"sync/atomic"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"

	"rollcall/messages"
)

// routeReads lists the query parameters that each route reads, and whether it reads a body, in the notation of
// unread.Parts. Routes that are not listed read neither.
var routeReads = map[string][]string{
	"GET /v1/stream":      {"client"},
	"GET /v1/events":      {"client", "ticket", "endpoint", "device", "watch...", "group...", "offset", "size", "availabilities...", "locations...", "orOnLeave", "onLeave"},
	"POST /v1/publish":    {front.WarnedBody},
	"POST /v1/watch":      {front.WarnedBody},
	"POST /trouter/":      {front.WarnedBody},
	"GET /v1/presence":    {"user...", "times", "devices"},
	"POST /v1/presence":   {"times", "devices", front.WarnedBody},
	"GET /v1/room":        {"name"},
	"GET /v1/rooms":       {"client", "prefix", "follow"},
	"POST /v1/ids":        {front.WarnedBody},
	"PUT /v1/me/settings": {front.WarnedBody},
	"PUT /v1/me/profile":  {front.WarnedBody},
	"POST /v1/me/keys":    {front.WarnedBody},
	"GET /v1/changes":     {"client", "after", "follow", "checkpoints", "user..."},
	"POST /v1/changes":    {"client", "after", "follow", "checkpoints", front.WarnedBody},

	"GET /v1/people":              {"q", "group", "cursor", "limit", "user..."},
	"GET /v1/people/{user}/photo": {"v"},
	"GET /v1/groups":              {"q", "cursor", "limit"},
	"PUT /v1/groups/{id}":         {front.WarnedBody},
	"PATCH /v1/groups/{id}":       {front.WarnedBody},
	"GET /v1/groups/{id}/members": {"q", "cursor", "limit"},

	"PUT /v1/me/working-hours": {front.WarnedBody},
	"PUT /v1/me/plans/{id}":    {front.WarnedBody},

	"POST /v1/me/calendar-links": {front.WarnedBody},
	"GET /v1/calendar-links":     {"known..."},
	"PUT /v1/connectors/{name}":  {front.WarnedBody},
}

// reportIgnored sets a response header that lists the parts of the request that the route ignores. It rejects a
// malformed query, because the route would silently read only part of it.
func (a *API) reportIgnored(w http.ResponseWriter, r *http.Request) error {
	if r.URL.RawQuery == "" && r.ContentLength == 0 {
		return nil
	}
	_, route := a.mux.Handler(r)
	if route == "" {
		return nil
	}
	ignored, err := front.IgnoredParts(r, routeReads[route]...)
	if err != nil {
		return messages.ErrBadRequest.With("the query is malformed: write a percent sign as %25")
	}
	front.ReportIgnored(w, ignored...)
	return nil
}

// remarks are notes about a successful request or frame that are returned with its answer.
type remarks struct {
	refused  []string // calendar entries that were rejected
	Ignored  []string `json:"ignored,omitempty"` // fields without an effect
	Unknown  []string `json:"unknown,omitempty"` // names of users that were never seen
	Warnings []string `json:"warnings,omitempty"`

	IDs map[string]string `json:"ids,omitempty"` // the users that a watch has named by mail address
}

// remarksOn returns the ignored parts of a request, and the names among users that the service has never seen. Call it
// after the body has been decoded.
func (a *API) remarksOn(w http.ResponseWriter, r *http.Request, id *auth.Identity, users ...string) remarks {
	unknown := front.UnknownList(r.Context(), a.front.Actors, id, users...)
	return remarks{Ignored: front.ReportedIgnored(w), Unknown: unknown, Warnings: front.Ambiguous(id.Tenant, unknown...)}
}

// appendTo adds the remarks to the JSON object at the end of b. It leaves a binary frame unchanged.
func (r remarks) appendTo(b []byte, op wsconn.Op) []byte {
	if op != wsconn.Text || len(r.Ignored)+len(r.Unknown)+len(r.Warnings)+len(r.IDs) == 0 {
		return b
	}
	return append(append(b[:len(b)-1], ','), plain(r)[1:]...)
}

// pendingRemarks keeps remarks by the id of their frame until it is answered. Most connections
// never have any, so the map is made on first use.
type pendingRemarks struct{ byID atomic.Pointer[sync.Map] }

// welcomeID is the key of the remarks for the welcome. No other answer has this id.
const welcomeID = 0

// add stores remarks for the frame with the given id. Only the connection's reader calls it, before it passes the frame
// to the endpoint.
func (p *pendingRemarks) add(id uint64, more remarks) {
	if len(more.refused)+len(more.Ignored)+len(more.Unknown)+len(more.Warnings)+len(more.IDs) == 0 {
		return
	}
	r := p.take(id)
	r.refused, r.Ignored, r.Unknown = append(r.refused, more.refused...), append(r.Ignored, more.Ignored...), append(r.Unknown, more.Unknown...)
	r.Warnings = append(r.Warnings, more.Warnings...)
	if more.IDs != nil {
		r.IDs = more.IDs
	}
	p.byID.CompareAndSwap(nil, new(sync.Map))
	p.byID.Load().Store(id, r)
}

// take returns and forgets the remarks about a frame.
func (p *pendingRemarks) take(id uint64) remarks {
	if m := p.byID.Load(); m != nil {
		if r, ok := m.LoadAndDelete(id); ok {
			return r.(remarks)
		}
	}
	return remarks{}
}

// noteIgnored records the fields of a JSON frame that have no effect, so that the answer can list them. It skips frames
// that get no answer.
func (s *stream) noteIgnored(f *frame) {
	id := f.ID
	switch {
	case s.codec.op() != wsconn.Text, f.Type == typeAck, f.Type == typePing:
		return
	case s.link == nil:
		id = welcomeID
	case id == 0:
		return
	}
	s.remarks.add(id, remarks{Ignored: front.Clip(append(f.Ignored(), front.IgnoredFields(f, f.Fields())...))})
}
