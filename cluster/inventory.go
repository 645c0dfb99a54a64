package cluster

import (
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/shard"
)

// inventory lists the shards that this node has and does not own. Members exchange their
// inventories under each new table: a new owner cannot know from its tables who has a
// shard, since the last owner may never have taken it over.
func (s *shards) inventory() *messages.Holdings {
	s.mu.Lock()
	defer s.mu.Unlock()
	mine := s.inState[stateHolding]
	mine.Join(&s.inState[stateExporting])
	return &messages.Holdings{Shards: mine.Bytes(), Table: s.table.Load().Hash()}
}

// onInventory takes the inventory of another member. It is false when that member has
// another table.
func (s *shards) onInventory(from string, m *messages.Holdings) bool {
	theirs, err := shard.ParseSet(m.Shards)
	s.mu.Lock()
	t := s.table.Load()
	peer, ok := t.Member(from)
	if err != nil || !ok || m.Table != t.Hash() {
		s.mu.Unlock()
		return false
	}
	s.inventories[peer.Name()] = &theirs
	opened, kept := s.resolve(t)
	s.mu.Unlock()
	s.router.announceServing(opened)
	for _, p := range kept {
		s.router.retryLater(p)
	}
	return true
}

// resolve looks again at the shards that wait, by the inventories that are known; called
// with mu held. It returns the shards that are served from now on without a handoff, and
// kept messages that can go on to the member that serves their shard.
func (s *shards) resolve(t *topology.Table) (opened shard.Set, kept []*packet) {
	held, all := s.heldByOthers(t)
	for shard, holder := range s.holders {
		inventory := s.inventories[holder]
		if s.suspects.has(topology.NodeOf(holder)) {
			holder = "" // nobody waits for a suspect
			s.awaitInventories(shard)
		}
		switch {
		case all && !held.Has(shard):
			s.serve(shard)
			opened.Add(shard)
		case holder != "" && (inventory == nil || inventory.Has(shard)):
			// it is the right one
		case held.Has(shard):
			kept = append(kept, s.forget(shard)...)
			s.await(shard, stateWaiting, s.otherHolder(shard))
		case holder != "":
			s.awaitInventories(shard)
		}
	}
	return opened, kept
}

// heldByOthers are the shards in anybody's inventory, and whether all inventories are
// known. Suspects do not count.
func (s *shards) heldByOthers(t *topology.Table) (set shard.Set, all bool) {
	all = true
	for i := range t.Members {
		m := &t.Members[i]
		c := s.inventories[m.Name()]
		if s.suspects.has(m.ID) {
			continue
		}
		if c != nil {
			set.Join(c)
		} else if m.ID != s.self && m.Roles&topology.Presence != 0 {
			all = false
		}
	}
	return set, all
}

// HeldElsewhere reports whether another member may have a part of a shard that this node
// serves: it is in an inventory, or one is missing. Suspects do not count.
func (n *Node) HeldElsewhere(shard uint16) bool {
	s := &n.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	held, all := s.heldByOthers(n.Table())
	return !all || held.Has(shard)
}

// otherHolder is a member whose inventory has a shard, empty if there is none. Suspects do
// not count.
func (s *shards) otherHolder(shard uint16) (name string) {
	for n, c := range s.inventories {
		if c.Has(shard) && (name == "" || n < name) && !s.suspects.has(topology.NodeOf(n)) {
			name = n
		}
	}
	return name
}

// onHandoffBegin answers 1 when this node keeps the shard's messages from now on, 2 when
// it serves the shard and merges what is handed over, and 0 when it does not know yet
// that it owns the shard, or lacks the sender's inventory.
func (s *shards) onHandoffBegin(from string, m *messages.HandoffBegin) uint32 {
	if m.Shard >= shard.Count {
		return 0
	}
	shard := uint16(m.Shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	peer, ok := s.table.Load().Member(from)
	if !ok {
		return 0
	}
	name := peer.Name()
	switch s.of(shard) {
	case stateServing:
		return 2
	case stateWaiting, stateImporting:
		switch holder, inventory := s.holders[shard], s.inventories[name]; {
		case holder == name || holder == "" || inventory != nil && inventory.Has(shard) && s.of(shard) == stateWaiting:
			s.await(shard, stateImporting, name)
			return 1
		case inventory == nil:
			return 0
		case inventory.Has(shard):
			return 1
		}
		return 2 // a left part: the holder hands over by itself
	}
	return 0
}

// onHandoffEnd serves a shard once nobody else has a part of it.
func (s *shards) onHandoffEnd(from string, m *messages.HandoffEnd) {
	if m.Shard < shard.Count {
		for _, p := range s.handedOver(uint16(m.Shard), from) {
			s.router.retryLater(p)
		}
	}
}

// handedOver notes the end of a handoff. It returns the kept messages where another member
// has the shard as well, and serves it.
func (s *shards) handedOver(shard uint16, from string) (kept []*packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.table.Load()
	peer, _ := t.Member(from)
	if c := s.inventories[peer.Name()]; c != nil {
		c.Remove(shard)
	}
	if s.of(shard) != stateImporting || s.holders[shard] != peer.Name() {
		return nil
	}
	other := s.otherHolder(shard)
	switch _, all := s.heldByOthers(t); {
	case other != "":
		kept = s.forget(shard)
		s.await(shard, stateWaiting, other)
	case all:
		s.serve(shard)
	default:
		s.awaitInventories(shard)
	}
	return kept
}

// stopServing begins the handoff of a shard and returns its activations.
func (s *shards) stopServing(shard uint16, owner string) (active []*Mailbox, was shardState, stood, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was = s.of(shard)
	o, _ := s.table.Load().Owner(shard)
	if o.ID != owner || was != stateHolding && was != stateExporting {
		return nil, was, false, false
	}
	return s.export(shard), was, s.backups.Has(shard), true
}

// release gives up a shard whose users were handed over, and reports false if its owner has
// changed. It precedes HandoffEnd, so that an inventory taken after that message omits the shard.
func (s *shards) release(shard uint16, owner string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o, _ := s.table.Load().Owner(shard); o.ID != owner {
		return false
	}
	if s.of(shard) == stateExporting {
		s.set(shard, stateAbsent)
		s.backups.Remove(shard)
	}
	return true
}
