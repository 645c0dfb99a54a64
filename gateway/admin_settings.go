package gateway

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/gateway/front"
	"rollcall/messages"
)

// SettingReport is one item of the answer of GET /admin/v1/config.
type SettingReport struct {
	Name   string `json:"name"`
	Value  any    `json:"value"`
	Source string `json:"source"`
}

// ReloadReport is the answer of POST /admin/v1/reload: the names of the settings that have changed.
type ReloadReport struct {
	Applied      []string `json:"applied"`
	NeedsRestart []string `json:"needsRestart"`
}

func (s *server) settings(w http.ResponseWriter, _ *http.Request) {
	if s.config.Settings == nil {
		front.WriteError(w, front.ErrNotFound)
		return
	}
	front.WriteJSON(w, http.StatusOK, s.config.Settings())
}

func (s *server) reload(w http.ResponseWriter, r *http.Request) {
	if s.config.Reload == nil {
		front.WriteError(w, front.ErrNotFound)
		return
	}
	report, err := s.config.Reload(r.Context())
	if err != nil {
		front.WriteError(w, messages.ErrBadRequest.With("nothing was changed:\n"+err.Error()))
		return
	}
	front.WriteJSON(w, http.StatusOK, report)
}

// Reconfigure replaces the limits of connections and the origins, and reads the certificates between
// nodes again.
func (n *Node) Reconfigure(limits front.Limits, origins []string) {
	n.Front.Conns.SetLimits(limits)
	n.Front.SetOrigins(origins)
	n.warnOfFileLimit()
	if n.cluster != nil && n.cluster.credentials != nil {
		n.cluster.credentials.Reload()
	}
}

// HasUsers reports whether the node's store holds any user. It is false if the store cannot be read.
func (n *Node) HasUsers() bool {
	shards, err := n.store.Shards()
	return err == nil && len(shards) > 0
}

// Registerer takes metrics of the program around the node.
func (n *Node) Registerer() prometheus.Registerer { return n.registry }
