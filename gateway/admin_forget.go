package gateway

import (
	"net/http"

	"rollcall/gateway/front"
	"rollcall/messages"
)

// ForgetReport is the answer of POST /admin/v1/forget.
type ForgetReport struct {
	Forgotten []MemberReport `json:"forgotten"`
	Untold    []MemberReport `json:"untold"` // live members that were not reached
}

// forget serves POST /admin/v1/forget?member=<name or id>.
func (s *server) forget(w http.ResponseWriter, r *http.Request) {
	if s.node.cluster == nil {
		front.WriteError(w, messages.ErrBadRequest.With("this node is alone: it has no members"))
		return
	}
	forgotten, untold, err := s.node.cluster.gossip.Forget(r.URL.Query().Get("member"))
	if err != nil {
		front.WriteError(w, messages.ErrBadRequest.With(err.Error()))
		return
	}
	table := s.node.actors.Table()
	front.WriteJSON(w, http.StatusOK, ForgetReport{members(forgotten, table), members(untold, table)})
}
