package room

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/internal/base/condition"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	// checkEvery is the interval of the look at every room and visit, which ends what has run out.
	checkEvery = time.Second
	// maxNews bounds the actors' messages that wait for the Service. A dropped one leaves a gap, which is repaired.
	maxNews = 100_000
	// syncsPerTick bounds the whole lists that are sent at one tick after the members have changed.
	syncsPerTick = 1_000
)

// Service serves the rooms of one gateway. It keeps no goroutine: its host calls Work, Tick, OnState and Idle from one.
type Service struct {
	env      *env.Env
	states   People
	capacity func() int
	used     atomic.Int64 // the number of rooms and entries, for other goroutines
	refused  condition.Recent[bool]
	wake     chan struct{}

	mu    sync.Mutex
	inbox inbox

	rooms     map[presence.UserID]*room // by the ID in their address
	people    map[presence.UserID]*person
	waiting   map[presence.UserID][]*Visitor // the closed connections that still have visits, the oldest first
	entries   int
	ruledOut  error               // the result of checkMembers at the last periodic look
	outgoing  map[*room]struct{}  // rooms with unsent changes, or without the actor's answer
	unsettled map[*room]struct{}  // rooms whose viewers may be due a frame
	requests  map[string]*Request // scratch space for takeRequests
	tick      int64
	checkAt   time.Time
	number    uint64 // the last id of an entry or number of a list
	stamped   int64  // the last result of stamp
}

// inbox holds what has arrived since the last call of Work.
type inbox struct {
	visitors map[*Visitor]struct{} // those whose requests have changed
	news     []*messages.RoomNews
	readers  []*reader
	lost     *shard.Set // the shards whose actors may have lost this gateway's lists
}

// NewService returns a Service that holds at most capacity rooms and entries, and registers it with the node.
func NewService(e *env.Env, states People, capacity func() int) *Service {
	s := &Service{env: e, states: states, capacity: capacity, wake: make(chan struct{}, 1), requests: map[string]*Request{}}
	s.reset()
	cluster.Handle(e.Node, func(_ string, m *messages.RoomNews, _ func(proto.Message)) {
		s.post(func(in *inbox) {
			if len(in.news) < maxNews {
				in.news = append(in.news, m)
			} else {
				e.Metrics.Dropped.Inc()
			}
		})
	})
	return s
}

// reset replaces the empty maps, because Go maps never release memory.
func (s *Service) reset() {
	s.rooms, s.people = map[presence.UserID]*room{}, map[presence.UserID]*person{}
	s.waiting = map[presence.UserID][]*Visitor{}
	s.outgoing, s.unsettled = map[*room]struct{}{}, map[*room]struct{}{}
}

