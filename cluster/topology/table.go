package topology

import (
	"cmp"
	"slices"
	"strings"

	"rollcall/presence/shard"
)

// Replicas is the number of members that hold each shard, including its owner, if the cluster has that many.
const Replicas = 3

// Table maps each shard to the members that hold it. It is immutable and safe for concurrent use; a membership change
// creates a new table with a higher epoch. Apart from the epoch, it depends only on the member list, so nodes with the
// same list agree without communicating.
type Table struct {
	Epoch   uint64
	Members []Member // sorted by ID, without duplicates; read-only

	hash   uint64
	places map[string]int32             // by ID: the member's index in Members
	holds  int                          // size of each replica set, at most Replicas
	sets   [shard.Count][Replicas]int32 // each shard's replica set as indexes into Members, the owner first
	shards []int32                      // by index in Members: the number of shards that it owns
	held   []int32                      // by index in Members: the number of replica sets that it is in
}

// NewTable assigns the shards to the members that can own them. The list may be in any order and is copied. If several
// members have the same ID, the one with the highest incarnation is used.
func NewTable(epoch uint64, members []Member) *Table {
	t := &Table{Epoch: epoch, Members: slices.Clone(members)}
	slices.SortFunc(t.Members, compare)
	t.Members = slices.CompactFunc(t.Members, func(a, b Member) bool { return a.ID == b.ID })
	t.hash = hash(t.Members)
	t.shards = make([]int32, len(t.Members))
	t.places = make(map[string]int32, len(t.Members))
	for i := range t.Members {
		t.places[t.Members[i].ID] = int32(i)
	}
	t.assign()
	t.held = make([]int32, len(t.Members))
	for i := range t.sets {
		for _, at := range t.sets[i][:t.holds] {
			t.held[at]++
		}
	}
	return t
}

// compare orders members by ID, then by descending incarnation, then by the other fields, so that all nodes agree.
func compare(a, b Member) int {
	return cmp.Or(
		strings.Compare(a.ID, b.ID),
		cmp.Compare(b.Incarnation, a.Incarnation),
		strings.Compare(a.Addr, b.Addr),
		strings.Compare(a.Zone, b.Zone),
		cmp.Compare(a.Roles, b.Roles),
		cmp.Compare(a.Protocol, b.Protocol),
		strings.Compare(a.URL, b.URL),
		cmp.Compare(bit(a.Leaving), bit(b.Leaving)),
		cmp.Compare(bit(a.SlowDisk), bit(b.SlowDisk)),
	)
}

// Owner returns the member that hosts a shard's actors, or false if there is none. shard must be below shard.Count.
func (t *Table) Owner(shard uint16) (Member, bool) {
	if t.holds == 0 {
		return Member{}, false
	}
	return t.Members[t.sets[shard][0]], true
}

// Copies returns the number of members that hold each shard, including its owner.
func (t *Table) Copies() int { return t.holds }

// ReplicaSet returns the members that hold a shard: the owner first, then the most likely next owner, then the rest.
func (t *Table) ReplicaSet(shard uint16) []Member {
	set := make([]Member, t.holds)
	for i := range set {
		set[i] = t.Members[t.sets[shard][i]]
	}
	return set
}

// FirstBut returns the first member of a shard's replica set whose id is not in the given set, or false if none is.
func (t *Table) FirstBut(shard uint16, but map[string]bool) (Member, bool) {
	for _, at := range t.sets[shard][:t.holds] {
		if m := t.Members[at]; !but[m.ID] {
			return m, true
		}
	}
	return Member{}, false
}

// Holds reports whether a member is in a shard's replica set.
func (t *Table) Holds(shard uint16, id string) bool {
	at, ok := t.places[id]
	return ok && slices.Contains(t.sets[shard][:t.holds], at)
}

// HoldsAll reports whether a member is in the replica set of every shard.
func (t *Table) HoldsAll(id string) bool {
	at, ok := t.places[id]
	return ok && t.held[at] == shard.Count
}

// Member returns the member with the given ID.
func (t *Table) Member(id string) (Member, bool) {
	if i, ok := t.places[id]; ok {
		return t.Members[i], true
	}
	return Member{}, false
}

// AllSpeak reports whether every member has at least the given version of the protocol.
func (t *Table) AllSpeak(protocol uint32) bool {
	return !slices.ContainsFunc(t.Members, func(m Member) bool { return m.Protocol < protocol })
}

// Shards returns the number of shards that a member owns.
func (t *Table) Shards(id string) int {
	if i, ok := t.places[id]; ok {
		return int(t.shards[i])
	}
	return 0
}

// Hash returns a hash of the member list. It does not depend on the process, the platform or the order of the list.
func (t *Table) Hash() uint64 { return t.hash }
