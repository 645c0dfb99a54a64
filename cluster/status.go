package cluster

import (
	"maps"
	"slices"

	"rollcall/cluster/topology"
	"rollcall/shard"
)

// Status is what a node says about its part in the cluster.
type Status struct {
	Table       *topology.Table
	Served      int
	Waiting     int
	Importing   int
	Holding     int
	Exporting   int
	Backups     int       // of those held: the owner is suspected
	Suspected   []string  // ids of members that do not answer
	Delivering  shard.Set // served and held
	UnderWay    int       // shards being handed over now
	Done        int       // shards handed over since the start
	Users       int       // users handed over since the start
	Conflicts   int
	Activations int
	Settled     bool // no shard waits or is to be handed over
}

// Status is taken without stopping anything: its parts may be of slightly
// different moments.
func (n *Node) Status() Status {
	c := n.shards.count()
	s := Status{
		Table: n.Table(), Served: c[stateServing], Waiting: c[stateWaiting], Importing: c[stateImporting], Holding: c[stateHolding],
		Exporting: c[stateExporting], Delivering: n.shards.delivering(), UnderWay: int(n.rebalancer.doing.Load()),
		Done: int(n.rebalancer.done.Load()), Users: int(n.rebalancer.users.Load()),
		Conflicts: int(n.rebalancer.conflicts.Load()), Activations: n.dir.count(),
	}
	s.Backups = n.shards.countBackups()
	s.Suspected = slices.Sorted(maps.Keys(*n.suspects.set.Load()))
	s.Settled = s.Waiting+s.Importing+s.Holding+s.Exporting+s.UnderWay == 0
	return s
}
