package cluster

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/internal/local"
	"rollcall/cluster/topology"
	"rollcall/panics"
	"rollcall/shard"
	"rollcall/wheel"
)

// shardState says what this node does with messages for a shard.
type shardState uint32

const (
	stateAbsent    shardState = iota // not the owner: returns them
	stateServing                     // the owner: handles them
	stateWaiting                     // the owner; another member still serves the shard: relays them
	stateImporting                   // the owner; another member hands the shard over: keeps them
	stateHolding                     // not the owner, which is not ready or suspected: handles them
	stateExporting                   // not the owner, hands the shard over: returns them
	shardStates
)

// maxKept bounds the messages kept for shards that are being handed over.
const maxKept = 100_000

const (
	// importTime is how long a handoff of one shard may show no progress. After it the
	// new owner serves without the rest, which is merged when it arrives.
	importTime = 3 * time.Second
	// silenceTime is the same for a holder that has not begun any handoff.
	silenceTime = 10 * time.Second
	// inventoryTime is how long a shard waits for the last inventories when no member is
	// known to have a part of it.
	inventoryTime = time.Second
	watchTime     = 250 * time.Millisecond
)

// shards is the state of every shard at this node. A state is written with the
// lock of mu held, and that of the shard's directory slot where a deliverable
// state ends; mu comes first.
type shards struct {
	self     string // this node's id
	now      func() time.Time
	wheel    *wheel.Wheel
	log      *slog.Logger
	panics   *panics.Log
	metrics  *nodeMetrics
	suspects *suspects
	actors   *local.Runtime
	router   router

	table        atomic.Pointer[topology.Table] // replaced with mu held
	highestEpoch atomic.Uint64                  // the highest epoch seen in any member's envelopes
	state        [shard.Count]atomic.Uint32

	mu          sync.Mutex
	holders     map[uint16]string     // waiting, importing: the name of the member that has the shard, if known
	deadlines   map[uint16]time.Time  // when the shard is served without the rest
	progressed  map[string]time.Time  // the last progress of a holder, by name
	inventories map[string]*shard.Set // by name: shards that a member has under this table and does not own
	waiting     map[uint16][]*packet  // kept until the handoff of their shard ends
	kept        int                   // packets in waiting
	timer       wheel.Timer
	armed       bool

	inState [shardStates]shard.Set // state as sets, so that a status need not visit every shard
	backups shard.Set              // held because their owner is suspected

	generation atomic.Uint64 // rises with every new list of members; written with mu held
}

// router sends the messages that shards has kept, and its announcements. Node implements it.
type router interface {
	deliver(p *packet, handoff bool) error
	retryLater(*packet)
	fail(*packet, error)
	announceServing(shard.Set)
}

func (s *shards) start() {
	s.table.Store(topology.NewTable(0, nil))
	s.holders, s.deadlines = map[uint16]string{}, map[uint16]time.Time{}
	s.progressed, s.waiting = map[string]time.Time{}, map[uint16][]*packet{}
	s.inventories = map[string]*shard.Set{}
	s.timer.Target = s
	for i := range uint16(shard.Count) {
		s.inState[stateAbsent].Add(i)
	}
}

// Table is the current shard table. It never changes once read.
func (n *Node) Table() *topology.Table { return n.shards.table.Load() }

func (s *shards) of(shard uint16) shardState { return shardState(s.state[shard].Load()) }

// set is called with mu held.
func (s *shards) set(shard uint16, to shardState) {
	was := s.state[shard].Swap(uint32(to))
	s.inState[was].Remove(shard)
	s.inState[to].Add(shard)
}

// export stops delivering a shard's messages and returns its activations. s.mu must be held.
func (s *shards) export(shard uint16) []*Mailbox {
	return s.actors.Release(shard, func() { s.set(shard, stateExporting) })
}

// takes reports whether an actor of the shard may get a message here.
func (s *shards) takes(shard uint16, handoff bool) bool {
	switch s.of(shard) {
	case stateServing:
		return true
	case stateHolding:
		return !handoff
	case stateWaiting, stateImporting:
		return handoff
	}
	return false
}

