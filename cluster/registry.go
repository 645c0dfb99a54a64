package cluster

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
)

// registryBuckets is the number of buckets in protoactor's registry of actors. Each has 32 maps with a lock each.
const registryBuckets = 16

// shrinkRegistry replaces protoactor's 1,024 buckets. With those, most of a node's first 30,000 actors would get a map of
// their own, which takes 290 bytes. No actor may run yet.
func shrinkRegistry(system *actor.ActorSystem) {
	all := system.ProcessRegistry.LocalPIDs.LocalPIDs
	processes := map[string]any{}
	for _, bucket := range all {
		bucket.IterCb(func(id string, process any) { processes[id] = process })
	}
	for id := range processes {
		system.ProcessRegistry.LocalPIDs.GetBucket(id).Remove(id)
	}
	few := &actor.SliceMap{LocalPIDs: slices.Clone(all[:registryBuckets])}
	for id, process := range processes {
		few.GetBucket(id).Set(id, process)
	}
	system.ProcessRegistry.LocalPIDs = few
}
