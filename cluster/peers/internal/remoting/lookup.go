package remoting

import (
	"github.com/asynkron/protoactor-go/actor"
	proto "github.com/asynkron/protoactor-go/cluster"
)

// VirtualSpace is the address part of a virtual actor's PID. Such a PID names the same actor on every node.
const VirtualSpace = "v"

// lookup implements protoactor's IdentityLookup with virtual PIDs. It needs no round trip to place an actor, and caches
// no PID that a change of owner could make stale.
type lookup struct{}

var _ proto.IdentityLookup = lookup{}

// Get returns the virtual PID of an identity, for example "user/<tenant>/<mri>".
func (lookup) Get(id *proto.ClusterIdentity) *actor.PID {
	return actor.NewPID(VirtualSpace, id.Kind+"/"+id.Identity)
}

// RemovePid does nothing, because no PID is cached.
func (lookup) RemovePid(*proto.ClusterIdentity, *actor.PID) {}

// Setup does nothing, because the node registers its own resolver for virtual PIDs.
func (lookup) Setup(*proto.Cluster, []string, bool) {}

// Shutdown does nothing, because the node's Close ends the activations.
func (lookup) Shutdown() {}