// holder is the member that still serves a shard of this node, empty when there is none.
// A message that comes from the holder itself says that it has ceased to serve.
func (s *shards) holder(shard uint16, from string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of(shard) != stateWaiting {
		return ""
	}
	id := topology.NodeOf(s.holders[shard])
	if id == from {
		s.await(shard, stateImporting, s.holders[shard])
		return ""
	}
	return id
}

// refused notes that a member does not handle messages for a shard. If this node waits
// for the member to hand the shard over, messages are kept from now on.
func (s *shards) refused(shard uint16, by string) {
	if s.of(shard) == stateWaiting {
		s.holder(shard, by)
	}
}

// keep holds a message back until the handoff of its shard is over.
func (s *shards) keep(p *packet) (kept bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shard := p.to.Shard()
	if s.of(shard) != stateImporting {
		return false, nil
	}
	if s.kept >= maxKept {
		return false, ErrOverloaded
	}
	s.kept++
	s.waiting[shard] = append(s.waiting[shard], p)
	return true, nil
}

// await makes a shard wait for the member that has it; called with mu held.
func (s *shards) await(shard uint16, state shardState, holder string) {
	s.set(shard, state)
	now := s.now()
	s.holders[shard], s.deadlines[shard], s.progressed[holder] = holder, now.Add(importTime), now
	if !s.armed {
		s.armed = true
		s.wheel.Schedule(&s.timer, now.Add(watchTime))
	}
}

// awaitInventories keeps the messages for a shard until every member has said whether it
// has a part of it; called with mu held.
func (s *shards) awaitInventories(shard uint16) {
	s.await(shard, stateImporting, "")
	s.deadlines[shard] = s.now().Add(inventoryTime)
}

// forget ends a wait and returns the messages that were kept; called with mu held.
func (s *shards) forget(shard uint16) []*packet {
	kept := s.waiting[shard]
	s.kept -= len(kept)
	delete(s.waiting, shard)
	delete(s.holders, shard)
	delete(s.deadlines, shard)
	return kept
}

// serve makes this node serve a shard of its own; called with mu held. Kept messages are
// delivered first: as part of the handoff they pass before all that is sent later.
func (s *shards) serve(shard uint16) {
	state := s.of(shard)
	if state == stateWaiting {
		s.set(shard, stateImporting)
	}
	for _, p := range s.forget(shard) {
		var err error = ErrTimeout
		if !p.expired(s.now()) {
			err = s.router.deliver(p, true)
		}
		if err != nil {
			s.actors.Go(func() { s.router.fail(p, err) }) // outside the lock
		}
	}
	s.set(shard, stateServing)
}

// Fire serves the shards that have waited too long for their holder.
func (s *shards) Fire(_ *wheel.Timer, now time.Time) {
	defer s.panics.All("who serves which users")
	late := s.late(now)
	if late.Len() > 0 {
		s.metrics.timeouts.Add(float64(late.Len()))
		s.log.Warn("the old owner of shards did not hand them over in time, they are served without",
			"shards", late.Len())
		s.router.announceServing(late)
	}
}

func (s *shards) late(now time.Time) (late shard.Set) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for shard, holder := range s.holders {
		until := s.deadlines[shard]
		if s.of(shard) == stateWaiting {
			until = s.progressed[holder].Add(silenceTime)
		}
		if !now.Before(until) {
			s.serve(shard)
			late.Add(shard)
		}
	}
	if s.armed = len(s.holders) > 0; s.armed {
		s.wheel.Schedule(&s.timer, now.Add(watchTime))
	} else {
		clear(s.progressed)
	}
	return late
}

// progress notes that the holder of a shard is handing it over.
func (s *shards) progress(shard uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if holder, ok := s.holders[shard]; ok {
		now := s.now()
		s.deadlines[shard], s.progressed[holder] = now.Add(importTime), now
	}
}

// count is how many shards are in each state.
func (s *shards) count() (n [shardStates]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for state := range n {
		n[state] = s.inState[state].Len()
	}
	return n
}

// countBackups is how many shards are held because their owner is suspected.
func (s *shards) countBackups() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.backups.Len()
}

// delivering are the shards whose messages are handled here.
func (s *shards) delivering() shard.Set {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := s.inState[stateServing]
	set.Join(&s.inState[stateHolding])
	return set
}

