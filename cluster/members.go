package cluster

import (
	"slices"

	"rollcall/cluster/topology"
	"rollcall/shard"
)

// SetMembers makes a list of live members, this node among them and sorted by
// id, the one that shards are assigned by. It is called by one goroutine. A
// list without this node is ignored: it would make the node forget itself.
func (n *Node) SetMembers(list []topology.Member) {
	old := n.Table()
	if !slices.ContainsFunc(list, func(m topology.Member) bool { return m.ID == n.ID }) {
		n.log.Error("a list of members without this node was ignored", "members", len(list))
		return
	}
	if topology.Same(old.Members, list) {
		return
	}
	t := topology.NewTable(0, list)
	c := Change{Table: t}
	ended := map[string]bool{} // ids of members whose process has ended
	for _, m := range old.Members {
		if now, ok := t.Member(m.ID); !ok || now.Name() != m.Name() {
			c.Gone = append(c.Gone, m.Name())
			ended[m.ID] = true
		}
	}
	for _, m := range list {
		if was, ok := old.Member(m.ID); !ok || was.Name() != m.Name() {
			c.New = append(c.New, m.ID)
		}
	}
	n.assigned.Store(n.Now().UnixMilli())
	if n.replicas != nil {
		n.replicas.SetTable(t)
	}
	c.Lost = n.assign(old, t)
	n.log.Info("members", "epoch", t.Epoch, "live", len(list), "new", c.New, "gone", c.Gone,
		"own", t.Shards(n.ID), "lost", c.Lost.Len())
	if len(ended) > 0 {
		n.calls.resend(ended)
		n.suspects.forget(ended)
	}
	if n.leaving() {
		n.suspects.endHoldDowns()
	}
	if n.hooks.Changed != nil {
		n.hooks.Changed(c)
	}
	n.rebalancer.wake()
}

// assign gives every shard its state under a new table and returns those whose
// last owner is gone, whoever owns them now.
func (n *Node) assign(old, t *topology.Table) (lost shard.Set) {
	before := n.before(old, t)
	s := &n.shards
	var kept []*packet
	s.mu.Lock()
	t.Epoch = max(n.Table().Epoch, n.highestEpoch.Load()) + 1
	n.table.Store(t)
	s.generation.Add(1)
	clear(s.inventories)
	for i := range shard.Count {
		shard := uint16(i)
		was, had := before.Owner(shard)
		now, alive := t.Member(was.ID)
		dead := had && (!alive || now.Name() != was.Name())
		if dead {
			lost.Add(shard)
		}
		owner, _ := t.Owner(shard)
		if owner.ID == n.ID {
			n.gain(shard, was, had && !dead, t)
		} else {
			kept = append(kept, n.lose(shard)...)
		}
	}
	s.mu.Unlock()
	for _, p := range kept {
		n.retryLater(p)
	}
	return lost
}

// before is the table of the members that shards are taken over from: for a node that
// joins, the table of the others. If all of them are leaving, they still serve the shards.
func (n *Node) before(old, t *topology.Table) *topology.Table {
	if len(old.Members) > 0 {
		return old
	}
	others := slices.DeleteFunc(slices.Clone(t.Members), func(m topology.Member) bool { return m.ID == n.ID })
	if !slices.ContainsFunc(others, func(m topology.Member) bool { return m.Owns() }) {
		for i := range others {
			others[i].Leaving = false
		}
	}
	return topology.NewTable(0, others)
}

// gain makes this node the owner of a shard. The last owner is was; there says whether it
// is alive. Called with the lock of the shards held.
func (n *Node) gain(shard uint16, was topology.Member, there bool, t *topology.Table) {
	s := &n.shards
	s.backups.Remove(shard)
	switch s.of(shard) {
	case stateHolding:
		s.set(shard, stateServing)
	case stateExporting: // the member with the other part hands it back
		s.awaitInventories(shard)
	case stateWaiting, stateImporting:
		name := s.holders[shard]
		if holder, ok := t.Member(topology.NodeOf(name)); name != "" && (!ok || holder.Name() != name) {
			s.awaitInventories(shard) // another member may have the shard
		}
	case stateAbsent:
		switch {
		case !there || was.ID == n.ID:
			s.set(shard, stateServing)
		case n.suspects.has(was.ID):
			s.awaitInventories(shard) // another member may serve the shard as a backup
		default:
			s.await(shard, stateWaiting, was.Name())
		}
	}
}

// lose makes another member the owner of a shard, and returns kept messages, which must go
// there. Called with the lock of the shards held.
func (n *Node) lose(shard uint16) []*packet {
	s := &n.shards
	switch s.of(shard) {
	case stateServing:
		s.set(shard, stateHolding)
	case stateWaiting, stateImporting: // a part of the shard may be here
		was, kept := s.of(shard), s.forget(shard)
		if len(n.dir.release(shard, stateExporting)) == 0 && was == stateWaiting {
			s.set(shard, stateAbsent)
		}
		return kept
	}
	return nil
}
