package native

import (
	"net/http"

	"rollcall/gateway/front"
	"rollcall/gateway/internal/tickets"
)

// serveTicket issues a ticket with which the caller can open an event stream on any node.
func (a *API) serveTicket(w http.ResponseWriter, r *http.Request) {
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = readsOthers(id)
	}
	if err == nil {
		err = a.front.TakeQuery(id)
	}
	if err != nil {
		front.WriteError(w, err)
		return
	}
	text := a.tickets.Issue(id)
	front.WriteJSON(w, http.StatusOK, struct {
		Ticket  string `json:"ticket"`
		URL     string `json:"url"`
		ValidMS int64  `json:"validMs"`
	}{text, a.front.Base + "/v1/events?ticket=" + text, tickets.Life.Milliseconds()})
}
