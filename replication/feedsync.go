package replication

import (
	"rollcall/cluster/topology"
	"rollcall/replication/protocol"
	"rollcall/shard"
)

// feedSync are the members whose logs of changes this node is known to have,
// since the members are these. Data that one of them had and gave away earlier may
// still be with another, so nothing is said of any before all were compared.
type feedSync struct {
	table       uint64
	notCompared map[protocol.Member]bool   // not compared yet
	marks       map[protocol.Member]uint64 // of the others, while some are open
}

// reset follows another table. Knowledge of the logs holds for the shards
// that this node was to hold.
func (c *feedSync) reset(disk Disk, t *topology.Table, self string, members []protocol.Member, name protocol.Member) {
	if c.notCompared != nil && c.table == t.Hash() {
		return
	}
	c.table, c.notCompared, c.marks = t.Hash(), make(map[protocol.Member]bool, len(members)), map[protocol.Member]uint64{}
	for _, m := range members {
		if m != name {
			c.notCompared[m] = true
		}
	}
	var holds shard.Set
	for shard := range uint16(len(holds) * 64) {
		if t.Holds(shard, self) {
			holds.Add(shard)
		}
	}
	disk.FeedHolds(holds)
}

// complete notes that all of a peer's log is here up to a mark.
func (c *feedSync) complete(disk Disk, o protocol.Complete) {
	delete(c.notCompared, o.Peer)
	c.marks[o.Peer] = o.Mark
	if len(c.notCompared) > 0 {
		return
	}
	for peer, mark := range c.marks {
		if origin, ok := storeID(peer); ok {
			disk.FeedComplete(origin, mark)
		}
	}
	clear(c.marks)
}
