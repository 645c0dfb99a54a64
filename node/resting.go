package node

import (
	"context"
	"time"

	"rollcall/internal/wheel"
)

const (
	// restingEvery is how often a node looks for the connections of resting keys, and for owners whom nobody follows.
	restingEvery = time.Hour
	// syncPause is the time between two looks at whether the node has the other members' rows.
	syncPause = time.Second
)

// followOwners makes the keys and links of people who no longer sign in come to rest. Those that a node of 1.1.0 has made
// count from the time at which they are first found here.
func (n *Node) followOwners(ctx context.Context) {
	defer n.panics.All("the resting of keys and links")
	data := n.actors.Data
	for ctx.Err() == nil {
		wait := syncPause // a row that this node has not fetched yet must not be replaced by a later one
		if data.Table.Ready() == nil {
			wait = restingEvery
			// These fail only when the table closes.
			_ = data.SignIns.Follow(ctx, data.Keys.Owners())
			_ = data.SignIns.Follow(ctx, data.Connectors.Owners())
			n.native.EndRevoked(n.native.Connections())
		}
		wheel.Await(ctx, wait)
	}
}
