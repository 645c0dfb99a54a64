package topology

import "slices"

// slowDiskProtocol is the first version of the protocol between nodes that knows Member.SlowDisk.
const slowDiskProtocol = 7

// heedsSlowDisks reports whether SlowDisk has an effect. Beside a member that does not know the
// field it has none, because all members must compute the same table.
func heedsSlowDisks(members []Member) bool {
	return !slices.ContainsFunc(members, func(m Member) bool { return m.Protocol < slowDiskProtocol })
}

// demoteSlowDisks moves the members with a slow disk to the end of each replica set. The sets keep
// their members, so no copy moves and every shard has an owner however many disks are slow.
func (t *Table) demoteSlowDisks() {
	if !heedsSlowDisks(t.Members) || !slices.ContainsFunc(t.Members, func(m Member) bool { return m.SlowDisk }) {
		return
	}
	for s := range t.sets {
		set := t.sets[s][:t.holds]
		t.shards[set[0]]--
		slices.SortStableFunc(set, func(a, b int32) int { return int(bit(t.Members[a].SlowDisk)) - int(bit(t.Members[b].SlowDisk)) })
		t.shards[set[0]]++
	}
}