// learnEpoch raises the epoch of this node's table to that of others with the same table,
// so that the next table gets a higher one everywhere.
func (s *shards) learnEpoch(epoch, hash uint64) {
	for {
		heard := s.highestEpoch.Load()
		if epoch <= heard || s.highestEpoch.CompareAndSwap(heard, epoch) {
			break
		}
	}
	if t := s.table.Load(); epoch <= t.Epoch || hash != t.Hash() {
		return
	}
	s.mu.Lock() // no new table comes in between
	defer s.mu.Unlock()
	if t := s.table.Load(); epoch > t.Epoch && hash == t.Hash() {
		newer := *t
		newer.Epoch = epoch
		s.table.Store(&newer)
	}
}

// assign gives every shard its state under a new table and returns those whose
// last owner is gone, whoever owns them now.
func (s *shards) assign(old, t *topology.Table) (lost shard.Set) {
	before := s.before(old, t)
	var kept []*packet
	s.mu.Lock()
	t.Epoch = max(s.table.Load().Epoch, s.highestEpoch.Load()) + 1
	s.table.Store(t)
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
		if owner.ID == s.self {
			s.gain(shard, was, had && !dead, t)
		} else {
			kept = append(kept, s.lose(shard)...)
		}
	}
	s.mu.Unlock()
	for _, p := range kept {
		s.router.retryLater(p)
	}
	return lost
}

// before is the table of the members that shards are taken over from: for a node that
// joins, the table of the others. If all of them are leaving, they still serve the shards.
func (s *shards) before(old, t *topology.Table) *topology.Table {
	if len(old.Members) > 0 {
		return old
	}
	others := slices.DeleteFunc(slices.Clone(t.Members), func(m topology.Member) bool { return m.ID == s.self })
	if !slices.ContainsFunc(others, func(m topology.Member) bool { return m.Owns() }) {
		for i := range others {
			others[i].Leaving = false
		}
	}
	return topology.NewTable(0, others)
}

// gain makes this node the owner of a shard. The last owner is was; there says whether it
// is alive. Called with the lock of the shards held.
func (s *shards) gain(shard uint16, was topology.Member, there bool, t *topology.Table) {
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
		case !there || was.ID == s.self:
			s.set(shard, stateServing)
		case s.suspects.has(was.ID):
			s.awaitInventories(shard) // another member may serve the shard as a backup
		default:
			s.await(shard, stateWaiting, was.Name())
		}
	}
}

// lose makes another member the owner of a shard, and returns kept messages, which must go
// there. Called with the lock of the shards held.
func (s *shards) lose(shard uint16) []*packet {
	switch s.of(shard) {
	case stateServing:
		s.set(shard, stateHolding)
	case stateWaiting, stateImporting: // a part of the shard may be here
		was, kept := s.of(shard), s.forget(shard)
		if len(s.export(shard)) == 0 && was == stateWaiting {
			s.set(shard, stateAbsent)
		}
		return kept
	}
	return nil
}

// serveAsBackup makes this node serve a shard because it suspects the owner and all
// members before itself in the replica set. It is false where it does not.
func (s *shards) serveAsBackup(shard uint16) bool {
	if to, owner, ok := s.suspects.first(s.table.Load(), shard); !ok || owner || to.ID != s.self {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	to, owner, _ := s.suspects.first(s.table.Load(), shard) // no new table comes in between
	if owner || to.ID != s.self {
		return false
	}
	if st := s.of(shard); st == stateAbsent || st == stateExporting {
		s.set(shard, stateHolding)
		s.backups.Add(shard)
		s.metrics.failovers.Inc()
	}
	return true
}

// giveUpOn ends the wait for the part that a suspect has of this node's shards. They are
// served without it; the part is merged when it arrives.
func (s *shards) giveUpOn(id string) {
	s.mu.Lock()
	for shard, holder := range s.holders {
		if topology.NodeOf(holder) == id {
			s.awaitInventories(shard)
		}
	}
	opened, kept := s.resolve(s.table.Load())
	s.mu.Unlock()
	s.router.announceServing(opened)
	for _, p := range kept {
		s.router.retryLater(p)
	}
}

func (s *shards) leaving() bool {
	self, _ := s.table.Load().Member(s.self)
	return self.Leaving
}
