package endpoint

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"weak"

	"rollcall/actors/internal/interest"
	"rollcall/presence"
	"rollcall/shard"
)

const watchedUserShards = 64

// watchedUser is a user that endpoints of this gateway show. Its number keys the
// endpoints' lists and queues and is unique among those in use. Lists hold no
// pointers, which the garbage collector would follow: there are millions of watches.
type watchedUser struct {
	id       presence.UserID
	hash     uint64 // of id
	number   uint32
	released atomic.Bool // nobody shows it, its number may be another's

	// guarded by its shard:
	endpointCount int32
	sent          uint32               // states for those endpoints since EachWatched
	registrations uint64               // sum of the spread numbers of those that are registered
	version       presence.Version     // the newest that has come
	snapshot      weak.Pointer[Update] // the last one, while an endpoint holds it
}

func (p *watchedUser) shard() uint16 { return uint16(p.hash % shard.Count) }

// watchedUsers interns the users that this gateway's endpoints show.
type watchedUsers struct {
	seed   maphash.Seed
	sums   interest.Sums // what is registered, as this gateway believes
	shards [watchedUserShards]watchedUserShard
}

type watchedUserShard struct {
	mu   sync.Mutex
	byID map[presence.UserID]*watchedUser
	all  []*watchedUser // by number/watchedUserShards; nil where the number is free
	free []uint32
	next uint32
}

func (p *watchedUsers) init() {
	p.seed = maphash.MakeSeed()
	for i := range p.shards {
		p.shards[i].byID = map[presence.UserID]*watchedUser{}
		p.shards[i].next = uint32(i)
	}
}

func (p *watchedUsers) shard(id presence.UserID) *watchedUserShard {
	return &p.shards[maphash.String(p.seed, id.MRI)%watchedUserShards]
}

// acquire counts one more endpoint that shows the user.
func (p *watchedUsers) acquire(id presence.UserID) *watchedUser {
	s := p.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.byID[id]
	if x == nil {
		id.MRI = strings.Clone(id.MRI) // it may be a part of a whole list's text
		x = &watchedUser{id: id, hash: id.Hash(), number: s.number()}
		s.byID[id] = x
		s.all[x.number/watchedUserShards] = x
	}
	x.endpointCount++
	return x
}

func (s *watchedUserShard) number() uint32 {
	if n := len(s.free); n > 0 {
		number := s.free[n-1]
		s.free = s.free[:n-1]
		return number
	}
	s.next += watchedUserShards
	s.all = append(s.all, make([]*watchedUser, int(s.next/watchedUserShards)+1-len(s.all))...)
	return s.next
}

// at is the publisher that an endpoint shows under a number.
func (p *watchedUsers) at(number uint32) *watchedUser {
	s := &p.shards[number%watchedUserShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[number/watchedUserShards]
}

func (p *watchedUsers) release(x *watchedUser) {
	s := &p.shards[x.number%watchedUserShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if x.endpointCount--; x.endpointCount == 0 {
		x.released.Store(true)
		delete(s.byID, x.id)
		s.all[x.number/watchedUserShards] = nil
		s.free = append(s.free, x.number)
	}
}

// setRegistered notes that an endpoint is registered with the user, or no more.
func (p *watchedUsers) setRegistered(x *watchedUser, endpoint uint32, is bool) {
	s := &p.shards[x.number%watchedUserShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	change := shard.SplitMix(uint64(endpoint))
	if !is {
		change = -change
	}
	p.alter(x, x.registrations+change, x.version)
}

// newest is the newest version that has come of a user.
func (p *watchedUsers) newest(x *watchedUser) presence.Version {
	s := &p.shards[x.number%watchedUserShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return x.version
}

// onVersion notes a version that has come for so many endpoints and returns the user, nil where no
// endpoint of this gateway shows it.
func (p *watchedUsers) onVersion(id presence.UserID, v presence.Version, endpoints int) *watchedUser {
	s := p.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.byID[id]
	if x == nil {
		return nil
	}
	x.sent += uint32(endpoints)
	if v > x.version {
		p.alter(x, x.registrations, v)
	}
	return x
}

// onSnapshot is onVersion for a state that goes to one endpoint. Watchers that come at about the same time share
// one update and its encodings. The version alone does not say that they may: viewers see different states under it.
// x is the result of an earlier search, or nil.
func (p *watchedUsers) onSnapshot(id presence.UserID, x *watchedUser, v presence.Version, state presence.State) *Update {
	var s *watchedUserShard
	if x != nil {
		s = &p.shards[x.number%watchedUserShards]
	} else {
		s = p.shard(id)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if x == nil || x.released.Load() {
		x = s.byID[id]
	}
	if x == nil {
		return &Update{Publisher: id, Version: v, State: state}
	}
	if v > x.version {
		p.alter(x, x.registrations, v)
	}
	x.sent++
	u := x.snapshot.Value()
	if u == nil || u.Version != v || u.State != state {
		u = &Update{Publisher: id, Version: v, State: state, of: x}
		x.snapshot = weak.Make(u)
	}
	return u
}

// alter is called with the shard's lock held.
func (p *watchedUsers) alter(x *watchedUser, endpoints uint64, v presence.Version) {
	from := interest.Share(x.hash, x.registrations, x.version)
	x.registrations, x.version = endpoints, v
	p.sums.Change(x.shard(), from, interest.Share(x.hash, endpoints, v))
}

// count is how many users are shown, and by how many watches.
func (p *watchedUsers) count() (users, watches int) {
	for i := range p.shards {
		s := &p.shards[i]
		s.mu.Lock()
		users += len(s.byID)
		for _, x := range s.byID {
			watches += int(x.endpointCount)
		}
		s.mu.Unlock()
	}
	return users, watches
}

// find is nil where no endpoint of this gateway shows the user.
func (p *watchedUsers) find(id presence.UserID) *watchedUser {
	s := p.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id]
}

// EachWatched calls visit for each user whom this gateway's endpoints show, with the number of these and
// the states that came for them since the last call. No lock is held during visit.
func (s *Gateway) EachWatched(visit func(u presence.UserID, watchers, sent int)) {
	type count struct {
		of             *watchedUser
		watchers, sent int
	}
	var counts []count
	for i := range s.watched.shards {
		part := &s.watched.shards[i]
		counts = counts[:0]
		part.mu.Lock()
		for _, x := range part.all {
			if x != nil {
				counts = append(counts, count{x, int(x.endpointCount), int(x.sent)})
				x.sent = 0
			}
		}
		part.mu.Unlock()
		for _, c := range counts {
			visit(c.of.id, c.watchers, c.sent)
		}
	}
}
