package gateway

import (
	"time"

	"rollcall/cluster/gossip"
	"rollcall/cluster/topology"
)

// unreachableFor is longer than a client keeps a silent connection.
const unreachableFor = 2 * time.Minute

// unreachableGateways returns the ids of gateways that have recently dropped out of the table without
// leaving. Such a node may be paused or cut off, and still hold endpoints.
func (n *Node) unreachableGateways() (ids []string) {
	if n.cluster == nil {
		return nil
	}
	table := n.actors.Table()
	for _, p := range n.cluster.gossip.Status().Members {
		_, admitted := table.Member(p.ID)
		if !admitted && p.State != gossip.Left && p.Roles&topology.Gateway != 0 && time.Since(p.Since) < unreachableFor {
			ids = append(ids, p.ID)
		}
	}
	return ids
}
