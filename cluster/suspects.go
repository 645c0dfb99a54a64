package cluster

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/flapping"
	"rollcall/cluster/topology"
	"rollcall/shard"
	"rollcall/wheel"
)

// A flapping member must answer for a while before it is used again, so that its shards do not go
// to and fro. That time grows whenever the member is used again and then goes on flapping.
const (
	minHoldDown    = 5 * time.Second
	maxHoldDown    = time.Minute
	holdDownGrowth = 4
)

// outageTime is the shortest silence that counts as an outage and not as a flap. A member's shards
// do not move during an outage, so the member is used again as soon as it answers.
const outageTime = 10 * time.Second

// suspects are the members that this node does not use, because they do not answer or
// are held down. Messages for their shards go to the next member of the replica set.
type suspects struct {
	node *Node
	set  atomic.Pointer[map[string]bool] // by id; never nil; not changed once it is stored

	mu      sync.Mutex // held while others are told, so that they hear it in order
	members map[string]*suspect
}

// suspect is a member that has failed to answer, and may answer again.
type suspect struct {
	all      *suspects
	id       string
	silent   bool      // it does not answer; false: it is held down, or is used again
	failedAt time.Time // when it fell silent
	history  flapping.History
	holdDown wheel.Timer
	holdTime time.Duration // of the present or last hold-down; 0: the member does not flap
}

func (s *suspects) start(n *Node) {
	s.node, s.members = n, map[string]*suspect{}
	s.set.Store(&map[string]bool{})
}

func (s *suspects) has(id string) bool { return (*s.set.Load())[id] }

// Suspected reports whether a member is suspected: what it has to say to users of this
// node may go to others.
func (n *Node) Suspected(id string) bool { return n.suspects.has(id) }

// SuspectsOnly reports whether no member but this one is suspected.
func (n *Node) SuspectsOnly(id string) bool {
	set := *n.suspects.set.Load()
	return len(set) == 0 || len(set) == 1 && set[id]
}

// Flaps reports whether the connection to a member comes and goes, or begins to.
func (n *Node) Flaps(id string) bool {
	n.suspects.mu.Lock()
	defer n.suspects.mu.Unlock()
	m := n.suspects.members[id]
	return m != nil && (m.history.Flaps(n.Now()) || m.history.Relapsed(n.Now()))
}

// first is the first member of a shard's replica set that is not suspected, and the
// owner where all are. It is false if nobody owns shards.
func (s *suspects) first(t *topology.Table, shard uint16) (to topology.Member, owner bool, ok bool) {
	o, ok := t.Owner(shard)
	if set := *s.set.Load(); len(set) > 0 && set[o.ID] {
		if next, ok := t.FirstBut(shard, set); ok {
			return next, false, true
		}
	}
	return o, true, ok
}

// bypasses reports whether a shard's messages go to another than the given suspect. They
// do not where no other member has the shard.
func (s *suspects) bypasses(t *topology.Table, shard uint16, id string) bool {
	to, _, _ := s.first(t, shard)
	return to.ID != id
}

// Suspect says that a member does not answer, or answers again. The calls are in order
// for each member. The last one for a member that has left is false.
func (n *Node) Suspect(id string, suspected bool) {
	s := &n.suspects
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.members[id]
	switch {
	case n.closed.Load() || m == nil && !suspected || m != nil && m.silent == suspected:
		return
	case m == nil:
		m = &suspect{all: s, id: id}
		m.holdDown.Target = m
		s.members[id] = m
	}
	m.silent = suspected
	if n.replicas != nil && !suspected {
		n.replicas.Suspect(id, false) // at once: the data of a member that is held down is of use
	}
	now := n.Now()
	if !suspected && now.Sub(m.failedAt) >= outageTime {
		m.history = flapping.History{}
	}
	switch {
	case suspected:
		m.failedAt = now
		m.history.Fail(now)
		if !m.history.Flaps(now) {
			m.holdTime = 0
		} else if m.holdTime == 0 || !s.has(id) {
			m.holdTime = min(max(holdDownGrowth*m.holdTime, minHoldDown), maxHoldDown)
		}
		n.Wheel.Stop(&m.holdDown)
		s.add(id)
	case m.history.Flaps(now) && !n.shards.leaving():
		n.Wheel.Schedule(&m.holdDown, now.Add(m.holdTime))
	default:
		s.remove(id)
		if m.history.Empty() {
			delete(s.members, id)
		}
	}
}

// Fire ends the hold-down of a member.
func (m *suspect) Fire(*wheel.Timer, time.Time) {
	defer m.all.node.panics.All("the members that do not answer")
	m.all.mu.Lock()
	defer m.all.mu.Unlock()
	if !m.silent {
		m.all.remove(m.id)
	}
}

// endHoldDowns uses every member that answers. A node that leaves has no time to wait,
// and its shards do not come back to it.
func (s *suspects) endHoldDowns() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		if !m.silent {
			s.node.Wheel.Stop(&m.holdDown)
			s.remove(m.id)
		}
	}
}

// forget drops the history of members whose process has ended.
func (s *suspects) forget(ids map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range ids {
		m := s.members[id]
		if m == nil {
			continue
		}
		m.history = flapping.History{}
		if !m.silent {
			s.node.Wheel.Stop(&m.holdDown)
			s.remove(id)
			delete(s.members, id)
		}
	}
}

// add sends what is for a member's shards to others from now on. Called with mu held.
func (s *suspects) add(id string) {
	if s.has(id) {
		return
	}
	n := s.node
	set := maps.Clone(*s.set.Load())
	set[id] = true
	s.set.Store(&set)
	n.metrics.suspicions.Inc()
	if n.Table().Shards(id) > 0 { // one that leaves has none that others could serve
		n.log.Warn("a member does not answer, others stand in for it", "member", id)
	}
	n.shards.giveUpOn(id)
	if n.replicas != nil {
		n.replicas.Suspect(id, true)
	}
	n.reregister(s.bypassed(id))
	n.calls.reroute(id)
}

// remove uses a member again. Called with mu held.
func (s *suspects) remove(id string) {
	if !s.has(id) {
		return
	}
	n := s.node
	set := maps.Clone(*s.set.Load())
	delete(set, id)
	s.set.Store(&set)
	n.log.Info("a member answers again", "member", id)
	n.rebalancer.wake()
}

// bypassed are the shards of a suspect that others serve.
func (s *suspects) bypassed(id string) (set shard.Set) {
	owned := s.node.Owned(id)
	for shard := range owned.All() {
		if s.node.Towards(shard) != id {
			set.Add(shard)
		}
	}
	return set
}

// Lost says that messages to or from a member were lost: what this gateway has registered
// there is registered again. The member is not told to forget the rest: that could arrive
// long after registrations that went by way of a third member.
func (n *Node) Lost(member string) { n.reregister(n.Owned(member)) }

func (n *Node) reregister(shards shard.Set) {
	if n.hooks.Reregister != nil && shards.Len() > 0 {
		n.hooks.Reregister(shards)
	}
}

func (s *suspects) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		s.node.Wheel.Stop(&m.holdDown)
	}
}