func (s *Service) post(add func(*inbox)) {
	s.mu.Lock()
	add(&s.inbox)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

func (s *Service) schedule(v *Visitor) {
	s.post(func(in *inbox) {
		if in.visitors == nil {
			in.visitors = map[*Visitor]struct{}{}
		}
		in.visitors[v] = struct{}{}
	})
}

// Resync makes the rooms of some shards exchange their lists with their actors again. It may be called from any goroutine.
func (s *Service) Resync(shards shard.Set) {
	s.post(func(in *inbox) {
		if in.lost == nil {
			in.lost = new(shard.Set)
		}
		in.lost.Join(&shards)
	})
}

// MembersChanged is like Resync for all shards, since any room may have gained or lost a gateway.
func (s *Service) MembersChanged() {
	var all shard.Set
	for i := range uint16(shard.Count) {
		all.Add(i)
	}
	s.Resync(all)
}

// Wake returns a channel that receives a value when Work should be called.
func (s *Service) Wake() <-chan struct{} { return s.wake }

// Idle reports whether the Service needs no ticks.
func (s *Service) Idle() bool { return len(s.rooms) == 0 }

// Work handles what has arrived. It sends a room's first change within a tick at once, and leaves the others to the tick.
func (s *Service) Work() {
	s.mu.Lock()
	in := s.inbox
	s.inbox = inbox{}
	s.mu.Unlock()
	now := s.env.Now()
	if in.lost != nil {
		s.resync(in.lost, now)
	}
	for _, m := range in.news {
		s.onNews(m, now)
	}
	for v := range in.visitors {
		s.takeRequests(v, now)
		for _, x := range v.visits {
			if r := x.room; r.own.seq == 0 || len(r.unsent) > 0 && r.sentTick != s.tick {
				r.send(now)
			}
		}
	}
	for _, x := range in.readers {
		r, err := s.open(x.tenant, x.room, now)
		if err != nil {
			x.done <- err
			continue
		}
		r.readers = append(r.readers, x)
		if r.unsettle(); r.own.seq == 0 {
			r.send(now)
		}
	}
}

func (s *Service) resync(shards *shard.Set, now time.Time) {
	for _, r := range s.rooms {
		r.checkCopies(now)
		if shards.Has(r.shard) {
			r.resync(now.Add(env.RegisterAgainWithin / 2)) // the other members may not have the new table yet
		}
	}
}

func (s *Service) onNews(m *messages.RoomNews, now time.Time) {
	if len(m.Room.GetTenant()) != len(presence.TenantID{}) {
		s.env.Metrics.Dropped.Inc()
		return
	}
	id := presence.UserID{Tenant: presence.TenantID(m.Room.Tenant), MRI: m.Room.Mri}
	if r := s.rooms[id]; r != nil {
		r.onNews(m, now)
	} else if m.List != nil { // the message that closed the room may be lost
		s.tellClosed(cluster.Address{Kind: cluster.RoomKind, ID: id})
	}
}

// Tick sends the changes to the actors and the frames to the clients. It must be called ten times a second.
func (s *Service) Tick() {
	now := s.env.Now()
	if !now.Before(s.checkAt) {
		s.checkAt = now.Add(checkEvery - checkEvery/20) // the tenth tick from now, even if that comes a little early
		s.ruledOut = s.checkMembers()
		for _, r := range s.rooms {
			r.noteCut(now)
		}
		s.checkVisits(now)
		for _, r := range s.rooms {
			r.check(now)
		}
		s.env.Metrics.Rooms.Set(float64(len(s.rooms)))
		s.env.Metrics.RoomEntries.Set(float64(s.entries))
	}
	syncs := 0
	for r := range s.outgoing {
		if r.syncDue(now) {
			if syncs++; syncs > syncsPerTick {
				continue
			}
		}
		if r.syncDue(now) || len(r.unsent) > 0 {
			r.send(now)
		}
		if r.synced {
			delete(s.outgoing, r)
		}
	}
	s.updateAll(now)
	s.used.Store(int64(len(s.rooms) + s.entries))
	if s.tick++; s.Idle() {
		s.reset()
	}
}

// Condition returns the result of the budget for rooms. It may be called from any goroutine.
func (s *Service) Condition() condition.Result {
	used, capacity := int(s.used.Load()), s.capacity()
	if s.refused.Get() && condition.Near(used, capacity) {
		used = capacity
	}
	return condition.Part{Check: "rooms"}.Budget(used, capacity, "rooms and entries in rooms",
		"Give the nodes more memory, from which the limit follows, or let clients enter fewer rooms. More nodes help little, since each holds whole rooms.")
}

// open returns a room, and opens it if necessary. It returns an error if the gateway can take no further visit.
func (s *Service) open(tenant presence.TenantID, name string, now time.Time) (*room, error) {
	if len(s.rooms)+s.entries >= s.capacity() {
		s.refused.Set(true)
		return nil, errNodeFull
	}
	address := Address(tenant, name)
	r := s.rooms[address.ID]
	if r == nil {
		r = &room{service: s, name: name, address: address, shard: address.Shard(), visits: map[*visit]struct{}{}, copies: map[string]*list{}}
		r.own.entries = map[uint64]*messages.RoomEntry{}
		s.rooms[address.ID], s.outgoing[r] = r, struct{}{}
	}
	r.usedAt = now
	return r, nil
}

// close closes a room that has no visits.
func (s *Service) close(r *room, now time.Time) {
	for gateway := range r.copies {
		r.dropCopy(gateway, now)
	}
	delete(s.rooms, r.address.ID)
	delete(s.outgoing, r)
	delete(s.unsettled, r)
	s.tellClosed(r.address)
}

func (s *Service) tellClosed(a cluster.Address) {
	s.tell(a, &messages.RoomList{Gateway: s.env.Node.Name, Seq: s.nextNumber(), Closed: true})
}

func (s *Service) tell(a cluster.Address, m *messages.RoomList) {
	if s.env.Node.Tell(a, m) != nil {
		s.env.Metrics.Dropped.Inc() // the actor finds the gap with the next message
	}
}

func (s *Service) nextNumber() uint64 {
	s.number++
	return s.number
}

// stamp returns the cluster's time in microseconds, and never the same twice.
func (s *Service) stamp(now time.Time) int64 {
	s.stamped = max(s.stamped+1, s.env.Latest(now).UnixMicro())
	return s.stamped
}

func (s *Service) grace(t presence.TenantID) time.Duration { return s.env.Policies.Of(t).Grace }
