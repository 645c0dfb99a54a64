package gateway

import (
	"context"
	"net/http"

	"rollcall/cluster/topology"
	"rollcall/gateway/front"
)

// refreshKeys writes into the data directory, so it runs only while the store has that locked.
func (n *Node) refreshKeys(ctx context.Context) {
	defer n.panics.All("the issuers' keys")
	n.Front.Verifier.Refresh(ctx, n.log)
}

// readyForClients is ready, and for a gateway that it can check tokens.
func (n *Node) readyForClients() error {
	if err := n.ready(); err != nil || n.self.Roles&topology.Gateway == 0 {
		return err
	}
	return n.Front.Verifier.Ready()
}

// explainToken answers POST /admin/v1/token.
func (s *server) explainToken(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Token string `json:"token"`
	}
	if err := front.DecodeJSON(w, r, &body); err != nil {
		front.WriteError(w, err)
		return
	}
	front.WriteJSON(w, http.StatusOK, s.node.Front.Verifier.Explain(r.Context(), body.Token))
}
